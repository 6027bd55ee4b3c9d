// Do messages move?

import type { HandoverCause, StallReason, StallSnapshot } from '../../responses/stats/flow.ts'
import { type AdviceFor, finding, type Finding, waitText } from '../finding.ts'
import type { Queue } from '../queues.ts'
import type { NodeReport } from '../report.ts'
import { mayGrow } from './growth.ts'
import {
  targetOf,
  linkOf,
  nameOf,
  nodesOf,
  type Observed,
  observed,
  type TopicFinding,
  totalOf,
} from './observed.ts'
import { sourceText } from './timed-pauses.ts'

const STALLED_MS = 60_000
/** NSQ's clients look for new nodes every 60 s, plus up to 30%. */
const UNDISCOVERED_MS = 90_000

/** What the other nodes see of a consumer that fails on one, since it backs off on all its connections. */
const SYMPTOMS_OF_BACKOFF = new Set(['not_ready', 'retrying'])

/** What a node sees for a short time while consumers are replaced, or share little RDY among many nodes. */
const SYMPTOMS_OF_DEPLOY = new Set(['no_channel', 'no_consumer', 'not_ready'])

type Stall = Observed<StallSnapshot>

interface Kind {
  readonly why: string
  /** Absent if it stays a notice. */
  readonly errorAfterMs?: number
  readonly advice: AdviceFor<'DELIVERY_STALLED'>['advice']
  /** Whether the messages may have become dead letters or retries, and so not be a backlog. */
  readonly isFailure?: boolean
}

/** The reasons that have findings of their own. */
type OwnReason = 'paused' | 'falling_behind' | 'batching' | 'one_per_key' | 'mostly_failing'

const KINDS: Readonly<Record<Exclude<StallReason, OwnReason>, Kind>> = {
  no_channel: {
    why: 'it has no channel there, but consumers on other nodes',
    errorAfterMs: UNDISCOVERED_MS,
    advice: 'connect',
  },
  no_consumer: {
    why: 'it has no consumer there, only on other nodes',
    errorAfterMs: UNDISCOVERED_MS,
    advice: 'connect',
  },
  not_ready: {
    why: 'its consumers there have RDY 0, or do not read',
    errorAfterMs: STALLED_MS,
    advice: 'not_ready',
  },
  unanswered: {
    why: 'its consumers finish nothing: their messages time out',
    errorAfterMs: STALLED_MS,
    advice: 'unanswered',
    isFailure: true,
  },
  failing: {
    why: 'its consumers keep requeuing messages and finish none',
    errorAfterMs: STALLED_MS,
    advice: 'failing',
    isFailure: true,
  },
  disconnecting: {
    why: 'its consumers keep disconnecting with messages in flight, and finish none',
    errorAfterMs: STALLED_MS,
    advice: 'disconnecting',
    isFailure: true,
  },
  blocked_key: {
    why: 'a key is blocked by a message that keeps failing',
    errorAfterMs: STALLED_MS,
    advice: 'blocked_key',
  },
  unknown: {
    why: 'nothing is delivered although consumers are ready',
    errorAfterMs: STALLED_MS,
    advice: 'none',
  },
  new_channels: {
    why: 'the node is still finding out which channels the topic has',
    errorAfterMs: STALLED_MS,
    advice: 'none',
  },
  // For a cause that `HANDOVER_KINDS` lacks.
  handover: {
    why: 'its leader is handing over, or cannot reach NATS',
    advice: 'handover',
  },
  rate: { why: 'its rate limits deliveries', advice: 'rate' },
  retrying: { why: 'its consumers requeue messages and finish none', advice: 'retrying' },
  busy: { why: 'its consumers are busy with the messages in flight', advice: 'busy' },
  busy_key: {
    why: 'an earlier message with the same key is in flight or waits for a retry',
    advice: 'busy_key',
  },
}

const HANDOVER_KINDS: Readonly<Record<HandoverCause, Kind>> = {
  no_mandate: {
    why: "the partition's leader has stopped until NATS confirms that it still leads",
    errorAfterMs: STALLED_MS,
    advice: 'handover',
  },
  replacement: {
    why: 'a message is being replaced, and delivery resumes once its successor is stored',
    errorAfterMs: STALLED_MS,
    advice: 'handover',
  },
  in_flight: {
    why: 'a shutdown or a change of leader waits until the messages in flight are finished or time out',
    advice: 'handover',
  },
}

/**
 * @param queues tell whether other nodes have consumers.
 * @param maxUnconsumedMs after how long a topic without a channel is an error.
 */
export function stallFindings(
  nodes: readonly NodeReport[],
  queues: readonly Queue[],
  maxUnconsumedMs: number,
): TopicFinding[] {
  const consumed = new Map(
    queues.map(({ name, channels }) => [
      name,
      channels.filter(({ consumers }) => consumers > 0).map((one) => one.name),
    ]),
  )
  // PAUSED and NO_CONSUMER report the others, also for nodes that keep no history.
  const stalls = observed(nodes, ({ topic_name: topic, stalls: all }) =>
    all?.filter(({ reason, channel }) =>
      reason === 'no_consumer'
        ? consumed.get(topic)?.includes(channel) === true
        : reason !== 'paused',
    ),
  ).filter((stall) => !isLeaderWithoutConsumer(nodes, stall))
  const channels = Map.groupBy(stalls, ({ topic, channel }) => `${topic} ${channel}`)
  const groups = Map.groupBy(
    [...channels.values()].flatMap(compared),
    ({ topic, channel, reason, cause }) => `${topic} ${channel} ${reason} ${cause}`,
  )
  return Array.from(groups.values(), (group): TopicFinding => {
    const { topic, reason } = group[0]!
    const isUnconsumed = reason === 'no_channel' && !consumed.get(topic)?.length
    return { ...findingOf(group, isUnconsumed ? maxUnconsumedMs : undefined), topic }
  })
}

/** Explains a channel's stalls on each node by what the other nodes see of its consumers. */
function compared(stalls: readonly Stall[]): readonly Stall[] {
  if (!stalls.some((one) => one.backs_off === true)) return stalls
  const failing = new Set(
    stalls.filter(({ reason }) => reason === 'failing').map(({ node }) => node),
  )
  return stalls.flatMap((one) => {
    if (failing.size === 0 || !SYMPTOMS_OF_BACKOFF.has(one.reason))
      return { ...one, backs_off: true }
    // That node's count of failures includes its backlog.
    return failing.has(one.node) ? [] : { ...one, reason: 'failing' }
  })
}

/** @param maxUnconsumedMs given if the topic has no channel and no consumer on any node. */
function findingOf(group: readonly Stall[], maxUnconsumedMs: number | undefined): Finding {
  const first = group[0]!
  const { topic, channel, reason } = first
  const ms = Math.max(...group.map((one) => one.stalled_ms))
  const where = `on ${nodesOf(group)} for ${waitText(ms)}`
  const messages = totalOf(group, 'message')
  const facts = { ...targetOf(first), topic, channel, link: linkOf(first) }
  const backlog = `${nameOf(first)} has had a backlog ${where}, now ${messages}`
  if (maxUnconsumedMs !== undefined) {
    const level = ms >= maxUnconsumedMs ? 'error' : 'notice'
    const cause = `${backlog}: it has no channel`
    return finding('NO_CONSUMER', { level, cause, advice: 'start', ...facts })
  }
  if (reason === 'falling_behind') {
    const cause = `${backlog}: it is falling behind`
    const advice = first.backs_off === true ? 'backoff' : 'consumers'
    return finding('FALLING_BEHIND', {
      cause,
      advice,
      isOngoing: !mayGrow(topic, channel),
      ...facts,
    })
  }
  if (reason === 'batching') {
    return finding('ORDER_BOTTLENECK', {
      level: ms >= STALLED_MS ? 'warning' : 'notice',
      cause: `${backlog}: NSQ's nsq_to_file finishes messages in batches, and order_by gives it only one message per key for each batch`,
      advice: 'batching',
      ...facts,
    })
  }
  if (reason === 'one_per_key') {
    const cause = `${backlog}: its consumers have room for more, but order_by gives them one message per key until that one is finished`
    return finding('ORDER_BOTTLENECK', { cause, advice: 'one_per_key', ...facts })
  }
  if (reason === 'mostly_failing') {
    const cause = `${nameOf(first)} has had most of its deliveries fail ${where}: ${totalOf(group, 'recent attempt')} ended in a requeue, a timeout or a disconnect`
    return finding('DELIVERY_STALLED', { cause, advice: 'failing', isOngoing: true, ...facts })
  }
  const kind = kindOf(first)
  const source = first.set_by === undefined ? '' : `, as set by ${sourceText(first.set_by)}`
  const failures = `${nameOf(first)} has had no success ${where}, and ${messages} failed or waiting`
  const isKeyFailing = reason === 'busy_key' && group.some((one) => one.key_failing === true)
  const isBackoff = reason === 'not_ready' && first.backs_off === true
  const isFailing =
    kind.errorAfterMs !== undefined && (isBackoff || !SYMPTOMS_OF_DEPLOY.has(reason))
  return finding('DELIVERY_STALLED', {
    level: ms >= (kind.errorAfterMs ?? Infinity) ? 'error' : 'notice',
    cause: `${kind.isFailure === true ? failures : backlog}: ${kind.why}${source}${isKeyFailing ? ', and keeps failing' : ''}`,
    // It would be wrong to call it healthy while a failure is on its way to an error.
    isOngoing: isFailing || isKeyFailing || reason === 'retrying',
    advice: diskCauseOf(group) ?? (isBackoff ? 'backoff' : kind.advice),
    ...facts,
  })
}

/** A failed message waits until its dead letter is on disk, so a disk can be what stalls it. */
function diskCauseOf(group: readonly Stall[]): 'full_disk' | 'unwritable' | undefined {
  const { reason, node: first } = group[0]!
  if (group.some(({ unstored = 0 }) => unstored > 0)) return 'full_disk'
  return reason === 'busy_key' && hasFailingWrites(first.node) ? 'unwritable' : undefined
}

/** Not for lack of space, which releases a failed message's key. */
function hasFailingWrites(node: NodeReport['node']): boolean {
  if (node?.disk_full === true) return false
  return node?.disk_error_code !== undefined || (node?.unsaved_files?.length ?? 0) > 0
}

function kindOf({ reason, cause = '' }: Stall): Kind {
  if (Object.hasOwn(HANDOVER_KINDS, cause)) return HANDOVER_KINDS[cause as HandoverCause]
  return Object.hasOwn(KINDS, reason)
    ? KINDS[reason as keyof typeof KINDS]
    : { why: reason, advice: 'none' }
}

/** Whether LEADER_WITHOUT_CONSUMER reports it. That takes a consumer on another leader. */
function isLeaderWithoutConsumer(
  nodes: readonly NodeReport[],
  { node, topic, channel, reason }: Stall,
): boolean {
  const has = ({ topics }: NodeReport, field: 'depth' | 'client_count'): boolean =>
    (topics.get(topic)?.partitions ?? []).some(({ channels = [] }) =>
      channels.some((one) => one.channel_name === channel && one[field] > 0),
    )
  return (
    reason === 'no_consumer' && has(node, 'depth') && nodes.some((one) => has(one, 'client_count'))
  )
}
