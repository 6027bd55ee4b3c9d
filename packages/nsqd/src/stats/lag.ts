// The lag of channels and topics, in time. It is measured on request, so it adds no cost to publishing or delivery.

import type {
  Channel,
  ChannelLog,
  ChannelStats,
  Clock,
  Topic,
  TopicLog,
  TopicPart,
} from '@tsq/broker'
import { DepthTrend, drainMs } from '@tsq/daemon'

import { oldestWaiting } from '../flow/oldest-waiting.ts'

export interface Lag {
  /** Age of the oldest waiting message: 0 if none waits, undefined until it is known. */
  readonly oldestMs: number | undefined
  /** The rate of change of the depth, in messages per second; undefined at the first sample. */
  readonly perSecond: number | undefined
  /** Time until nothing waits, at this rate; Infinity while the depth doesn't shrink. */
  readonly drainMs: number | undefined
}

/** The lag of every channel and topic of a process. */
export class Lags {
  readonly #clock: Clock
  readonly #meters = new WeakMap<ChannelLog | TopicPart, Meter>()
  readonly #times = new PublishTimes()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** @param stats the channel's current stats. */
  ofChannel({ own, logs }: Channel, stats: ChannelStats): Lag {
    const lag = this.ofLog(own, stats)
    const others = logs.slice(1).map((log) => this.ofLog(log, log.depth.stats()))
    return others.length === 0 ? lag : withOldestOf(lag, others)
  }

  ofLog(log: ChannelLog, { depth, inFlightCount }: ChannelStats): Lag {
    const view = log.view()
    const oldest = depth === 0 ? undefined : oldestWaiting(view)
    return this.#lag(log, view.log, { depth, unfinished: depth + inFlightCount, oldest })
  }

  /** The lag of messages that no channel has been given yet. */
  ofTopic({ own, parts }: Topic, depth: number): Lag {
    const lag = this.ofPart(own, depth)
    const others = parts.slice(1).map((part) => this.ofPart(part, part.stats().depth))
    return others.length === 0 ? lag : withOldestOf(lag, others)
  }

  ofPart(part: TopicPart, depth: number): Lag {
    const { log, releasedSequence } = part
    const first = log.holes.skip(releasedSequence)
    const oldest = first < log.committedSequence ? first : undefined
    return this.#lag(part, log, { depth, unfinished: depth, oldest })
  }

  #lag(of: ChannelLog | TopicPart, log: TopicLog, { depth, unfinished, oldest }: Waiting): Lag {
    const meter = this.#meters.getOrInsertComputed(of, () => ({
      trend: new DepthTrend(),
      sequence: -1,
      publishedMs: undefined,
    }))
    meter.trend.add(this.#clock.now(), unfinished)
    const { perSecond } = meter.trend
    const oldestMs = depth === 0 ? 0 : this.#ageMs(meter, log, oldest)
    return { perSecond, drainMs: drainMs(depth, perSecond), oldestMs }
  }

  #ageMs(meter: Meter, log: TopicLog, sequence: number | undefined): number | undefined {
    const publishedMs = sequence === undefined ? undefined : this.#publishedMs(meter, log, sequence)
    if (publishedMs === undefined) return undefined
    return Math.max(0, Math.round(this.#clock.wallMs() - publishedMs))
  }

  /**
   * When a message was published. If it is only on disk, it is read in the background for the next call, and then
   * remembered.
   */
  #publishedMs(meter: Meter, log: TopicLog, sequence: number): number | undefined {
    if (sequence === meter.sequence) return meter.publishedMs
    meter.sequence = sequence
    meter.publishedMs = log.publishedMs(sequence)
    if (meter.publishedMs === undefined) this.#times.read(log, meter)
    return meter.publishedMs
  }
}

/**
 * The depth of a local channel or topic includes the partitions here, but the age of their oldest message must be
 * merged in.
 */
function withOldestOf(lag: Lag, others: readonly Lag[]): Lag {
  const known = [lag, ...others].flatMap(({ oldestMs }) => oldestMs ?? [])
  return { ...lag, oldestMs: known.length === 0 ? undefined : Math.max(...known) }
}

interface Waiting {
  readonly depth: number
  /** Includes messages in flight, which may come back. */
  readonly unfinished: number
  /** Sequence number; undefined where it is not known. */
  readonly oldest: number | undefined
}

/** What is remembered of a channel or topic between two calls. */
interface Meter {
  readonly trend: DepthTrend
  /** The oldest waiting message at the last sample, and when it was published. */
  sequence: number
  publishedMs: number | undefined
}

/** Reads publish times from disk, one at a time, since after a restart every channel may need one. */
class PublishTimes {
  /** At most one for each channel and topic. */
  readonly #waiting = new Map<Meter, TopicLog>()
  #isReading = false

  read(log: TopicLog, meter: Meter): void {
    this.#waiting.set(meter, log)
    if (!this.#isReading) this.#next()
  }

  #next(): void {
    this.#isReading = false
    for (const [meter, log] of this.#waiting) {
      this.#waiting.delete(meter)
      const { sequence } = meter
      this.#isReading = log.readPublishedMs(sequence, (publishedMs) => {
        if (meter.sequence === sequence) meter.publishedMs = publishedMs
        this.#next()
      })
      if (this.#isReading) return
    }
  }
}
