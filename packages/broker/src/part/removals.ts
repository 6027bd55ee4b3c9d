// A checkpoint says that a message is settled, but not why. The log does not tell either: not every
// cancellation has a record there, and a record may be deleted long before its message. So
// `topic.json` lists the removals that still matter. See ADR 84.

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

/** A removal that has a record in the log is saved within this time, together with any others. */
export const SAVE_WITHIN_MS = 5_000
/** Each list keeps its latest ranges, which take about five bytes each in `topic.json`. */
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
  /** Whether `topic.json` must be written before the next checkpoint, as it lacks a removal that the log does not record. */
  isUrgent = false
  readonly #part: RemovalsPart
  readonly #clock: Clock
  readonly #unsaved = new Set<UnsavedCancellation>()
  /** Set while `topic.json` lacks something. */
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
    // Opening a log may find any number of them before the next save.
    if (this.omitted.rangeCount > 2 * MAX_RANGES) this.#trim()
    this.#saveLater()
  }

  /** Lets the ids of these messages be published again. @param ranges ascending. */
  free(ranges: readonly Range[]): void {
    if (ranges.length === 0) return
    const { log, intake } = this.#part
    this.freed.addSorted(ranges)
    // The limit does not apply within the deduplication window.
    const oldest = Math.max(log.firstSequence, this.freed.startOfLast(MAX_RANGES))
    this.freed.dropBelow(Math.min(oldest, intake.oldestRecentSequence))
    this.isUrgent = true
    this.#saveLater()
  }

  /**
   * Notes a cancellation that the checkpoints of these channels lack. `topic.json` is written before
   * any of them, so that a crash leaves the message in all of the channels or in none.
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
    // `max_depth` asks in every turn, and usually about no message.
    if (this.omitted.nextFrom(from) >= to) return 0
    let count = 0
    for (const range of this.omitted.inside(from, to))
      count += this.#part.log.countBetween(...range)
    return count
  }

  /** How many of a channel's pending messages below `end` a replay leaves out. They were running when they were cancelled or replaced. */
  countPendingIn(channel: ChannelLog, end = Infinity): number {
    let count = 0
    for (const sequences of this.#pendingIn(channel, end)) count += sequences.length
    return count
  }

  /** Removes the omitted messages from a channel that has just been moved. */
  omitFrom(channel: ChannelLog): void {
    for (const sequences of this.#pendingIn(channel, Infinity)) channel.admin.omit(sequences)
  }

  *#pendingIn(channel: ChannelLog, end: number): Iterable<number[]> {
    const { log, releasedSequence } = this.#part
    const { window } = channel.view()
    let piece: number[] = []
    for (const range of this.omitted.inside(log.firstSequence, Math.min(end, releasedSequence))) {
      const [from, to] = range
      if (to <= window.cursor && !window.hasUnsettledIn(from, to)) continue
      // No later message can have been finished yet, so other clients need not wait for the whole scan.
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

  /** Must be called before the log skips any sequence numbers. Sets {@link isUrgent} if it corrects the lists. */
  restore({ omitted, freed }: StoredRemovals): void {
    // A crash or a backup may have cut the log short, and new messages may then get the same numbers.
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

  /** Completes a cancellation whose record is in the log, unless `topic.json` knows of it. */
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
    // The message was waiting, so a lease in the checkpoint had ended.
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
    // A range stays whole until all of it is deleted, since it may span a million gaps of compaction.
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

  /** The log is closed or deleted. */
  stop(): void {
    this.#cancelTimer?.()
    this.#cancelTimer = undefined
  }

  /** A failed write is retried by the saver, so the timer counts as set until {@link saved}. */
  #saveLater(): void {
    if (this.#part.isExiting) return
    this.#cancelTimer ??= this.#clock.after(SAVE_WITHIN_MS, () => {
      // An ephemeral topic never asks for the state.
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
