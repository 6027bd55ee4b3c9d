import type { ChannelLog } from '../channel/channel-log.ts'
import { ListedSegments } from '../part/listed-segments.ts'
import type { Pin } from '../channel/dead/dead-letters.ts'
import type { SegmentView } from '../log/readable-log.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { FirstBacklog } from './first-backlog.ts'
import type { Retention } from './retention.ts'
import type { Moves } from '../storage/moves.ts'
import type { PartTraits } from '../storage/part-kind.ts'

interface CleanerHost {
  readonly isEphemeral: boolean
  readonly traits: PartTraits
  readonly log: TopicLog
  readonly retention: Retention
  readonly firstBacklog: FirstBacklog
  readonly moves: Moves
  readonly channels: ReadonlyMap<string, ChannelLog>
  /** Dead letters in this log that must not be deleted yet. */
  readonly pins: Iterable<Pin>
  /** Messages from here on have not been released to channels. */
  readonly releasedSequence: number
  readonly schedules:
    | { readonly isRestored: boolean; readonly kept: { keeps(from: number, to: number): boolean } }
    | undefined
}

/** Deletes the consumed part of a topic's log, except for what is retained as history. */
export class LogCleaner {
  readonly listed: ListedSegments
  /** Every message from this sequence number on is kept, as for a channel whose cursor is there. */
  keptFrom = Infinity
  readonly #topic: CleanerHost
  /** Where history and the deduplication window began when messages were last deleted. */
  #retainedSequence = 0
  /** The cursor of the slowest channel at that time. */
  #lastEnd = 0

  constructor(topic: CleanerHost) {
    this.#topic = topic
    this.listed = new ListedSegments(topic)
  }

  /** The cursor of the slowest channel, or the released sequence if that is lower. */
  get #end(): number {
    const { channels, firstBacklog, isEphemeral, log, releasedSequence } = this.#topic
    const keptFrom = Math.min(this.keptFrom, firstBacklog.sharedFrom)
    let end = Math.min(releasedSequence, Math.max(keptFrom, log.firstSequence))
    for (const channel of channels.values()) {
      if (!channel.isEphemeral || isEphemeral) end = Math.min(end, channel.cursor)
    }
    return end
  }

  /** Deletes the messages that all channels have consumed and that are not retained as history. */
  deleteUnneeded(): void {
    const { channels, pins, log, retention } = this.#topic
    if (this.#end < this.#lastEnd) this.listed.reset()
    this.#lastEnd = this.#end
    let end = retention.startOf(this.#lastEnd)
    // The slowest channel's current segment also contains finished messages.
    const current = log.segments?.list.findLast(({ firstSequence }) => firstSequence < end)
    const isPartlyPast = current !== undefined && current.endSequence > end
    this.#retainedSequence = isPartlyPast ? current.firstSequence : end
    for (const { from } of pins) end = Math.min(end, from)
    const isNeeded = (from: number, to: number, isLast: boolean): boolean => {
      if (this.#topic.firstBacklog.keeps(from, to)) return true
      if (this.#topic.moves.keeps(from, to) || this.#hasSchedules(from, to)) return true
      for (const channel of channels.values()) {
        // If a crash left no segment at all, the messages in the channel's stale checkpoint would be reported as lost.
        const isNamed = isLast && channel.checkpoints.isUnsaved && !channel.isEphemeral
        if (isNamed || channel.usage.needs(from, to)) return true
      }
      return false
    }
    log.deleteBelow(end, isNeeded, (segment) => this.listed.isListed(segment))
  }

  /** Whether the log's schedules need a message of the range, end exclusive. */
  #hasSchedules(from: number, to: number): boolean {
    const { schedules } = this.#topic
    return schedules !== undefined && (!schedules.isRestored || schedules.kept.keeps(from, to))
  }

  /** Like `#end`, but includes ephemeral channels. */
  get lowestCursor(): number {
    let lowest = this.#topic.releasedSequence
    for (const { cursor } of this.#topic.channels.values()) lowest = Math.min(lowest, cursor)
    return lowest
  }

  /** Compaction must not touch messages from here on: history, the deduplication window, and unreleased messages. */
  get compactableEnd(): number {
    const { pins, releasedSequence, retention, schedules } = this.#topic
    if (schedules?.isRestored === false) return 0
    let end = retention.startOf(this.#end)
    // Segments that a channel has not passed yet may become history.
    if (end === this.#end) end = retention.startOf(releasedSequence)
    for (const { from } of pins) end = Math.min(end, from)
    const keptFrom = Math.min(this.keptFrom, this.#topic.firstBacklog.from)
    return Math.min(end, Math.max(keptFrom, this.#topic.log.firstSequence))
  }

  /** Whether dead letters must stay until the channel they came from is saved. */
  get hasPins(): boolean {
    for (const { from } of this.#topic.pins) if (from < Infinity) return true
    return false
  }

  /** When the oldest segment of history was published, in Unix ms; Infinity if there is none. */
  get sinceMs(): number {
    return this.#topic.retention.oldestMs(this.#end)
  }

  /**
   * Whether giving up history could free anything. Cursors also pass messages that are deferred or
   * wait for their keys, and a segment with only such messages stays whole.
   */
  get hasFinishedHistory(): boolean {
    const { channels, log, retention } = this.#topic
    const start = retention.startOf(this.#end)
    const durable = [...channels.values()].filter(({ isEphemeral }) => !isEphemeral)
    for (const { firstSequence: from, endSequence: to } of log.segmentsBelow(this.#end)) {
      if (from < start) continue
      const count = log.countBetween(from, to)
      if (count === 0 || durable.every(({ usage }) => usage.countUnsettled(from, to) < count))
        return true
    }
    return false
  }

  /** Whether the oldest history must stay even on a full disk, because a partition's next leader reads the ids from it. */
  get isNeededForDedupe(): boolean {
    const { traits, retention } = this.#topic
    return traits.replicatesHistory && this.sinceMs < Infinity && retention.dedupes(this.sinceMs)
  }

  /** The size on disk of the segments that every channel has passed. */
  get bytes(): number {
    let bytes = 0
    for (const segment of this.#topic.log.segmentsBelow(this.#end)) {
      if (!this.isBacklog(segment)) bytes += segment.bytes
    }
    return bytes
  }

  /** An estimate, by their number, of the size of the finished messages that settings keep on disk. */
  get keptBytes(): number {
    const { channels, log, releasedSequence, retention } = this.#topic
    const total = retention.isOn ? log.countBetween(log.firstSequence, releasedSequence) : 0
    if (total === 0) return 0
    let pending = log.countBetween(this.#end, releasedSequence)
    for (const channel of channels.values()) pending = Math.max(pending, channel.pendingCount)
    return Math.round((log.diskBytes * Math.max(total - pending, 0)) / total)
  }

  /** Whether a channel holds most of a segment's messages for their keys. */
  readonly isBacklog = ({ firstSequence: from, endSequence: to }: SegmentView): boolean => {
    for (const channel of this.#topic.channels.values()) {
      if (channel.usage.firstUndelivered(from) >= Math.min(to, channel.cursor)) continue
      const held = channel.view().window.held.countIn(from, to)
      if (2 * held > this.#topic.log.countBetween(from, to)) return true
    }
    return false
  }

  /** Deletes the oldest segment of history, to free space on a full disk. */
  discardOldest(): void {
    this.#topic.retention.discardOldest(this.#end)
    this.deleteUnneeded()
  }

  /** Every message from this one on is ahead of a durable channel, unreleased, or history that a shard replicates. */
  get pendingFrom(): number {
    const { retention, traits } = this.#topic
    const hasHistory = traits.replicatesHistory && retention.isOn
    return hasHistory ? Math.min(this.#retainedSequence, this.#end) : this.#end
  }

  /** Whether a message of the range, end exclusive, is kept for replay or deduplication. */
  retains(from: number, to: number): boolean {
    const { log, retention } = this.#topic
    const start = Math.max(from, this.#retainedSequence, log.firstSequence)
    return retention.isOn && log.countBetween(start, to) > 0
  }

  /** Whether a message of the range, end exclusive, is pending in a durable channel, or kept for the first channel or a schedule. */
  hasPending(from: number, to: number): boolean {
    const { channels, log } = this.#topic
    if (this.#hasSchedules(from, to) || this.#topic.firstBacklog.keeps(from, to)) return true
    const past = this.#end
    // Comparing `to` is not enough: an unclean shutdown skips millions of sequence numbers.
    if (log.countBetween(Math.max(from, past), to) > 0) return true
    const end = Math.min(to, past)
    if (from >= end) return false
    for (const channel of channels.values()) {
      if (!channel.isEphemeral && channel.usage.needs(from, end)) return true
    }
    return false
  }
}
