// Defines every topic and channel setting once. Validation, help, the reference page and the effective settings are all
// derived from these rows.

import { MAX_RUN_TIME_MS, MIN_RUN_TIME_MS, parseSize } from '@tsq/protocol'

import { alertAfter } from './values/alert-after.ts'
import {
  choice,
  isOff,
  millisecondsOf,
  number,
  numberOf,
  type Setting,
  size,
  source,
  span,
  yesOrNo,
} from './values/kinds.ts'
import { durability } from './values/durability.ts'
import { filter } from './values/filter.ts'
import { holdUntil, rate } from './values/rate.ts'
import { DAY_MS, formatSize, formatSpan } from './values/units.ts'
import { fairWeights } from './values/weights.ts'
import { keepFinished } from './values/keep-finished.ts'

const MAX_DURATION_MS = 3_650 * DAY_MS
const MIB = 1024 ** 2

/** A cluster has this many shards, and a topic at most one partition in each. */
export const MAX_PARTITIONS = 12

/** Topic-only settings. */
export const topicTable = {
  dedupeBy: source({
    name: 'dedupe_by',
    words: ['off', 'id', 'body'],
    default: 'id',
    doc: 'what identifies a message for deduplication; a duplicate is acknowledged but not stored. By default it is the id that a publisher gives, other content under a taken id is refused, and a message without an id is always stored. An id must be unique in the topic, not only within a key, and a repeat must have the same key',
  }),
  dedupeForMs: span({
    name: 'dedupe_for',
    min: 1_000,
    max: DAY_MS,
    default: 300_000,
    doc: 'how long an id is remembered after its first publish',
  }),
  dedupeCount: number({
    name: 'dedupe_count',
    isWhole: true,
    min: 1_000,
    max: 10_000_000,
    default: 1_000_000,
    doc: 'maximum number of ids remembered; the oldest are evicted first',
  }),
  retainForMs: span({
    name: 'retain_for',
    min: 1,
    max: MAX_DURATION_MS,
    zero: 'no history',
    default: 0,
    doc: 'how long a finished message is kept for replay, counted from its publish',
  }),
  retainBytes: size({
    name: 'retain_bytes',
    min: MIB,
    zero: 'unlimited',
    default: 0,
    doc: 'maximum size of the history kept for replay; requires retain_for',
  }),
  traceHeaders: yesOrNo({
    name: 'trace_headers',
    default: false,
    doc: 'copy the trace context of an HTTP publish request into the message headers',
  }),
  partitions: number({
    name: 'partitions',
    isWhole: true,
    min: 1,
    max: MAX_PARTITIONS,
    zero: 'none',
    default: 0,
    doc: 'number of partitions, each with its own leader. A replicated topic has one by default. Requires --replicate-to. With more than one, order_by, dedupe_by and dedupe_count cannot change, and no channel can have another order than the topic. Changing the count pauses publishes',
  }),
  trackIds: yesOrNo({
    name: 'track_ids',
    default: false,
    doc: 'remember each id for as long as its message is pending, even beyond dedupe_for, so that the message can be found, cancelled and replaced. Has no effect with dedupe_by=off. Turning it on blocks nsqd while it reads the backlog',
  }),
  maxTrackedIds: number({
    name: 'max_tracked_ids',
    isWhole: true,
    min: 1_000,
    max: 100_000_000,
    default: 10_000_000,
    doc: 'maximum number of pending ids on a node or partition, at up to 36 bytes each; a publish with a further id is refused as if the topic were full',
  }),
  maxDelayMs: span({
    name: 'max_delay',
    min: 1_000,
    max: MAX_DURATION_MS,
    zero: 'the limit of the flags',
    default: 0,
    doc: 'longest delay of a publish or a requeue; --max-defer-timeout and --max-req-timeout are ceilings if they are set',
  }),
  durability,
}

/** A failed message waits `minMs` for its next delivery, then twice as long each time, up to `maxMs`. */
export interface Retry {
  readonly minMs: number
  readonly maxMs: number
}

/** A further dot belongs to the separator: `1m...12h` does not end at 0.12 hours. */
const RANGE_DOTS = /\.{2}(?:\s*\.)*|…/

const retry: Setting<Retry | 'off'> = {
  name: 'retry',
  default: 'off',
  allowed: 'off, or min..max such as 1s..10m, from 10ms to --max-req-timeout if that is set',
  doc: 'exponential backoff before a failed message is redelivered, unless the client requests a delay and force_retry is off',
  read: (raw, { maxReqTimeoutMs = MAX_DURATION_MS }) => {
    if (isOff(raw)) return 'off'
    if (typeof raw !== 'string') return undefined
    const [minMs, maxMs, ...more] = raw.split(RANGE_DOTS).map(millisecondsOf)
    if (minMs === undefined || maxMs === undefined || more.length > 0) return undefined
    return minMs >= 10 && minMs <= maxMs && maxMs <= maxReqTimeoutMs ? { minMs, maxMs } : undefined
  },
  write: (value) =>
    value === 'off' ? value : `${formatSpan(value.minMs)}..${formatSpan(value.maxMs)}`,
}

/** `unset`: only per-message TTLs apply. `off`: those are ignored too. */
const ttl: Setting<number | 'unset' | 'off'> = {
  name: 'ttl',
  default: 'unset',
  kind: 'duration',
  allowed: `off, or a duration from 10ms to ${formatSpan(MAX_DURATION_MS)}`,
  doc: 'time after which an undelivered message expires, counted from its publish or due time; off also disables per-message TTLs',
  read: (raw) => {
    if (isOff(raw)) return 'off'
    const ms = millisecondsOf(raw)
    return ms !== undefined && ms >= 10 && ms <= MAX_DURATION_MS ? ms : undefined
  },
  write: (value) => {
    if (value === 'unset') return null
    return value === 'off' ? value : formatSpan(value)
  },
}

/** A channel's backlog limit. At least one of the two is Infinity. */
export interface MaxDepth {
  readonly messages: number
  readonly bytes: number
}

const ANY_DEPTH: MaxDepth = { messages: Infinity, bytes: Infinity }

const maxDepth: Setting<MaxDepth> = {
  name: 'max_depth',
  kind: 'size',
  default: ANY_DEPTH,
  allowed: 'a number of messages such as 1000000, a size such as 20GB, or 0 for unlimited',
  doc: 'maximum backlog of a channel, in messages or bytes; requeued messages count towards it, and so do deferred ones with when_full=refuse',
  read: (raw) => {
    const messages = numberOf(raw)
    if (messages === 0) return ANY_DEPTH
    if (messages !== undefined) {
      const isCount = Number.isSafeInteger(messages) && messages > 0
      return isCount ? { messages, bytes: Infinity } : undefined
    }
    // `10k` could mean messages or bytes.
    const bytes = typeof raw === 'string' && /[bi]/i.test(raw) ? parseSize(raw) : undefined
    return bytes === undefined || bytes === 0 ? undefined : { messages: Infinity, bytes }
  },
  write: ({ messages, bytes }) => {
    if (bytes < Infinity) return formatSize(bytes)
    return messages < Infinity ? messages : 0
  },
}

const MAX_DEAD = 1_000_000_000

/** As in the other settings, 0 lifts the limit. Keeping no dead letters therefore takes a word. */
const maxDead: Setting<number> = {
  name: 'max_dead',
  kind: 'integer',
  default: Infinity,
  allowed: `an integer from 1 to ${MAX_DEAD}, none to keep no dead letters, or 0 for unlimited`,
  doc: 'maximum number of dead letters kept on a node or partition; the oldest are discarded first',
  read: (raw) => {
    if (raw === 'none') return 0
    const count = numberOf(raw) ?? -1
    return Number.isInteger(count) && count >= 0 && count <= MAX_DEAD
      ? count || Infinity
      : undefined
  },
  write: (count) => (count === Infinity ? 0 : count || 'none'),
}

/** Channel settings. Set on a topic, all but `filter` are the defaults of its channels. */
export const channelTable = {
  orderBy: source({
    name: 'order_by',
    words: ['off', 'key'],
    default: 'off',
    doc: 'ordering key; messages with the same key are delivered one at a time, in publish order',
  }),
  maxAttempts: number({
    name: 'max_attempts',
    isWhole: true,
    min: 1,
    max: 65_535,
    zero: 'unlimited',
    default: 0,
    doc: 'dead-letter a message after this many failed deliveries',
  }),
  retry,
  countRequeues: yesOrNo({
    name: 'count_requeues',
    default: true,
    doc: 'whether a requeue counts as a failed delivery; set to no if consumers requeue to postpone work',
  }),
  ttl,
  maxDepth,
  whenFull: choice({
    name: 'when_full',
    choices: ['refuse', 'drop_oldest', 'drop_largest'],
    default: 'refuse',
    doc: 'what happens at max_depth: the topic refuses publishes, or the channel drops its oldest messages, or those of its largest key',
  }),
  rate,
  fairBy: source({
    name: 'fair_by',
    words: ['off', 'key'],
    default: 'off',
    doc: 'fairness key; the next message comes from the key with the fewest messages in flight',
  }),
  maxPerKey: number({
    name: 'max_per_key',
    isWhole: true,
    min: 1,
    max: 1_000_000,
    zero: 'unlimited',
    default: 0,
    doc: 'maximum messages in flight on this nsqd for each value of fair_by',
  }),
  fairWeights,
  whenExpired: choice({
    name: 'when_expired',
    choices: ['drop', 'dead_letter'],
    default: 'drop',
    doc: 'what happens to a message that outlives its TTL: it is dropped, or dead-lettered with the reason "expired"',
  }),
  retryJitter: number({
    name: 'retry_jitter',
    isWhole: false,
    min: 0,
    max: 1,
    default: 0,
    doc: 'maximum random fraction by which each delay of retry is shortened, so that messages that failed together are not retried together',
  }),
  maxRunTimeMs: span({
    name: 'max_run_time',
    min: MIN_RUN_TIME_MS,
    max: MAX_RUN_TIME_MS,
    zero: '--max-msg-timeout',
    default: 0,
    doc: 'how long TOUCH can keep a message in flight, unless it has the header ##max_run_time; --max-msg-timeout is the ceiling if it is set',
  }),
  finishOnShutdown: yesOrNo({
    name: 'finish_on_shutdown',
    default: false,
    doc: 'whether a graceful shutdown waits up to --shutdown-grace for the messages in flight, as it always does with order_by or replication',
  }),
  forceRetry: yesOrNo({
    name: 'force_retry',
    default: false,
    doc: 'whether the backoff of retry also replaces the delay that a client requests, such as the 90 s of go-nsq and pynsq',
  }),
  maxReportedAttempts: number({
    name: 'max_reported_attempts',
    isWhole: true,
    min: 1,
    max: 65_535,
    zero: 'unlimited',
    default: 0,
    doc: 'highest attempt count that is sent to consumers; clients of tsq, nsqjs and nsq-j always get the true count. With max_attempts or message_retries it defaults to 5, which keeps go-nsq and pynsq from discarding a message',
  }),
  maxDead,
  keepDeadForMs: span({
    name: 'keep_dead_for',
    min: 1_000,
    max: MAX_DURATION_MS,
    zero: 'unlimited',
    default: 0,
    doc: 'how long a dead letter is kept; it is discarded up to a minute, or an eighth of this time, later',
  }),
  priorities: yesOrNo({
    name: 'priorities',
    default: false,
    doc: 'deliver the messages with the lowest ##priority header first; one without it has 0. fair_by applies among equal priorities, and order_by and max_per_key still hold',
  }),
  messageRetries: yesOrNo({
    name: 'message_retries',
    default: false,
    doc: "let a message's headers ##max_attempts and ##retry replace those two settings. A client's default requeue delay is then never used",
  }),
  rateScope: choice({
    name: 'rate_scope',
    choices: ['node', 'cluster'],
    default: 'node',
    doc: 'whether rate applies to each nsqd, or to all of them together. Nodes that replicate the topic count together, and others divide it by rate_nodes',
  }),
  rateNodes: number({
    name: 'rate_nodes',
    isWhole: true,
    min: 1,
    max: 1_000,
    default: 1,
    doc: 'with rate_scope=cluster and without replication, how many nodes get an equal share of rate',
  }),
  holdUntilMs: holdUntil,
  isProtected: yesOrNo({
    name: 'protected',
    default: false,
    doc: 'refuse to delete or empty the channel, its topic and its dead letters, and to seek past unfinished messages',
  }),
  keepFinished,
  keepResults: yesOrNo({
    name: 'keep_results',
    default: false,
    doc: "store what a job's handler has returned in its finished record. The default of keep_finished is then 1d",
  }),
  alertAfterMs: alertAfter,
  filter,
}

type Table = Readonly<Record<string, Setting<unknown>>>
type ValuesOf<T extends Table> = { readonly [K in keyof T]: T[K]['default'] }

/** The effective settings of a topic, parsed. */
export type TopicValues = ValuesOf<typeof topicTable> & {
  /** The topic's `order_by`, if its partitions compare ids only within a key. */
  readonly dedupeWithin?: string | undefined
  /** Whether an operator, a declaration or the configuration file has given `dedupe_by` a value. */
  readonly statesDedupe: boolean
}
/** The effective settings of a channel, parsed. */
export type ChannelValues = ValuesOf<typeof channelTable> & {
  /** Set while the stored settings are unknown. */
  readonly isDamaged?: true
  /** Set for a channel that a queue has declared as its own. */
  readonly isOfQueue?: true
  /** For a channel that keeps dead letters: the topic that gets a record of each dropped one. */
  readonly droppedTo?: string | undefined
}

/**
 * Whether a topic deduplicates only by default. Its publishers may then send no ids at all, so it
 * spends nothing on deduplication until they do.
 */
export function dedupesByDefault(
  values: Partial<Record<'statesDedupe' | 'trackIds', boolean | undefined>>,
): boolean {
  return values.statesDedupe === false && values.trackIds !== true
}

/** Whether a topic was set up for messages with ids. */
export function expectsIds(values: TopicValues): boolean {
  return values.dedupeBy !== 'off' && !dedupesByDefault(values)
}

/** What a full channel compares its keys by. Undefined unless it drops from the largest. */
export function keyUsageUnitOf(settings: ChannelValues): keyof MaxDepth | undefined {
  const hasKeys = settings.orderBy !== 'off' || settings.fairBy !== 'off'
  if (!hasKeys || settings.whenFull !== 'drop_largest') return undefined
  return settings.maxDepth.bytes < Infinity ? 'bytes' : 'messages'
}
