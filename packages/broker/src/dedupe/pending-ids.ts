// Hot: runs for every publish with an id to a topic with `track_ids`.

import {
  type ChannelName,
  extensionBytesAt,
  frameBytesAt,
  HEADERS_AT,
  MESSAGE_BODY_OFFSET,
} from '@tsq/protocol'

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
import {
  cancelledBy,
  directiveIn,
  MOVED,
  recordKindOf,
  REPLACE,
  CANCELLATION_MARKER,
} from './directives.ts'
import { IdTable } from './id-table.ts'
import { PendingPairs } from './pending-pairs.ts'
import { RunningIds } from './running-ids.ts'
import { SharedIds } from './shared-ids.ts'
import { SAVE_WITHIN_MS } from '../part/removals.ts'
import type { FoundFrame } from '../log/reading/log-reader.ts'
import { readAwaitedRuns, readSuperseded } from './superseded-id.ts'
import { recordUnreleased } from '../part/unreleased-records.ts'
import type { JsonValue } from '../json/json-value.ts'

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
  readonly reusedIds: { usedElsewhere(id: JsonValue): void } | undefined
  /** While it has members, the channels deliver nothing. */
  readonly gate: DeliveryGate
}

/** The ids of a log's pending messages. Nothing is stored for it: it follows from the log and the checkpoints. */
export class PendingIds {
  readonly table: IdTable
  /** Set in a partition whose ids count within a key. */
  readonly pairs: PendingPairs | undefined
  readonly replacedRuns = new RunningIds((sequence) => this.isRunning(sequence))
  readonly part: TrackedPart
  /** Messages that are delivered although they may not be durable. A publish must not count as their duplicate. */
  readonly doubtful = new Holes()
  /** Why some ids may be missing. Publishes with an id are then refused. */
  error: Error | undefined
  readonly #dedupeBy: string
  readonly #id: ValueFinder
  readonly #shared = new SharedIds((sequence) => this.#isPending(sequence))
  /** The returned dead letters that have an id. */
  readonly #returned = new SequenceSet()
  /**
   * While the log is being read: the replacements that a paused topic has dropped, each with the
   * pending message that it had superseded. The hole may have been saved before that removal.
   */
  readonly #dropped = new Map<number, number>()
  /** While a step of the log is being read: its replacements that were stored to wait for runs. */
  readonly #waiting = new Map<number, { runs: readonly number[]; dueMs: number }>()

  constructor(part: TrackedPart, dedupeBy: string, seed: number, dedupeWithin?: string) {
    this.part = part
    this.#dedupeBy = dedupeBy
    this.table = new IdTable(seed, (sequence) => this.#isPending(sequence))
    this.#id = new ValueFinder(dedupeBy, '##id')
    if (dedupeWithin === undefined) return
    this.pairs = new PendingPairs(
      this.table,
      dedupeWithin,
      seed,
      (sequence) => this.#isPending(sequence),
      (sequence) => this.#rankOf(sequence),
    )
  }

  /** The pending message with an id in canonical form, or 0. `table.set` may follow. */
  find(bytes: Uint8Array, start: number, end: number): number {
    const sequence = this.table.find(bytes, start, end)
    if (sequence > 0) this.#scanBelow(sequence + 1)
    const holder = this.#holderAfter(sequence)
    if (holder > 0) return holder
    // A running message has its id back once its replacement is cancelled.
    return this.replacedRuns.find(this.table.hash).at(-1) ?? 0
  }

  /** Like {@link find}, with a message for each key that has the id. Those that are running come last. */
  findAll(bytes: Uint8Array, start: number, end: number): number[] {
    const { pairs } = this
    const holder = this.find(bytes, start, end)
    if (holder === 0) return []
    if (pairs === undefined) return [holder]
    const others = this.#shared
      .findAll(this.table.hash)
      .filter((one) => one !== holder && pairs.holds(one))
    return [holder, ...others].toSorted(
      (a, b) => Number(this.isRunning(a)) - Number(this.isRunning(b)),
    )
  }

  /** The pending message with the id of the last lookup, or 0. @param latest the result of that lookup. */
  #holderAfter(latest: number): number {
    return latest > 0 && this.#isPending(latest) ? latest : this.#shared.find(this.table.hash)
  }

  /** Gives a pending message the id of the last lookup, or lets it wait for it. @param latest the result of that lookup. */
  offer(sequence: number, isReturned: boolean, latest: number): void {
    const { table } = this
    if (isReturned) this.#returned.add(sequence)
    const holder = this.#holderAfter(latest)
    if (holder === 0 || holder === sequence) return table.set(sequence)
    this.#shared.add(table.hash, this.#rankOf(holder))
    this.#shared.add(table.hash, this.#rankOf(sequence))
    table.set(this.#rankOf(sequence) > this.#rankOf(holder) ? sequence : holder)
  }

  #rankOf(sequence: number): number {
    return this.#returned.has(sequence) ? -sequence : sequence
  }

  /** Takes the id of the last lookup from a message that is superseded. @param latest the table's entry for the id. */
  withdraw(sequence: number, latest = sequence): void {
    this.#shared.delete(this.table.hash, this.#rankOf(sequence))
    if (latest === sequence) this.table.set(0)
  }

  /** Called periodically, so that the memory of an idle topic shrinks too. */
  sweep(): void {
    const { log, channels } = this.part
    const returned = this.#returned
    this.table.sweep()
    while (returned.next() < log.firstSequence) returned.delete(returned.next())
    let backlog = log.countBetween(this.part.releasedSequence, log.endSequence)
    for (const { pendingCount } of channels.values()) backlog += pendingCount
    if (this.#shared.count > 2 * backlog) this.#shared.sweep()
    this.pairs?.sweep(backlog)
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

  /** Whether a pending message will run in no channel again. `find` calls it dead, so its id must be free. */
  isDying(sequence: number): boolean {
    const { channels, isEphemeral } = this.part
    let isDying = false
    for (const channel of channels.values()) {
      if (channel.isEphemeral && !isEphemeral) continue
      if (channel.admin.isDying(sequence)) isDying = true
      else if (channel.admin.isPending(sequence)) return false
    }
    return isDying
  }

  /** Whether another message with this one's id may still run in a channel. Its headers end where its body begins. */
  isTakenIn(name: ChannelName, source: Buffer, headers: number, body: number): boolean {
    const admin = this.part.channels.get(name)?.admin
    if (admin === undefined || !this.#id.find(source, headers, body, source.length)) return false
    const { pairs, table, part } = this
    const { value } = this.#id
    const holder = this.find(value.bytes, value.start, value.end)
    const others =
      pairs === undefined
        ? [holder, ...this.#shared.findAll(table.hash)]
        : [pairs.find(value, pairs.keyOf(source, headers, body, source.length), holder)]
    return others.some(
      (one) =>
        one > 0 && (one >= part.releasedSequence || (admin.isPending(one) && !admin.isDying(one))),
    )
  }

  /** Whether a channel has a released message pending, but not in flight. */
  isWaiting(sequence: number): boolean {
    for (const { admin } of this.part.channels.values()) {
      if (admin.isPending(sequence) && !admin.isRunning(sequence)) return true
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

  /** Adds a message that was stored unchecked, such as a returned dead letter. It takes its id from no other. */
  remember(sequence: number, source: Buffer, headers: number, body: number, end: number): void {
    if (!this.#id.find(source, headers, body, end)) return
    const { value } = this.#id
    const latest = this.table.find(value.bytes, value.start, value.end)
    this.pairs?.find(value, this.pairs.keyOf(source, headers, body, end), this.#holderAfter(latest))
    this.offer(sequence, true, latest)
    this.pairs?.add(sequence)
  }

  /**
   * Removes superseded messages from all channels.
   *
   * @param range includes their successors, which are in `successors`.
   */
  drop(sequences: readonly number[], successors: SuccessorLog, range: Range, how: Removal): void {
    const { log, channels, releasedSequence, saver, moves, pins, removals } = this.part
    // Until the removal is saved, the successors in this log are its only record.
    const from = successors === log ? range[0] : Infinity
    const all = sequences
      .filter((one) => one >= log.firstSequence && log.exists(one))
      .toSorted((a, b) => a - b)
    const released = all.filter((one) => one < releasedSequence)
    for (const one of all) moves.add(one, successors, range[0], range[1])
    for (const one of released) removals.omit(one)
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
  deliverAfter(runs: readonly number[], successor: number, storedDueMs?: number): void {
    for (const channel of this.part.channels.values())
      for (const run of runs) channel.admin.deliverAfter(run, successor, storedDueMs)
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
    const segments = [...log.segmentsBelow(Infinity)]
    // `topic.json` may lack the removals of the last seconds before a crash.
    const unsavedMs = (segments.at(-1)?.newestMs() ?? 0) - 2 * SAVE_WITHIN_MS
    for (const segment of segments) {
      const { firstSequence, endSequence } = segment
      next = Math.max(next, endSequence)
      const isHistory =
        endSequence <= this.part.releasedSequence &&
        ![...channels.values()].some(({ usage }) => usage.needs(firstSequence, endSequence))
      // Later history may supersede a pending message.
      if (isHistory && this.table.count === 0 && segment.newestMs() < unsavedMs) continue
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
      if (chunk === undefined) continue
      const dueMs = chunk.nextDeferred(next) === next ? chunk.dueMsOf(next) : 0
      this.#restoreFrame(next, chunk.bytes, chunk.offsetOf(next), chunk.hasHeaders(next), dueMs)
    }
    this.#dropped.clear()
    this.#waiting.clear()
  }

  /**
   * Takes the place of {@link restore} in the exact copy of an open log, where reading would take
   * seconds for each million ids. Returns false if the original's ids are of another kind.
   */
  copyFrom(original: PendingIds): boolean {
    if (this.pairs !== undefined || original.#dedupeBy !== this.#dedupeBy) return false
    this.table.copyFrom(original.table)
    this.#shared.copyFrom(original.#shared)
    for (const [from, to] of original.#returned.ranges()) this.#returned.addRange(from, to)
    return true
  }

  /** Whether {@link copyFrom} would miss nothing. Only the log says which replacements wait for a run. */
  get canBeCopied(): boolean {
    if (this.error !== undefined || this.part.gate.hasPendingReplacements) return false
    return [...this.part.channels.values()].every((one) => !one.admin.hasReplacedRuns)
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
        if (earlier > 0 && this.#waiting.get(sequence)?.runs.includes(earlier) !== true)
          this.#endLeases(earlier, sequence)
      }
      next = Math.max(next, firstSequence + count)
      bytes += frames.length
    }
    // Only now, since it reads the log too.
    this.#scanBelow(next)
    for (const [successor, { runs, dueMs }] of this.#waiting) {
      this.deliverAfter(runs, successor, dueMs)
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

  /** Adds a message of a replay. Returns the released message that it supersedes, if that is still pending, or 0. */
  readReplayed(sequence: number, { bytes, start, hasHeaders, dueMs }: FoundFrame): number {
    const earlier = this.#restoreFrame(sequence, bytes, start, hasHeaders, dueMs, true)
    return earlier < this.part.releasedSequence && this.#isPending(earlier) ? earlier : 0
  }

  /** Returns the message that it removes, or 0. */
  #restoreFrame(
    sequence: number,
    frames: Buffer,
    at: number,
    hasHeaders: boolean,
    dueMs: number,
    isReplay = false,
  ): number {
    const begin = at + MESSAGE_BODY_OFFSET
    const headers = hasHeaders ? begin + HEADERS_AT : begin
    const body = hasHeaders ? begin + extensionBytesAt(frames, begin) : begin
    const isCancellation = dueMs === CANCELLATION_MARKER
    const cancelled = isCancellation ? cancelledBy(frames, headers, body) : 0
    const end = at + frameBytesAt(frames, at)
    if (isCancellation) this.#omit(sequence)
    if (cancelled > 0) {
      const kind = recordKindOf(frames, body, end)
      if (kind !== undefined) return kind === 'cancelled' ? this.#omit(cancelled) : 0
      // An older record may stand for an emptied message, which a replay must not lose.
      return isReplay || this.#isReplayed(cancelled) ? 0 : cancelled
    }
    if (!this.#id.find(frames, headers, body, end)) return 0
    const { value } = this.#id
    const holder = this.table.find(value.bytes, value.start, value.end)
    this.pairs?.find(value, this.pairs.keyOf(frames, headers, body, end), this.#holderAfter(holder))
    // A returned dead letter keeps its headers, but supersedes nothing.
    const isReturned = dueMs < 0 && !isCancellation
    const supersedes =
      isCancellation || (!isReturned && directiveIn(frames, headers, body) === REPLACE)
    const superseded = supersedes
      ? readSuperseded(frames, headers, body, this.part.idPrefixes, sequence)
      : 0
    if (superseded !== undefined && superseded > 0) this.withdraw(superseded, holder)
    if (!isCancellation && this.#isPending(sequence)) {
      this.offer(sequence, isReturned, holder === superseded ? 0 : holder)
      this.pairs?.add(sequence)
    }
    if (!supersedes) return 0
    if (superseded !== undefined) this.#omit(superseded)
    if (isReplay) return superseded ?? 0
    const runs = readAwaitedRuns(frames, headers, body, this.part.idPrefixes, sequence)
    if (runs.length > 0) {
      this.replacedRuns.set(this.table.hash, runs)
      this.#waiting.set(sequence, { runs, dueMs })
    }
    if (superseded === undefined && this.#isReplayed(holder)) return 0
    // Release 0.4.0 did not record it. The latest message with the id is then taken for it, unless
    // that is a returned dead letter, whose id another message may have held.
    return superseded ?? (this.#returned.has(holder) ? 0 : holder)
  }

  /** Leaves a message out of later replays if it still exists. Returns `sequence`. */
  #omit(sequence: number): number {
    const { log, removals } = this.part
    if (sequence >= log.firstSequence && log.exists(sequence)) removals.omit(sequence)
    return sequence
  }

  #isReplayed(sequence: number): boolean {
    return [...this.part.channels.values()].some(({ admin }) => admin.history.has(sequence))
  }
}
