// Can clients connect and subscribe?

import type { ConnectionRefusalReason, DenialCode } from '../../responses/stats/flow.ts'
import { type AdviceFor, finding, type Finding, waitText } from '../finding.ts'
import type { NodeReport } from '../report.ts'
import { keepsRecurring, lastAgeOf, nodesOf, totalOf } from './observed.ts'

/** NSQ's consumers connect again after up to 78 s, so a limit that still refuses them stays an error. */
const RECENT_MS = 90_000

type Advice = AdviceFor<'CLIENTS_DENIED'>['advice']
type Kind =
  | { readonly level: 'error' | 'notice'; readonly advice: Advice }
  | { readonly harmless: string }

const KINDS: Readonly<Record<ConnectionRefusalReason, Kind>> = {
  descriptors: { level: 'error', advice: 'descriptors' },
  // The node's text says what to do, which depends on the limit that was reached.
  waiting_receives: { level: 'error', advice: 'none' },
  // One client that does not read can cause it, and is then the one that is closed.
  memory: { level: 'notice', advice: 'none' },
  subscription: { level: 'notice', advice: 'subscription' },
  bad_protocol: { harmless: 'The peer is no NSQ client, but a port scanner or a health check.' },
}
const UNKNOWN_KIND: Kind = { level: 'notice', advice: 'none' }

const DENIAL_ADVICE: Readonly<Record<DenialCode, Advice>> = {
  TLS_REQUIRED: 'tls',
  TLS_HANDSHAKE_FAILED: 'handshake',
  E_AUTH_DISABLED: 'no_users',
  E_AUTH_ERROR: 'secret',
  E_AUTH_FAILED: 'secret',
  E_AUTH_FIRST: 'secret',
  E_UNAUTHORIZED: 'secret',
  E_SUB_FAILED: 'subscription',
  E_BAD_BODY: 'settings',
  E_BAD_CHANNEL: 'settings',
  E_BAD_PROTOCOL: 'settings',
  E_BAD_TOPIC: 'settings',
  E_IDENTIFY_FAILED: 'settings',
  E_INVALID: 'settings',
  E_UNDECLARED: 'settings',
  // These refuse a publish, which PUBLISHES_REFUSED reports.
  E_BAD_MESSAGE: 'none',
  E_DPUB_FAILED: 'none',
  E_MPUB_FAILED: 'none',
  E_PUB_FAILED: 'none',
  // These concern one message, and leave the connection open.
  E_FIN_FAILED: 'none',
  E_LEASE_ELSEWHERE: 'none',
  E_LEASE_LOST: 'none',
  E_REQ_FAILED: 'none',
  E_TOUCH_FAILED: 'none',
  E_ID_TAKEN: 'none',
}

/** The connections that nodes have refused for reasons of their own. */
export function connectionFindings(nodes: readonly NodeReport[]): Finding[] {
  const all = nodes
    .flatMap((node) =>
      (node.node?.refused_connections ?? []).map((one) => ({ ...one, node, topic: '' })),
    )
    .toSorted((a, b) => a.last_age_ms - b.last_age_ms)
  const groups = Map.groupBy(all, (one) => `${one.reason} ${one.last_age_ms < RECENT_MS}`)
  return [...groups.values()].flatMap((group) => {
    const { reason, error, last_age_ms: lastMs } = group[0]!
    const kind = Object.hasOwn(KINDS, reason)
      ? KINDS[reason as ConnectionRefusalReason]
      : UNKNOWN_KIND
    if ('harmless' in kind) return []
    return finding('CLIENTS_DENIED', {
      level: lastMs < RECENT_MS ? kind.level : 'notice',
      cause: `${nodesOf(group)} turned away ${totalOf(group, 'connection')}, the last ${waitText(lastMs)} ago: ${error}`,
      isOngoing: group.some(keepsRecurring),
      advice: kind.advice,
    })
  })
}

/** A notice, since anyone who reaches the port can cause it. */
export function denialFindings(nodes: readonly NodeReport[]): Finding[] {
  const all = nodes.flatMap((node) => {
    const denials = node.node?.denied_clients
    return denials === undefined ? [] : [{ ...denials, node, topic: '' }]
  })
  const lastMs = lastAgeOf(all)
  const last = all.find((one) => one.last_age_ms === lastMs)
  if (last === undefined) return []
  const advice = denialAdvice(last.code ?? '')
  const verb = advice === 'secret' ? 'denied access to' : 'turned away'
  const from = last.host === '' ? '' : ` from ${last.host}`
  return [
    finding('CLIENTS_DENIED', {
      cause: `${nodesOf(all)} ${verb} ${totalOf(all, 'connection')}, the last ${waitText(lastMs)} ago${from}: ${last.error}`,
      isOngoing: all.some(keepsRecurring),
      advice,
    }),
  ]
}

function denialAdvice(code: string): Advice {
  return Object.hasOwn(DENIAL_ADVICE, code) ? DENIAL_ADVICE[code as DenialCode] : 'settings'
}
