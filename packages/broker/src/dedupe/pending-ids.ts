// Hot: runs for every publish with an id to a topic with `track_ids`.

import { extensionBytesAt, frameBytesAt, HEADERS_AT, MESSAGE_BODY_OFFSET } from '@tsq/protocol'

import type { DeliveryGate } from '../part/delivery-gate.ts'
import { SequenceSet } from '../window/sequence-set.ts'
import type { TopicSaver } from '../part/topic-saver.ts'
import type { Pin } from '../channel/dead/dead-letters.ts'
import { Holes, type Range } from '../log/holes.ts'
import type { SegmentView } from '../log/readable-log.ts'
import { publishedMsAt } from '../log/reading/frame-time.ts'
import type { TopicReplica } from '../log/replicator.ts'
import type { Steps } from '../base/steps.ts'
import type { Moves, SuccessorLog } from '../storage/moves.ts'
import type { PartState } from '../part/part-state.ts'
import { ValueFinder } from '../json/value-finder.ts'
import { cancelledBy, directiveIn, MOVED, REPLACE, CANCELLATION_MARKER } from './directives.ts'
import { IdTable } from './id-table.ts'
import { RunningIds } from './running-ids.ts'
import { readAwaitedRuns, readSuperseded } from './superseded-id.ts'
import { recordUnreleased } from '../part/unreleased-records.ts'

/** How much of the log one step of {@link PendingIds.restore} reads. */
const STEP_BYTES = 1024 * 1024

export const REMOVALS = ['replaced', 'cancelled'] as const
/** How a message was superseded. */
export type Removal = (typeof REMOVALS)[number]

export interface TrackedPart extends PartState {
  readonly saver: TopicSaver
  readonly moves: Moves
  readonly replica: TopicReplica | undefined
  readonly isExiting: boolean
  readonly pins: Set<Pin>
  /** While it has members, the channels deliver nothing. */
  readonly gate: DeliveryGate
}

/** The ids of a log's pending messages. Nothing is stored for it: it follows from the log and the checkpoints. */
export class PendingIds {
  readonly table: IdTable
  readonly replacedRuns = new RunningIds((sequence) => this.isRunning(sequence))
  readonly part: TrackedPart
  /** Messages that are delivered although they may not be durable. A publish must not count as their duplicate. */
  readonly doubtful = new Holes()
  /** Why some ids may be missing. Publishes with an id are then refused. */
  error: Error | undefined
  readonly #id: ValueFinder
  /** While the log is being read: the returned dead letters that have taken an id. */
  readonly #returned = new SequenceSet()
  /**
   * While the log is being read: the replacements that a paused topic has dropped, each with the
   * pending message that it had superseded. The hole may have been saved before that removal.
   */
  readonly #dropped = new Map<number, number>()
  /** While a step of the log is being read: its replacements that were stored to wait for runs. */
  readonly #waiting = new Map<number, readonly number[]>()

  constructor(part: TrackedPart, dedupeBy: string, seed: number) {
    this.part = part
    this.table = new IdTable(seed, (sequence) => this.#isPending(sequence))
    this.#id = new ValueFinder(dedupeBy, '##id')
  }

  /** The pending message with an id in canonical form, or 0. `table.set` may follow. */
  find(bytes: Uint8Array, start: number, end: number): number {
    const sequence = this.table.find(bytes, start, end)
    if (sequence > 0) this.#scanBelow(sequence + 1)
    if (sequence > 0 && this.#isPending(sequence)) return sequence
    // A running message has its id back once its replacement is cancelled.
    return this.replacedRuns.find(this.table.hash).at(-1) ?? 0
  }

  pendingAmong(sequences: readonly number[]): number[] {
    if (sequences.length > 0) this.#scanBelow(sequences.at(-1)! + 1)
    return sequences.filter((sequence) => this.#isPending(sequence))
  }

  #scanBelow(end: number): void {
    for (const { admin } of this.part.channels.values()) admin.scanBelow(end)
  }

  /** An ephemeral channel of a durable topic only watches, so it neither keeps an id nor prevents a replacement. */
  #isPending(sequence: number): boolean {
    const { log, channels, releasedSequence, isEphemeral } = this.part
    if (sequence < log.firstSequence || !log.exists(sequence)) return false
    if (sequence >= releasedSequence) return true
    for (const channel of channels.values()) {
      if ((isEphemeral || !channel.isEphemeral) && channel.admin.isPending(sequence)) return true
    }
    return false
  }

  isRunning(sequence: number): boolean {
    const { channels, isEphemeral } = this.part
    for (const channel of channels.values()) {
      if ((isEphemeral || !channel.isEphemeral) && channel.admin.isRunning(sequence)) return true
    }
    return false
  }

  /** Whether the table and the largest backlog have both reached `limit`. The table alone also counts settled messages. */
  isFull(limit: number): boolean {
    if (this.table.count < limit) return false
    const { log, channels, releasedSequence } = this.part
    let largest = 0
    for (const { pendingCount } of channels.values()) largest = Math.max(largest, pendingCount)
    return largest + log.countBetween(releasedSequence, log.endSequence) >= limit
  }

  /** Adds a message that was stored unchecked, such as a returned dead letter, unless its id is taken. */
  remember(sequence: number, source: Buffer, headers: number, body: number, end: number): void {
    if (!this.#id.find(source, headers, body, end)) return
    const { value } = this.#id
    if (this.find(value.bytes, value.start, value.end) === 0) this.table.set(sequence)
  }

  /**
   * Removes superseded messages from all channels.
   *
   * @param range includes their successors, which are in `successors`.
   */
  drop(sequences: readonly number[], successors: SuccessorLog, range: Range, how: Removal): void {
    const { log, channels, releasedSequence, saver, moves, pins } = this.part
    // Until the removal is saved, the successors in this log are its only record.
    const from = successors === log ? range[0] : Infinity
    const all = sequences
      .filter((one) => one >= log.firstSequence && log.exists(one))
      .toSorted((a, b) => a - b)
    const released = all.filter((one) => one < releasedSequence)
    for (const one of all) moves.add(one, successors, range[0], range[1])
    const pin = (): (() => void) => {
      const one = { from }
      pins.add(one)
      return () => pins.delete(one)
    }
    for (const channel of released.length > 0 ? channels.values() : []) {
      if (channel.admin.cancel(released, how)) channel.checkpoints.onceDurable(pin())
    }
    if (released.length === all.length) return
    recordUnreleased(this.part, all.slice(released.length), how)
    for (const one of all.slice(released.length)) log.holes.add(one, one + 1)
    const release = pin()
    moves.whenSynced(() => saver.saveState(release))
  }

  /** Makes each channel postpone a committed replacement while it has one of `runs` in flight. */
  deliverAfter(runs: readonly number[], successor: number): void {
    for (const channel of this.part.channels.values())
      for (const run of runs) channel.admin.deliverAfter(run, successor)
  }

  // ---- Opening --------------------------------------------------------------------------------------------------

  /**
   * Reads the log, and completes the replacements and cancellations that the checkpoints lack. Must end before any delivery.
   *
   * @param retriedMs publishes from this Unix ms on may still be retried.
   * @throws file system errors. The table is then incomplete for good.
   */
  *restore(retriedMs: number): Steps<void> {
    const { log, channels } = this.part
    let next = log.tailSequence
    for (const segment of log.segmentsBelow(Infinity)) {
      const { firstSequence, endSequence } = segment
      next = Math.max(next, endSequence)
      const isHistory =
        endSequence <= this.part.releasedSequence &&
        ![...channels.values()].some(({ usage }) => usage.needs(firstSequence, endSequence))
      // Later history may supersede a pending message.
      if (isHistory && this.table.count === 0) continue
      try {
        for (let from = firstSequence; from < endSequence;) {
          from = this.#restoreStep(segment, from, retriedMs)
          yield
        }
      } catch (error) {
        this.error = log.readFailure(firstSequence, error as Error)
        throw this.error
      }
    }
    // These are in memory only.
    for (
      next = log.holes.skip(next);
      next < log.committedSequence;
      next = log.holes.skip(next + 1)
    ) {
      const chunk = log.chunkAt(next)
      if (chunk !== undefined)
        this.#restoreFrame(next, chunk.bytes, chunk.offsetOf(next), chunk.hasHeaders(next), 0)
    }
    this.#returned.clear()
    this.#dropped.clear()
    this.#waiting.clear()
  }

  /** Returns where to continue. */
  #restoreStep(segment: SegmentView, from: number, retriedMs: number): number {
    const { log, replica } = this.part
    const superseded: number[] = []
    const cancelled = new Set<number>()
    const safeEnd = segment.isDoubtful ? 0 : (replica?.endAtStart ?? Infinity)
    const scanner = log.scanFrom(from)
    let next = from
    for (let bytes = 0; bytes < STEP_BYTES || next === from;) {
      if (scanner?.next() !== true) {
        next = segment.endSequence
        break
      }
      const { firstSequence, count, hasHeaders, dueMs } = scanner.header
      const frames = scanner.frames()
      for (let i = 0, at = 0; i < count; i++, at += frameBytesAt(frames, at)) {
        const sequence = firstSequence + i
        if (sequence < from) continue
        if (!log.exists(sequence)) {
          if (hasHeaders && dueMs >= 0) this.#restoreDropped(sequence, frames, at)
          continue
        }
        if (sequence >= safeEnd && publishedMsAt(frames, at) >= retriedMs)
          this.doubtful.add(sequence, sequence + 1)
        const named = this.#restoreFrame(sequence, frames, at, hasHeaders, dueMs)
        const earlier = this.#dropped.get(named) ?? named
        if (earlier > 0 && this.#isPending(earlier)) superseded.push(earlier)
        if (dueMs === CANCELLATION_MARKER && !MOVED.findInFrame(frames, at)) cancelled.add(earlier)
        if (earlier > 0 && this.#waiting.get(sequence)?.includes(earlier) !== true)
          this.#endLeases(earlier, sequence)
      }
      next = Math.max(next, firstSequence + count)
      bytes += frames.length
    }
    // Only now, since it reads the log too.
    this.#scanBelow(next)
    for (const [successor, runs] of this.#waiting) {
      this.deliverAfter(runs, successor)
      superseded.push(...runs)
    }
    this.#waiting.clear()
    const left = [...new Set(superseded)].filter((sequence) => this.#isPending(sequence))
    for (const how of REMOVALS) {
      const some = left.filter((sequence) => cancelled.has(sequence) === (how === 'cancelled'))
      if (some.length > 0) this.drop(some, log, [from, next], how)
    }
    return next
  }

  /** What it had superseded is removed only if a later message supersedes it in turn. */
  #restoreDropped(sequence: number, frames: Buffer, at: number): void {
    const begin = at + MESSAGE_BODY_OFFSET
    const [headers, body] = [begin + HEADERS_AT, begin + extensionBytesAt(frames, begin)]
    if (directiveIn(frames, headers, body) !== REPLACE) return
    const named = readSuperseded(frames, headers, body, this.part.idPrefixes, sequence) ?? 0
    const earlier = this.#dropped.get(named) ?? named
    this.#dropped.delete(named)
    if (earlier > 0 && this.#isPending(earlier)) this.#dropped.set(sequence, earlier)
  }

  #endLeases(earlier: number, successor: number): void {
    for (const channel of this.part.channels.values()) {
      if (channel.leasedCount > 0) channel.leases.superseded(earlier, successor)
    }
  }

  /** Returns the message that it supersedes, or 0. */
  #restoreFrame(
    sequence: number,
    frames: Buffer,
    at: number,
    hasHeaders: boolean,
    dueMs: number,
  ): number {
    const begin = at + MESSAGE_BODY_OFFSET
    const headers = hasHeaders ? begin + HEADERS_AT : begin
    const body = hasHeaders ? begin + extensionBytesAt(frames, begin) : begin
    const isCancellation = dueMs === CANCELLATION_MARKER
    const cancelled = isCancellation ? cancelledBy(frames, headers, body) : 0
    if (cancelled > 0 || !this.#id.find(frames, headers, body, at + frameBytesAt(frames, at)))
      return cancelled
    const { value } = this.#id
    const holder = this.table.find(value.bytes, value.start, value.end)
    // A returned dead letter keeps its headers, but supersedes nothing.
    const isReturned = dueMs < 0 && !isCancellation
    if (!isCancellation && !(isReturned && this.#isPending(holder)) && this.#isPending(sequence)) {
      this.table.set(sequence)
      if (isReturned) this.#returned.add(sequence)
    }
    if (isReturned || (!isCancellation && directiveIn(frames, headers, body) !== REPLACE)) return 0
    const runs = readAwaitedRuns(frames, headers, body, this.part.idPrefixes, sequence)
    if (runs.length > 0) {
      this.replacedRuns.set(this.table.hash, runs)
      this.#waiting.set(sequence, runs)
    }
    const superseded = readSuperseded(frames, headers, body, this.part.idPrefixes, sequence)
    // Release 0.4.0 did not record it. The latest message with the id is then taken for it, unless
    // that is a returned dead letter, whose id another message may have held.
    return superseded ?? (this.#returned.has(holder) ? 0 : holder)
  }
}
