// Hot: runs for every request with tokens.

import type { LeaseAction } from '@tsq/cluster'
import { HttpReply, JSON_TYPE } from '@tsq/daemon'

import { type HttpConsumers, RETRY_SOON } from '../../receive/consumers.ts'
import { type Outcome, reportedOutcome } from '../../receive/responses.ts'
import type { TokenGroup } from '../../receive/tokens.ts'
import type { Tokens } from './arguments.ts'

const FLAGS: Partial<Record<Outcome, string>> = {
  unsaved: ',"unsaved":true',
  stopped: ',"stop":true',
}

/** What became of the tokens of a request. */
export interface Results {
  /** The JSON field `results`, with its name. */
  readonly field: string
  /** The error response, if a token has to be sent again. */
  readonly failure: HttpReply | undefined
}

/** What a token's own report makes of the action of its request. */
export interface OwnAction {
  readonly action: LeaseAction
  /** Why nsqd has not stored the result that was sent. */
  readonly resultError?: string | undefined
}

/**
 * Applies an action to each token. The caller has checked the permissions.
 *
 * @param own the actions that replace `action` for some tokens.
 * @param readsResults whether the client is known to read each outcome. A response that is applied
 *   but not durable is then no failure of the request, so that a worker can empty a full disk.
 */
export async function applyAll(
  consumers: HttpConsumers,
  { texts, groups: byOrigin }: Tokens,
  action: LeaseAction,
  own: ReadonlyMap<string, OwnAction> | undefined,
  readsResults = false,
): Promise<Results> {
  const groups = own === undefined ? byOrigin : byOrigin.flatMap(singlesOf)
  const calls = groups.map(({ origin, leases, positions }) =>
    consumers.responses.apply(origin, leases, own?.get(texts[positions[0]!]!)?.action ?? action),
  )
  const all = calls.length === 1 ? [await calls[0]!] : await Promise.all(calls)
  const items = texts.map(() => '')
  let rightNode: string | undefined
  for (const [i, { origin, positions }] of groups.entries()) {
    const outcomes = all[i]!
    for (const [j, position] of positions.entries()) {
      const isMisdirected = outcomes[j] === 'wrong_node'
      const node = isMisdirected ? `,"node":${JSON.stringify(origin.node)}` : ''
      // A valid token needs no escapes.
      const outcome = reportedOutcome(outcomes[j]!)
      const flag = FLAGS[outcomes[j]!] ?? ''
      const resultError = own?.get(texts[position]!)?.resultError
      const error =
        resultError === undefined ? '' : `,"result_error":${JSON.stringify(resultError)}`
      items[position] =
        `{"token":"${texts[position]}","outcome":"${outcome}"${node}${flag}${error}}`
      if (isMisdirected) rightNode ??= origin.node
    }
    const consumer = consumers.find(origin)
    if (consumer === undefined) continue
    const count = outcomes.filter((outcome) => reportedOutcome(outcome) === 'ok').length
    consumer.seen()
    if (action.finish === true) consumer.finishCount += count
    else if (action.requeue !== undefined) consumer.requeueCount += count
    else if (count > 0 && action.renew !== undefined)
      consumer.leasedFor(action.renew?.by?.msgTimeoutMs ?? consumer.msgTimeoutMs)
  }
  const field = `"results":[${items.join(',')}]`
  return { field, failure: failureOf(field, all, rightNode, readsResults) }
}

function singlesOf({ origin, leases, positions }: TokenGroup): TokenGroup[] {
  return leases.map((lease, i) => ({ origin, leases: [lease], positions: [positions[i]!] }))
}

/** A client that checks only the status must not take an unsettled token for a success. */
function failureOf(
  field: string,
  all: readonly (readonly Outcome[])[],
  rightNode: string | undefined,
  readsResults: boolean,
): HttpReply | undefined {
  const reply = (status: number, code: string, detail: string, headers = {}): HttpReply => {
    const body = `{"message":"${code}","detail":${JSON.stringify(detail)},${field}}`
    return new HttpReply({ status, headers, contentType: JSON_TYPE, body })
  }
  if (all.some((outcomes) => outcomes.includes('unavailable'))) {
    const detail = 'the node that has a message cannot be reached now; repeat the request'
    return reply(503, 'LEASE_UNAVAILABLE', detail, RETRY_SOON)
  }
  if (!readsResults && all.some((outcomes) => outcomes.includes('unsaved'))) {
    const detail = 'a response is applied, but not saved or replicated yet; repeat the request'
    return reply(503, 'LEASE_UNAVAILABLE', detail, RETRY_SOON)
  }
  if (rightNode === undefined) return undefined
  const detail = `a token is from the nsqd at ${rightNode}; send it there. Only a partitioned topic takes any request at any node`
  // Not 421, on which `fetch` repeats the request by itself and hides the first results.
  return reply(409, 'WRONG_NODE', detail)
}
