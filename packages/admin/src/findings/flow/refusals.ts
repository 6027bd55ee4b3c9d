// Are publishes accepted?

import type { RefusalReason, RefusalSnapshot } from '../../responses/stats/flow.ts'
import { diskAdvice } from '../disk-advice.ts'
import { type AdviceFor, finding, listed, topicLink, waitText } from '../finding.ts'
import type { NodeReport } from '../report.ts'
import {
  keepsRecurring,
  lastAgeOf,
  nodesOf,
  type Observed,
  observed,
  type TopicFinding,
  totalOf,
} from './observed.ts'

/** A refusal is an error for this long, and then a notice. */
const RECENT_MS = 60_000
/**
 * A failover or an election in NATS refuses publishes for up to this long, and producers retry
 * them.
 */
const FAILOVER_MS = 15_000

interface Kind {
  /** Whether the operator or the producer caused it. */
  readonly isExpected?: boolean
  /** Whether one cause affects many topics, which then share a finding. */
  readonly isShared?: boolean
  adviceFor(refusal: Observed<RefusalSnapshot>): AdviceFor<'PUBLISHES_REFUSED'>
}

const KINDS: Readonly<Record<RefusalReason, Kind>> = {
  max_depth: { adviceFor: ({ topic }) => ({ advice: 'max_depth', topic }) },
  disk: { isShared: true, adviceFor: (refusal) => diskAdvice(refusal.code ?? '', refusal.node) },
  replication: { isShared: true, adviceFor: () => ({ advice: 'replication' }) },
  no_topic: { adviceFor: () => ({ advice: 'no_topic' }) },
  other: { adviceFor: () => ({ advice: 'none' }) },
  stopping: { isExpected: true, isShared: true, adviceFor: () => ({ advice: 'stopping' }) },
  maintenance: { isExpected: true, adviceFor: () => ({ advice: 'maintenance' }) },
  invalid: { isExpected: true, adviceFor: () => ({ advice: 'invalid' }) },
  unauthorized: {
    isExpected: true,
    adviceFor: (refusal) => {
      const code = refusal.code ?? ''
      if (code === 'TLS_REQUIRED') return { advice: 'tls' }
      return {
        advice: code === 'AUTH_FAILED' || code === 'E_AUTH_FAILED' ? 'login' : 'permissions',
      }
    },
  },
}

function kindOf({ reason }: RefusalSnapshot): Kind {
  return Object.hasOwn(KINDS, reason) ? KINDS[reason as RefusalReason] : KINDS.other
}

/** Whether the topic was missing, and exists by now. */
function isResolved({ reason, node, topic }: Observed<RefusalSnapshot>): boolean {
  return reason === 'no_topic' && node.topics.has(topic)
}

function isError(refusal: RefusalSnapshot): boolean {
  const { reason, first_age_ms: firstMs, last_age_ms: lastMs } = refusal
  if (kindOf(refusal).isExpected === true || lastMs >= RECENT_MS) return false
  return reason !== 'replication' || firstMs - lastMs > FAILOVER_MS
}

export function refusalFindings(nodes: readonly NodeReport[]): TopicFinding[] {
  const groups = Map.groupBy(
    observed(nodes, (flow) => flow.refusals).filter((one) => !isResolved(one)),
    (one) => `${one.reason} ${isError(one)} ${kindOf(one).isShared === true ? '' : one.topic}`,
  )
  return [...Array.from(groups.values(), findingOf), ...fullFindings(nodes)]
}

/** A topic stays full after its producer has given up, or until that tries again tomorrow. */
function fullFindings(nodes: readonly NodeReport[]): TopicFinding[] {
  const all = observed(nodes, ({ full, refusals = [] }) => {
    const isReported = refusals.some((one) => one.reason === 'max_depth' && isError(one))
    return full === undefined || isReported ? [] : [{ full }]
  })
  return Array.from(
    Map.groupBy(all, ({ topic }) => topic),
    ([topic, group]) => {
      const found = finding('PUBLISHES_REFUSED', {
        level: 'notice',
        cause: `${nodesOf(group)} would refuse the next publish to ${topic}: ${group[0]!.full}`,
        isOngoing: true,
        advice: 'max_depth',
        topic,
        link: topicLink(topic),
      })
      return { ...found, topic }
    },
  )
}

function findingOf(group: readonly Observed<RefusalSnapshot>[]): TopicFinding {
  const lastMs = lastAgeOf(group)
  const last = group.find((one) => one.last_age_ms === lastMs)!
  const { topic, error, node } = last
  const topics = [...new Set(group.map((one) => one.topic))]
  const names = listed(
    topics.map((name) => (name === '(other)' ? 'topics that do not exist' : name)),
  )
  // The reason may be that node's alone, such as being cut off.
  const isShared = group.every((one) => one.node === node || one.error === error)
  const where = isShared ? '' : ` on ${node.address}`
  const found = finding('PUBLISHES_REFUSED', {
    level: isError(last) ? 'error' : 'notice',
    cause: `${nodesOf(group)} refused ${totalOf(group, 'publish request')} to ${names}, the last ${waitText(lastMs)} ago${where}: ${error}`,
    isOngoing: group.some((one) => keepsRecurring(one) && one.reason !== 'stopping'),
    ...kindOf(last).adviceFor(last),
    link: topics.length === 1 && node.topics.has(topic) ? topicLink(topic) : undefined,
  })
  return { ...found, topic }
}
