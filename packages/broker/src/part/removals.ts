// A checkpoint says that a message is settled, but not why. The log does not tell either: not every
// cancellation has a record there, and a record may be deleted long before its message. So
// `topic.json` lists the removals that still matter. See docs/dev/jobs.md#the-lists-of-removals.

import type { ChannelName } from '@tsq/protocol'

import type { ChannelLog } from '../channel/channel-log.ts'
import { Holes, type Range } from '../log/holes.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { Moves } from '../storage/moves.ts'
import {
  decodeRanges,
  encodeRanges,
  type StoredRemovals,
  type UnsavedCancellation,
} from '../storage/stored-removals.ts'
import type { Clock } from '../time/clock.ts'

/**
 * A removal that has a record in the log is saved to `topic.json` within this time, so that many
 * removals share one write.
 */
export const SAVE_WITHIN_MS = 5_000
/**
 * How many ranges each list keeps; older ranges are dropped. A range takes about five bytes in
 * `topic.json`.
 */
export const MAX_RANGES = 100_000
/** How many messages are removed from a channel in one call. */
const PIECE = 4_096

interface RemovalsPart {
  readonly log: TopicLog
  readonly moves: Moves
  readonly channels: ReadonlyMap<ChannelName, ChannelLog>
  readonly releasedSequence: number
  readonly isExiting: boolean
  readonly saver: { saveState(): void }
  readonly intake: { readonly oldestRecentSequence: number }
}

/** Remembers which of a log's messages were cancelled or replaced, and which have freed their id. */
export class Removals {
  /** What a replay leaves out: cancelled and replaced messages, and the records of cancellations. */
  readonly omitted = new Holes()
  /** The messages that have given up their id in the deduplication window. */
  readonly freed = new Holes()
  /**
   * Whether `topic.json` must be written before the next checkpoint, because the file lacks a
   * removal that the log does not record either.
   */
  isUrgent = false
  readonly #part: RemovalsPart
  readonly #clock: Clock
  readonly #unsaved = new Set<UnsavedCancellation>()
  /** Cancels the timer of the next save. Set while `topic.json` is out of date. */
  #cancelTimer: (() => void) | undefined

  constructor(part: RemovalsPart, clock: Clock) {
    this.#part = part
    this.#clock = clock
  }

  isOmitted(sequence: number): boolean {
    return this.omitted.skip(sequence) !== sequence
  }

  /** Leaves a message out of all later replays. */
  omit(sequence: number): void {
    if (this.isOmitted(sequence) || sequence < this.omitted.startOfLast(MAX_RANGES)) return
    this.omitted.add(sequence, sequence + 1)
    // Trim here as well as at a save, because opening a log may find any number of removals before
    // the next save.
    if (this.omitted.rangeCount > 2 * MAX_RANGES) this.#trim()
    this.#saveLater()
  }

  /**
   * Lets the ids of these messages be published again.
   *
   * @param ranges ascending.
   */
  free(ranges: readonly Range[]): void {
    if (ranges.length === 0) return
    const { log, intake } = this.#part
    this.freed.addSorted(ranges)
    // Keep every range within the deduplication window, even beyond `MAX_RANGES`. A restart would
    // otherwise treat those ids as taken.
    const oldest = Math.max(log.firstSequence, this.freed.startOfLast(MAX_RANGES))
    this.freed.dropBelow(Math.min(oldest, intake.oldestRecentSequence))
    this.isUrgent = true
    this.#saveLater()
  }

  /**
   * Notes a cancellation that the checkpoints of these channels lack. `topic.json` is written
   * before any of those checkpoints, so that a crash leaves the message either in all of the
   * channels or in none.
   */
  cancelledIn(channels: readonly ChannelLog[], sequence: number): void {
    this.omit(sequence)
    if (channels.length === 0) return
    const cancellation = { sequence, channels: channels.map(({ name }) => name) }
    this.#unsaved.add(cancellation)
    this.isUrgent = true
    let left = channels.length
    for (const { checkpoints } of channels) {
      checkpoints.onceDurable(() => {
        left -= 1
        if (left === 0) this.#unsaved.delete(cancellation)
      })
    }
  }

  // ---- Replays --------------------------------------------------------------------------------------------------

  /** How many existing messages of the range, end exclusive, a replay leaves out. */
  countOmitted(from: number, to: number): number {
    // Return early, because `max_depth` calls this in every turn, and the range usually has no
    // omitted message.
    if (this.omitted.nextFrom(from) >= to) return 0
    let count = 0
    for (const range of this.omitted.inside(from, to))
      count += this.#part.log.countBetween(...range)
    return count
  }

  /**
   * How many of a channel's pending messages below `end` a replay leaves out. Such messages are
   * still pending because they were running when they were cancelled or replaced.
   */
  countPendingIn(channel: ChannelLog, end = Infinity): number {
    let count = 0
    for (const sequences of this.#pendingIn(channel, end)) count += sequences.length
    return count
  }

  /** Must be called before a channel forgets its messages in flight, and with them its stops. */
  omitStopped(channel: ChannelLog): void {
    for (const sequence of channel.stopped) {
      this.omit(sequence)
      this.isUrgent = true
    }
  }

  /** Removes the omitted messages from a channel that has just been moved, and those that another channel is stopping. */
  omitFrom(channel: ChannelLog): void {
    for (const sequences of this.#pendingIn(channel, Infinity)) channel.admin.omit(sequences)
    for (const { stopped } of this.#part.channels.values()) {
      for (const sequence of stopped) {
        channel.admin.scanBelow(sequence + 1)
        channel.admin.omit([sequence])
      }
    }
  }

  *#pendingIn(channel: ChannelLog, end: number): Iterable<number[]> {
    const { log, releasedSequence } = this.#part
    const { window } = channel.view()
    let piece: number[] = []
    for (const range of this.omitted.inside(log.firstSequence, Math.min(end, releasedSequence))) {
      const [from, to] = range
      if (to <= window.cursor && !window.hasUnsettledIn(from, to)) continue
      // Scan only up to `absorbedSequence`. No later deferred message can have been finished yet,
      // and a whole scan would block other clients.
      channel.admin.scanBelow(Math.min(to, channel.absorbedSequence))
      for (let at = log.holes.skip(from); at < to; at = log.holes.skip(at + 1)) {
        if (channel.admin.isPending(at)) piece.push(at)
        if (piece.length < PIECE) continue
        yield piece
        piece = []
      }
    }
    if (piece.length > 0) yield piece
  }

  // ---- Saving and restoring -------------------------------------------------------------------------------------

  /**
   * Restores the lists from `topic.json`, and sets {@link isUrgent} if they had to be corrected.
   * Must be called before the log skips any sequence numbers.
   */
  restore({ omitted, freed }: StoredRemovals): void {
    // Cut the ranges off at the log's end. A crash or a backup may have cut the log short, and new
    // messages may then get the same numbers.
    const end = this.#part.log.endSequence
    const withinLog = (ranges: readonly Range[]): Range[] => {
      this.isUrgent ||= ranges.some(([, to]) => to > end)
      return ranges.map(([from, to]) => [from, Math.min(to, end)])
    }
    this.omitted.addSorted(withinLog(decodeRanges(omitted)))
    this.freed.addSorted(withinLog(decodeRanges(freed)))
  }

  /** Repeats the cancellations that the restored checkpoints lack. */
  complete({ unsaved }: StoredRemovals): void {
    for (const { sequence, channels } of unsaved) {
      const named = channels.flatMap((name) => this.#part.channels.get(name as ChannelName) ?? [])
      if (this.isOmitted(sequence)) this.#repeat(sequence, named)
    }
  }

  /**
   * Completes a cancellation whose record is in the log, unless `topic.json` already lists the
   * cancellation.
   */
  completeRecorded(sequence: number, record: number): void {
    const { log, channels, releasedSequence, saver } = this.#part
    this.omit(record)
    if (this.isOmitted(sequence) || !log.exists(sequence)) return
    this.free([[sequence, sequence + 1]])
    if (sequence < releasedSequence) return this.#repeat(sequence, [...channels.values()])
    log.holes.add(sequence, sequence + 1)
    saver.saveState()
  }

  #repeat(sequence: number, channels: readonly ChannelLog[]): void {
    const { log, releasedSequence } = this.#part
    if (sequence < log.firstSequence || sequence >= releasedSequence || !log.exists(sequence))
      return
    // The message was waiting when it was cancelled, so any lease on it in the checkpoint had
    // already ended.
    for (const channel of channels)
      if (channel.leasedCount > 0) channel.leases.superseded(sequence, Infinity)
    const changed = channels.filter(({ admin }) => admin.cancel([sequence]))
    this.cancelledIn(changed, sequence)
  }

  /** What `topic.json` stores; undefined if there is nothing. */
  state(): StoredRemovals | undefined {
    if (this.omitted.isEmpty && this.freed.isEmpty) return undefined
    const deleted = this.#deleted()
    this.#trim(deleted)
    const unsaved = [...this.#unsaved]
    // A message must not be stored as replaced before its replacement is durable.
    const unsynced = new Holes()
    unsynced.addSorted(this.#part.moves.kept().toSorted(([a], [b]) => a - b))
    const omitted = this.omitted.without(unsynced)
    for (const { sequence } of unsaved) omitted.add(sequence, sequence + 1)
    // Keep a range whole until all its messages are deleted. Subtracting the gaps of compaction
    // could split one range into a million.
    const freed = this.freed.ranges().filter(([from, to]) => deleted.skip(from) < to)
    if (omitted.isEmpty && freed.length === 0) return undefined
    return {
      omitted: encodeRanges(omitted.inside(0, Infinity)),
      freed: encodeRanges(freed),
      unsaved,
    }
  }

  /** Called when {@link state} has been written. */
  saved(): void {
    this.isUrgent = false
    if (this.#cancelTimer === undefined) return
    this.stop()
    const kept = this.#part.moves.kept()
    if (kept.some(([from, to]) => this.omitted.nextFrom(from) < to)) this.#saveLater()
  }

  /** Called when the log is closed or deleted. */
  stop(): void {
    this.#cancelTimer?.()
    this.#cancelTimer = undefined
  }

  /**
   * Schedules a write of `topic.json`. The saver retries a failed write itself, so the timer counts
   * as set until {@link saved} is called.
   */
  #saveLater(): void {
    if (this.#part.isExiting) return
    this.#cancelTimer ??= this.#clock.after(SAVE_WITHIN_MS, () => {
      // Trim here for an ephemeral topic, which never calls `state()`, where the lists are usually
      // trimmed.
      if (this.#part.log.isEphemeral) this.#trim()
      this.#part.saver.saveState()
    })
  }

  #trim(deleted = this.#deleted()): void {
    const { omitted } = this
    omitted.subtract(deleted)
    omitted.dropBelow(omitted.startOfLast(MAX_RANGES))
  }

  /** The messages that deletion and compaction have taken out of the log's files. */
  #deleted(): Holes {
    const { log } = this.#part
    const deleted = new Holes()
    let end = log.firstSequence
    deleted.add(0, end)
    for (const { firstSequence, endSequence, gaps } of log.segments?.list ?? []) {
      deleted.add(end, firstSequence)
      deleted.addSorted(gaps)
      end = endSequence
    }
    return deleted
  }
}
