import {
  type Channel,
  type ChannelLog,
  type ChannelStats,
  type ConsumerSummary,
  IN_FLIGHT,
  type StopReason,
  summarize,
  type TopicPart,
} from '@tsq/broker'
import type { HandoverCause, StallReason } from '@tsq/admin/stats'

import { Growth } from './growth.ts'

/** Shorter waits are not reported. */
export const MIN_STALL_MS = 10_000
/** NSQ's clients back off with RDY 0 for up to 128 s after a failure. */
const BACKOFF_MS = 150_000
/** Requeues or disconnections that span this long, with nothing finished, are more than a deploy or a brief fault. */
export const FAILING_MS = 60_000

/** Order limits the throughput if keys have kept ready consumers waiting for this long. */
const KEY_BOUND_MS = 60_000

/**
 * The name in `/stats` of each reason that stops a channel. What stops only the topic is no stall of
 * the channel, which goes on with the messages that it has; `Stalls` reports it for the topic.
 */
const STALL_OF: Readonly<Record<StopReason, Suspension | undefined>> = {
  'channel paused': { reason: 'paused' },
  'timed pause': { reason: 'paused' },
  'no mandate': { reason: 'handover', cause: 'no_mandate' },
  'replacement pending': { reason: 'handover', cause: 'replacement' },
  handover: { reason: 'handover', cause: 'in_flight' },
  'topic paused': undefined,
  'fanout suspended': undefined,
}

const NOT_ABANDONED = { firstMs: Infinity, lastMs: -Infinity }

export interface Stall {
  readonly reason: StallReason
  readonly cause?: HandoverCause
  readonly isKeyFailing?: boolean
  readonly count: number
  readonly sinceMs: number
}

type Suspension = Pick<Stall, 'reason' | 'cause'>

/**
 * A log's statistics, with deploys kept apart from failures. A message that was given back is no requeue, and the
 * loss of a worker that polls over HTTP is a disconnection, although only a timeout can show it.
 */
function statsOf({ depth }: ChannelLog): ChannelStats {
  const stats = depth.stats()
  const { givenBack, unrenewed } = depth.counts
  return {
    ...stats,
    requeueCount: stats.requeueCount - givenBack,
    timeoutCount: stats.timeoutCount - unrenewed,
    abandonedCount: stats.abandonedCount + unrenewed,
  }
}

/** Follows one channel of one log for as long as it has messages, and tells why they wait. */
export class BacklogWatch {
  readonly #part: TopicPart
  readonly #log: ChannelLog
  #last: ChannelStats
  /** When a message was last finished, or none was waiting. */
  #progressMs: number
  #emptyMs: number
  /** Whether a message has timed out, and when one was last requeued, since the last progress. */
  #hasTimedOut = false
  #timedOutMs = -Infinity
  #requeuedMs = -Infinity
  /** When the latest run of requeues began. */
  #firstRequeuedMs = Infinity
  /** Unlike `#requeuedMs`, these outlast a success, since one success does not end a backoff. */
  #failedMs = -Infinity
  #backedOffMs = -Infinity
  /** The latest run of disconnections with messages in flight, since a message was last finished. */
  #abandoned = NOT_ABANDONED
  #suspension: Suspension | undefined
  /** The oldest message that waits for its key. */
  #held = { sequence: Infinity, sinceMs: 0 }
  /** Since when messages have waited for their keys at every sample, although consumers had room. */
  #keyBound: { readonly sinceMs: number; readonly finishCount: number } | undefined
  /** When the channel last had a consumer. */
  #servedMs: number
  /** Whether the consumers have been gone for longer than one takes that fails and reconnects. */
  #isDeserted = false
  readonly #growth: Growth

  constructor(part: TopicPart, log: ChannelLog, nowMs: number) {
    this.#part = part
    this.#log = log
    this.#last = statsOf(log)
    this.#progressMs = this.#emptyMs = this.#servedMs = nowMs
    // The last requeue may have been a moment ago.
    if (this.#last.requeueCount > 0) this.#firstRequeuedMs = this.#requeuedMs = nowMs
    this.#growth = new Growth(this.#last.depth, nowMs)
  }

  sample(channel: Channel, nowMs: number): Stall | undefined {
    const consumers = this.#consumers(channel)
    this.#update(channel, consumers, nowMs)
    const { depth, inFlightCount, deferredCount, heldCount } = this.#last
    const hasLasted = (sinceMs: number): boolean => nowMs - sinceMs >= MIN_STALL_MS
    const { hasRoom } = consumers
    const isRateLimited = hasRoom && channel.settings.rate !== 0 && depth > heldCount
    const isServed = this.#suspension === undefined && consumers.count > 0
    if (isServed && hasLasted(this.#held.sinceMs) && this.#isKeyFailing()) {
      // With max_attempts, the failing message makes way by itself.
      const reason = channel.settings.maxAttempts > 0 ? 'busy_key' : 'blocked_key'
      if (hasRoom || !hasLasted(this.#progressMs))
        return { reason, isKeyFailing: true, count: heldCount, sinceMs: this.#held.sinceMs }
    }
    const bottleneck = isServed ? this.#orderBottleneck(channel, nowMs) : undefined
    if (bottleneck !== undefined) return bottleneck
    if (hasLasted(this.#progressMs)) {
      const why = this.#suspension ?? {
        reason: this.#whyNoProgress(channel, consumers, isRateLimited, nowMs),
      }
      return { ...why, count: depth || inFlightCount || deferredCount, sinceMs: this.#progressMs }
    }
    if (!isServed) return undefined
    if (isRateLimited && hasLasted(this.#emptyMs))
      return { reason: 'rate', count: depth, sinceMs: this.#emptyMs }
    if (hasRoom && hasLasted(this.#held.sinceMs))
      return { reason: 'busy_key', count: heldCount, sinceMs: this.#held.sinceMs }
    const { sinceMs } = this.#growth
    return sinceMs === undefined ? undefined : { reason: 'falling_behind', count: depth, sinceMs }
  }

  get growingSinceMs(): number | undefined {
    return this.#growth.sinceMs
  }

  /** Whether the consumers have recently had RDY 0 after a requeue, as of the last sample. */
  backsOff(nowMs: number): boolean {
    return nowMs - this.#backedOffMs < BACKOFF_MS && nowMs - this.#failedMs < BACKOFF_MS
  }

  /** The channel's consumers, including those on other nodes that fetch from this log. */
  #consumers(channel: Channel): ConsumerSummary {
    const local = summarize(channel.subscribers)
    const remote = this.#log.remoteConsumers?.summary
    if (remote === undefined) return local
    return {
      count: local.count + remote.count,
      hasRoom: local.hasRoom || remote.hasRoom,
      isWorking: local.isWorking || remote.isWorking,
    }
  }

  #update(channel: Channel, consumers: ConsumerSummary, nowMs: number): void {
    const log = this.#log
    const last = this.#last
    const stats = (this.#last = statsOf(log))
    const stop = this.#part.gate.whyNotDelivering(log)
    const suspension = stop && STALL_OF[stop]
    // Consumers are not blamed for the time of a pause, or for the time before they came.
    const hasArrived = consumers.count > 0 && this.#isDeserted
    const isRestarted = hasArrived || suspension?.reason !== this.#suspension?.reason
    if (consumers.count > 0) this.#servedMs = nowMs
    this.#isDeserted = nowMs - this.#servedMs >= (this.#hasFailures ? BACKOFF_MS : MIN_STALL_MS)
    this.#suspension = suspension
    const hasFinished = stats.finishCount > last.finishCount
    if (hasFinished || isRestarted) {
      this.#hasTimedOut = false
      this.#requeuedMs = -Infinity
    } else if (stats.timeoutCount > last.timeoutCount) {
      this.#hasTimedOut = true
      this.#timedOutMs = nowMs
    }
    if (stats.requeueCount > last.requeueCount) {
      if (nowMs - this.#requeuedMs >= BACKOFF_MS) this.#firstRequeuedMs = nowMs
      this.#failedMs = this.#requeuedMs = nowMs
    }
    const hasRdyZero = consumers.count > 0 && !consumers.hasRoom && !consumers.isWorking
    if (hasRdyZero && nowMs - this.#failedMs < BACKOFF_MS) this.#backedOffMs = nowMs
    if (hasFinished || isRestarted || nowMs - this.#abandoned.lastMs >= BACKOFF_MS)
      this.#abandoned = NOT_ABANDONED
    if (!hasFinished && stats.abandonedCount > last.abandonedCount)
      this.#abandoned = { firstMs: Math.min(this.#abandoned.firstMs, nowMs), lastMs: nowMs }
    const isWaiting =
      stats.depth > 0 || this.#keepsDisconnecting || (this.#hasTimedOut && stats.inFlightCount > 0)
    if (hasFinished || isRestarted || !isWaiting) this.#progressMs = nowMs
    if (stats.depth === 0) this.#emptyMs = nowMs

    const sequence = stats.heldCount > 0 ? log.view().held.oldestUndelivered : Infinity
    if (isRestarted || sequence === Infinity || sequence !== this.#held.sequence)
      this.#held = { sequence, sinceMs: nowMs }

    // A key that waits for a retry is held up by the failure, and not by the order.
    const hasFailed =
      stats.requeueCount > last.requeueCount || stats.timeoutCount > last.timeoutCount
    const isKeyBound =
      channel.settings.orderBy !== 'off' &&
      stats.heldCount > 0 &&
      consumers.hasRoom &&
      stats.inFlightCount > 0
    if (!isKeyBound || hasFailed || isRestarted) this.#keyBound = undefined
    else this.#keyBound ??= { sinceMs: nowMs, finishCount: stats.finishCount }

    this.#growth.add(stats.depth, nowMs)
  }

  get #hasFailures(): boolean {
    return this.#hasTimedOut || this.#abandoned !== NOT_ABANDONED || this.#requeuedMs > -Infinity
  }

  /** One long job is no bottleneck, so messages must be finished too, unless the consumer is known to batch. */
  #orderBottleneck(channel: Channel, nowMs: number): Stall | undefined {
    if (this.#keyBound === undefined) return undefined
    const { sinceMs, finishCount } = this.#keyBound
    const stall = { count: this.#last.depth, sinceMs }
    if (nowMs - sinceMs >= MIN_STALL_MS && channel.subscribers.some((one) => one.finishesInBatches))
      return { reason: 'batching', ...stall }
    const isMoving = this.#last.finishCount > finishCount && channel.settings.rate === 0
    return isMoving && nowMs - sinceMs >= KEY_BOUND_MS
      ? { reason: 'one_per_key', ...stall }
      : undefined
  }

  get #keepsDisconnecting(): boolean {
    return this.#abandoned.lastMs - this.#abandoned.firstMs >= FAILING_MS
  }

  /** Whether the oldest held message waits for one that has failed more than once. One failure may be a deploy. */
  #isKeyFailing(): boolean {
    const { index, window } = this.#log.view()
    const key = index?.knownKeyOf(this.#held.sequence) ?? 0
    const first = key === 0 ? 0 : index!.keys.firstOf(key)
    if (first === 0 || first === this.#held.sequence) return false
    const running = window.stateOf(first) === IN_FLIGHT ? 1 : 0
    return window.attemptsOf(first) - running > 1
  }

  /** If a whole timeout has passed without another, the consumers are extending their messages or waiting for a rate. */
  #keepsTimingOut({ subscribers }: Channel, nowMs: number): boolean {
    const quietMs = nowMs - this.#timedOutMs - MIN_STALL_MS
    // The timeouts of other nodes' consumers are not known here.
    const isOver = subscribers.length > 0 && subscribers.every((one) => quietMs > one.msgTimeoutMs)
    return this.#hasTimedOut && !isOver
  }

  #whyNoProgress(
    channel: Channel,
    { count, hasRoom, isWorking }: ConsumerSummary,
    isRateLimited: boolean,
    nowMs: number,
  ): StallReason {
    // Between two crashes it may be absent or look busy.
    if (this.#keepsDisconnecting && (count === 0 || !this.#hasTimedOut)) return 'disconnecting'
    // A client whose handlers hang stops answering heartbeats. Unlike one that has left, it is still the cause.
    if (count === 0)
      return this.#hasTimedOut && channel.hasDroppedSilentConsumer ? 'unanswered' : 'no_consumer'
    if (this.#keepsTimingOut(channel, nowMs) && (isWorking || hasRoom)) return 'unanswered'
    if (isRateLimited) return 'rate'
    if (hasRoom && this.#last.heldCount > 0) return 'busy_key'
    if (nowMs - this.#requeuedMs < BACKOFF_MS) {
      const spanMs = this.#requeuedMs - Math.max(this.#firstRequeuedMs, this.#progressMs)
      return channel.settings.countRequeues && spanMs >= FAILING_MS ? 'failing' : 'retrying'
    }
    if (isWorking) return 'busy'
    return hasRoom ? 'unknown' : 'not_ready'
  }
}
