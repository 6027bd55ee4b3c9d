import { LocalityCounts } from '../delivery/locality.ts'

/** A channel's message counters since startup. */
export class ChannelCounts {
  received = 0
  finished = 0
  requeued = 0
  timedOut = 0
  abandoned = 0
  dropped = 0
  cancelled = 0
  /** Those of `dropped` that sampling has skipped. */
  sampled = 0
  /** Those of `dropped` that an operator has removed, by emptying or moving the channel. */
  emptied = 0
  /** Those of `dropped` that the log no longer had. */
  unreadable = 0
  /** Messages that used up their attempts. */
  dead = 0
  expired = 0
  filtered = 0
  missingKey = 0
  givenUp = 0
  /** Deliveries that have used up an attempt by a requeue or timeout, or the last one by a crash. */
  failures = 0
  /** How many distinct messages those were, counted at the first attempt or at the crash. */
  failedMessages = 0
  /** Those of `requeued` that a consumer gave back unread, or because it was stopping. */
  givenBack = 0
  /** Those of `timedOut` whose worker has no connection, and was lost. */
  unrenewed = 0
  /** Until a message has been delivered with more attempts than clients accept, no FIN is checked for `givenUp`. */
  hasExceededClientLimit = false
  /** Deliveries from memory, including redeliveries and messages dropped by sampling. */
  readonly handedOut = new LocalityCounts()

  /** Adds the monotonic counters of another channel. */
  add(other: ChannelCounts): void {
    this.received += other.received
    this.finished += other.finished
    this.requeued += other.requeued
    this.timedOut += other.timedOut
    this.givenBack += other.givenBack
    this.unrenewed += other.unrenewed
    this.abandoned += other.abandoned
    this.dropped += other.dropped
    this.cancelled += other.cancelled
    this.sampled += other.sampled
    this.emptied += other.emptied
    this.unreadable += other.unreadable
    this.dead += other.dead
    this.expired += other.expired
    this.filtered += other.filtered
    this.missingKey += other.missingKey
    this.givenUp += other.givenUp
    this.handedOut.zone += other.handedOut.zone
    this.handedOut.region += other.handedOut.region
    this.handedOut.global += other.handedOut.global
  }
}

/** A channel's entry in `/stats`, in messages. */
export interface ChannelStats {
  readonly depth: number
  readonly backendDepth: number
  readonly inFlightCount: number
  /** Part of `inFlightCount`. */
  readonly leasedCount: number
  readonly deferredCount: number
  readonly messageCount: number
  /** Deliveries from memory by consumer locality, including redeliveries and messages dropped by sampling. */
  readonly zoneLocalCount: number
  readonly regionLocalCount: number
  readonly globalCount: number
  readonly finishCount: number
  readonly requeueCount: number
  readonly timeoutCount: number
  /** In flight when their consumer disconnected. */
  readonly abandonedCount: number
  /** Dropped by `/channel/empty`, by sampling or by an ephemeral channel's limit. */
  readonly droppedCount: number
  /** Cancelled or replaced by their id. Part of `droppedCount`. */
  readonly cancelledCount: number
  /** Skipped by a consumer's sample rate. Part of `droppedCount`. */
  readonly sampledCount: number
  /** Removed by emptying or moving the channel. Part of `droppedCount`. */
  readonly emptiedCount: number
  /** No longer in the log when they were due for delivery. Part of `droppedCount`. */
  readonly unreadableCount: number
  /** Dead-lettered. An ephemeral channel discards these messages instead. */
  readonly deadCount: number
  /** Expired by the `ttl` setting or a per-message TTL. */
  readonly expiredCount: number
  /** Skipped by the filter. `messageCount` includes only those that a change of filter removed. */
  readonly filteredCount: number
  /** Waiting for an earlier message with the same key, or for `max_per_key`. Part of `depth`. */
  readonly heldCount: number
  /** Without a value for `order_by` or `fair_by`. */
  readonly missingKeyCount: number
  /** Finished at their sixth attempt by a client that may have discarded them. Part of `finishCount`. */
  readonly givenUpCount: number
}

export function addStats(a: ChannelStats, b: ChannelStats): ChannelStats {
  const names = Object.keys(a) as (keyof ChannelStats)[]
  return Object.fromEntries(
    names.map((name) => [name, a[name] + b[name]]),
  ) as unknown as ChannelStats
}
