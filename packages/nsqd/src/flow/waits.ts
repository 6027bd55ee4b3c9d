import type { FlowSnapshot } from '@tsq/admin/stats'
import {
  type Channel,
  type ChannelLog,
  isKeptTopic,
  KEPT,
  type Topic,
  type TopicLog,
  type TopicPart,
} from '@tsq/broker'
import { isEphemeralName } from '@tsq/protocol'

import { oldestWaiting } from './oldest-waiting.ts'

type WaitSnapshot = NonNullable<FlowSnapshot['waits']>[number]

/** Measures how long messages have waited, in the channels that have `alert_after`. */
export class Waits {
  readonly #backlogs = new WeakMap<ChannelLog | TopicPart, Backlog>()

  sample(topic: Topic, wallMs: number): WaitSnapshot[] {
    const { settings } = topic
    if (!settings.mentions('alert_after') && settings.deadLimits.alertAfterMs === undefined)
      return []
    // A topic without channels is judged as its first channel would be.
    const channels = topic.isUnclaimed ? [undefined] : [...topic.channels.values()]
    return channels.flatMap((channel): WaitSnapshot[] => {
      const limitMs = limitOf(topic, channel)
      const name = channel?.name ?? ''
      if (limitMs === 'unset') return []
      if (limitMs === Infinity) return [{ channel: name }]
      const times = topic.parts.map((part) => this.#waitedMs(part, channel, wallMs))
      const longestMs = Math.max(...times.map((ms) => ms ?? 0))
      const isKnown = longestMs > limitMs || !times.includes(undefined)
      return [{ channel: name, limit_ms: limitMs, ...(isKnown && { waited_ms: longestMs }) }]
    })
  }

  #waitedMs(part: TopicPart, channel: Channel | undefined, wallMs: number): number | undefined {
    const log = channel && part.channels.get(channel.name)
    const backlog = this.#backlogs.getOrInsertComputed(log ?? part, () => new Backlog(part.log))
    return backlog.sample(oldestIn(part, log), wallMs)
  }
}

function limitOf({ name, settings }: Topic, channel: Channel | undefined): number | 'unset' {
  if (channel === undefined) return settings.forChannel().alertAfterMs
  const limitMs = channel.settings.alertAfterMs
  // A limit for a whole topic or pattern is not meant for dead letters and records, or for a reader that only watches.
  const isKept = channel.name === KEPT && isKeptTopic(name)
  const isWatching = isEphemeralName(channel.name) && !isEphemeralName(name)
  if (limitMs === Infinity || !(isKept || isWatching)) return limitMs
  if (settings.originOf('alert_after', channel.name).scope === 'channel') return limitMs
  // Dead letters may wait as long as the messages of the channel in which they failed.
  return (isKept ? settings.deadLimits.alertAfterMs : undefined) ?? 'unset'
}

/** The sequence number of the oldest message that waits in the channel, or in its paused topic. */
function oldestIn(part: TopicPart, channel: ChannelLog | undefined): number | undefined {
  const { holes, committedSequence } = part.log
  if (channel !== undefined && channel.depth.stats().depth > 0)
    return oldestWaiting(channel.view()) ?? holes.skip(channel.cursor)
  const first = holes.skip(part.releasedSequence)
  return first < committedSequence ? first : undefined
}

/**
 * Follows the time since which the messages of one log have waited.
 *
 * A message that was delayed, retried or replayed is old as soon as it waits, so its age says too
 * much. But it cannot have begun to wait before the oldest message of an earlier sample did, or
 * before a sample at which nothing waited. So that time only moves forward.
 */
class Backlog {
  readonly #log: TopicLog
  /** In Unix ms. */
  #sinceMs: number | undefined
  /** The last message whose publish time was taken into account. */
  #sequence: number | undefined
  #isReading = false

  constructor(log: TopicLog) {
    this.#log = log
  }

  /** Returns the wait in milliseconds. A time that is only on disk is read for the next sample. */
  sample(oldest: number | undefined, wallMs: number): number | undefined {
    // It is in the future if the clock was set back.
    if (oldest === undefined || (this.#sinceMs ?? 0) > wallMs) this.#sinceMs = wallMs
    if (oldest !== undefined && oldest !== this.#sequence) this.#lookUp(oldest)
    return this.#sinceMs === undefined ? undefined : Math.max(0, Math.round(wallMs - this.#sinceMs))
  }

  #lookUp(sequence: number): void {
    this.#advance(sequence, this.#log.publishedMs(sequence))
    if (sequence === this.#sequence || this.#isReading) return
    this.#isReading = this.#log.readPublishedMs(sequence, (publishedMs) => {
      this.#isReading = false
      this.#advance(sequence, publishedMs)
    })
  }

  #advance(sequence: number, publishedMs: number | undefined): void {
    if (publishedMs === undefined) return
    this.#sequence = sequence
    this.#sinceMs = Math.max(this.#sinceMs ?? publishedMs, publishedMs)
  }
}
