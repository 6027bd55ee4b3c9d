// Hot: runs for every publish with an id to a topic with `track_ids`.

import {
  type ChannelName,
  extensionBytesAt,
  frameBytesAt,
  HEADERS_AT,
  HEADERS_LENGTH_BYTES,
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
import { type Promotion, readChange } from './change-records.ts'
import {
  cancelledBy,
  directiveIn,
  MOVED,
  NO_CHANNELS,
  recordKindOf,
  REPLACE,
  sparedBy,
  CANCELLATION_MARKER,
} from './directives.ts'
import { keepsIds } from './id-keepers.ts'
import { IdTable } from './id-table.ts'
import { PendingPairs } from './pending-pairs.ts'
import { RunningIds } from './running-ids.ts'
import { SharedIds } from './shared-ids.ts'
import { firstOfFamily, retriedChildrenBefore, stoppedChildrenBefore } from './stopped-children.ts'
import { StoredFamilies } from './stored-families.ts'
import type { Fanout } from '../part/fanout.ts'
import type { RecordedChanges } from '../part/recorded-changes.ts'
import { SAVE_WITHIN_MS } from '../part/removals.ts'
import type { FoundFrame } from '../log/reading/found-frame.ts'
import { readAwaitedRuns, readSuperseded } from './superseded-id.ts'
import { recordUnreleased } from '../part/unreleased-records.ts'
import type { JsonValue } from '../json/json-value.ts'

/** How much of the log one step of {@link PendingIds.restore} reads. */
const STEP_BYTES = 1024 * 1024

export const REMOVALS = ['replaced', 'cancelled'] as const
/** How a message was superseded. */
export type Removal = (typeof REMOVALS)[number]

/** The record of a removal that came too late for some channels. */
interface SparingRecord {
  readonly sequence: number
  readonly earlier: number
  readonly how: Removal
  readonly spared: readonly ChannelName[]
}

interface PromotionRecord {
  readonly record: number
  readonly sequence: number
  readonly delays: readonly Promotion[]
  readonly promotedMs: number
}

export interface TrackedPart extends PartState {
  readonly fanout: Fanout
  readonly saver: TopicSaver
  readonly moves: Moves
  readonly replica: TopicReplica | undefined
  readonly isExiting: boolean
  readonly isWithholding: boolean
  readonly pins: Set<Pin>
  readonly recorded: Pick<RecordedChanges, 'keepUntilSaved' | 'onceSynced'>
  readonly reusedIds: { usedElsewhere(id: JsonValue): void } | undefined
  /** Stops the channels' deliveries while a replacement from another log is pending. */
  readonly gate: DeliveryGate
}

/**
 * The ids of a log's pending messages. The table is never stored, because it can be rebuilt from
 * the log and the checkpoints.
 */
export class PendingIds {
  readonly table: IdTable
  /** Set in a partition whose ids count within a key. */
  readonly pairs: PendingPairs | undefined
  readonly replacedRuns = new RunningIds((sequence) => this.isRunning(sequence))
  readonly part: TrackedPart
  readonly families: StoredFamilies
  /**
   * Messages that are delivered although they may not be durable. A publish must not be discarded
   * as a duplicate of such a message.
   */
  readonly doubtful = new Holes()
  /**
   * Set if the log could not be read, so that some ids may be missing. Publishes with an id are
   * then refused.
   */
  error: Error | undefined
  readonly #dedupeBy: string
  readonly #id: ValueFinder
  readonly #shared = new SharedIds((sequence) => this.#isPending(sequence))
  /** The returned dead letters that have an id. */
  readonly #returned = new SequenceSet()
  /**
   * Used while the log is being read. Maps each replacement that a paused topic has dropped to the
   * pending message that it had superseded. The replacement's hole may have been saved before the
   * earlier message's removal was.
   */
  readonly #dropped = new Map<number, number>()
  /**
   * Used while a step of the log is being read: the replacements in that step that must wait for
   * running messages.
   */
  readonly #waiting = new Map<number, { runs: readonly number[]; dueMs: number }>()
  /** Used while a step of the log is being read: the records in that step that spare channels. */
  #sparing: SparingRecord[] = []
  /** Used while a step of the log is being read: the promotions in that step. */
  #promotions: PromotionRecord[] = []
  /** Used while the log is being read: whether a deferred message without an id is pending. */
  #hasDeferredWithoutId = false

  constructor(part: TrackedPart, dedupeBy: string, seed: number, dedupeWithin?: string) {
    this.part = part
    this.families = new StoredFamilies(part, (sequence) => this.#isDeliverable(sequence))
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

  /**
   * The pending message with an id in canonical form, or 0. The table remembers the id as its last
   * lookup, so `table.set` may follow.
   */
  find(bytes: Uint8Array, start: number, end: number): number {
    const sequence = this.table.find(bytes, start, end)
    if (sequence > 0) this.#scanBelow(sequence + 1)
    const holder = this.#holderAfter(sequence)
    if (holder > 0) return holder
    // A running message gets its id back if its replacement is cancelled.
    return this.replacedRuns.find(this.table.hash).at(-1) ?? 0
  }

  /**
   * Like {@link find}, but returns a message for each key that has the id. Running messages come
   * last.
   */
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

  /** The running messages that had an id before its present holder. */
  findOtherRuns(id: Buffer): number[] {
    const holder = this.find(id, 0, id.length)
    const { hash } = this.table
    // A replacement that only its key holds back leaves the run its retries, and so shares its id.
    const others = [...this.replacedRuns.find(hash), ...this.#shared.findAll(hash)]
    return others.filter((one) => one !== holder && this.isRunning(one))
  }

  /**
   * The pending message with the id of the last lookup, or 0.
   *
   * @param latest the result of that lookup.
   */
  #holderAfter(latest: number): number {
    return latest > 0 && this.#isPending(latest) ? latest : this.#shared.find(this.table.hash)
  }

  /**
   * Registers a pending message under the id of the last lookup. If another pending message has the
   * id too, the one with the higher rank holds the id, and the other gets it later.
   *
   * @param latest the result of that lookup.
   */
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

  /**
   * Takes the id of the last lookup away from a message that is superseded.
   *
   * @param latest the table's entry for the id.
   */
  withdraw(sequence: number, latest = sequence): void {
    this.#shared.delete(this.table.hash, this.#rankOf(sequence))
    if (latest === sequence) this.table.set(0)
  }

  /** Called periodically, so that the memory of an idle topic shrinks too. */
  sweep(): void {
    const { log, channels } = this.part
    const returned = this.#returned
    this.table.sweep()
    this.families.sweep()
    while (returned.next() < log.firstSequence) returned.delete(returned.next())
    let backlog = log.countBetween(this.part.releasedSequence, log.endSequence)
    for (const { pendingCount } of channels.values()) backlog += pendingCount
    if (this.#shared.count > 2 * backlog) this.#shared.sweep()
    this.pairs?.sweep(backlog)
  }

  #scanBelow(end: number): void {
    for (const { admin } of this.part.channels.values()) admin.scanBelow(end)
  }

  /** Whether a channel that {@link keepsIds} can still deliver the message. */
  #isPending(sequence: number): boolean {
    const { log, channels, releasedSequence } = this.part
    if (sequence < log.firstSequence || !log.exists(sequence)) return false
    if (sequence >= releasedSequence) return true
    for (const channel of channels.values()) {
      if (channel.admin.isPending(sequence) && keepsIds(this.part, channel)) return true
    }
    return false
  }

  /** Whether any durable channel can still deliver the message, so that a removal has work left. */
  #isDeliverable(sequence: number): boolean {
    const { log, channels, releasedSequence, isEphemeral } = this.part
    if (sequence < log.firstSequence || !log.exists(sequence)) return false
    if (sequence >= releasedSequence) return true
    for (const channel of channels.values()) {
      if ((isEphemeral || !channel.isEphemeral) && channel.admin.isPending(sequence)) return true
    }
    return false
  }

  isRunning(sequence: number): boolean {
    for (const channel of this.part.channels.values()) {
      if (channel.admin.isRunning(sequence) && keepsIds(this.part, channel)) return true
    }
    return false
  }

  /** Whether a running message is cancelled in every channel that has it pending. */
  isStopping(sequence: number): boolean {
    for (const channel of this.part.channels.values()) {
      if (!keepsIds(this.part, channel)) continue
      if (channel.admin.isPending(sequence) && !channel.isStopped(sequence)) return false
    }
    return true
  }

  /** Whether a message's stopped run has ended in this turn, so that the next turn cancels it. */
  hasStopped(sequence: number): boolean {
    for (const channel of this.part.channels.values())
      if (channel.isStopped(sequence)) return !this.isRunning(sequence) && this.isStopping(sequence)
    return false
  }

  /** The channels that have a message in flight. */
  channelsRunning(sequence: number): ChannelName[] {
    const channels = [...this.part.channels.values()]
    return channels.filter(({ admin }) => admin.isRunning(sequence)).map(({ name }) => name)
  }

  /**
   * Whether a pending message is being dead-lettered, and will run in no channel again. A search
   * reports such a message as dead, so its id must be free.
   */
  isDying(sequence: number): boolean {
    let isDying = false
    for (const channel of this.part.channels.values()) {
      if (!keepsIds(this.part, channel)) continue
      if (channel.admin.isDying(sequence)) isDying = true
      else if (channel.admin.isPending(sequence)) return false
    }
    return isDying
  }

  /**
   * Whether another message with the given message's id may still run in a channel. In `source`,
   * the message's headers span `headers`…`body`, and its body follows.
   */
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

  /**
   * Whether the table and the largest backlog have both reached `limit`. The table's size alone
   * would be too high, because the table also holds settled messages until they are swept.
   */
  isFull(limit: number): boolean {
    if (this.table.count < limit) return false
    const { log, channels, releasedSequence } = this.part
    let largest = 0
    for (const channel of channels.values())
      if (keepsIds(this.part, channel)) largest = Math.max(largest, channel.pendingCount)
    return largest + log.countBetween(releasedSequence, log.endSequence) >= limit
  }

  /**
   * Adds a message that was stored without a check of its id, such as a returned dead letter. The
   * message does not take the id away from another message.
   */
  remember(sequence: number, source: Buffer, headers: number, body: number, end: number): void {
    if (!this.#id.find(source, headers, body, end)) return
    const { value } = this.#id
    const latest = this.table.find(value.bytes, value.start, value.end)
    this.pairs?.find(value, this.pairs.keyOf(source, headers, body, end), this.#holderAfter(latest))
    this.offer(sequence, true, latest)
    this.pairs?.add(sequence)
  }

  /** Notes a message with headers that was just stored for one channel, and may be a retried child. */
  returned(sequence: number, message: Buffer, marker: number): void {
    const body = HEADERS_LENGTH_BYTES + message.readUInt16BE(0)
    this.families.read(sequence, message, HEADERS_LENGTH_BYTES, body, marker)
    this.families.linkReturned()
  }

  /** Cancels the children of parents that no channel has yet, and so no channel can take them along. */
  dropChildrenOf(unreleased: readonly number[], successors: SuccessorLog, range: Range): void {
    const children = this.families.childrenOf(unreleased)
    if (children.length > 0) this.drop(children, successors, range, 'cancelled')
  }

  /**
   * Removes superseded messages from all channels, except those in `spared`.
   *
   * @param successors the log that has the messages that supersede them.
   * @param range includes those messages.
   */
  drop(
    sequences: readonly number[],
    successors: SuccessorLog,
    range: Range,
    how: Removal,
    spared = NO_CHANNELS,
  ): void {
    const { log, channels, releasedSequence, saver, moves, pins, removals } = this.part
    // Pin the successors in this log. Until the removal is saved, they are its only record.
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
      if (spared.includes(channel.name)) continue
      if (channel.admin.cancel(released, how)) this.part.recorded.onceSynced(channel, pin())
    }
    if (released.length === all.length) return
    this.dropChildrenOf(all.slice(released.length), successors, range)
    recordUnreleased(this.part, all.slice(released.length), how)
    this.part.fanout.hide(all.slice(released.length))
    for (const one of all.slice(released.length)) log.holes.add(one, one + 1)
    const release = pin()
    moves.whenSynced(() => saver.saveState(release))
  }

  /** Makes each channel postpone a committed replacement while it has one of `runs` in flight. */
  deliverAfter(runs: readonly number[], successor: number, storedDueMs?: number): void {
    const first = this.families.isParent(successor)
      ? firstOfFamily(this.part.log, successor)
      : successor
    for (const channel of this.part.channels.values())
      for (const run of runs) channel.admin.deliverAfter(run, successor, first, storedDueMs)
  }

  /** Makes the families that were just committed or read wait for the earlier children of their ids. */
  awaitStoppedChildren(): void {
    const parents = this.families.takeNewParents()
    if (parents.length === 0) return
    for (const parent of parents) this.#cancelRetriesBefore(parent)
    for (const [parent, runs] of stoppedChildrenBefore(this.part, parents))
      this.deliverAfter(runs, parent)
  }

  #cancelRetriesBefore(parent: number): void {
    const { log, channels } = this.part
    const retries = retriedChildrenBefore(log, this.families, parent).filter(
      (retry) => !this.#isReplayed(retry),
    )
    if (retries.length === 0) return
    for (const channel of channels.values()) {
      const { admin } = channel
      for (const retry of retries)
        if (admin.isRunning(retry) && !admin.isDying(retry)) channel.stopRun(retry)
    }
    this.drop(retries, log, [parent, parent + 1], 'cancelled')
  }

  /** Whether a message is a parent with a child in flight, other than a retry. */
  hasRunningChildren(sequence: number): boolean {
    if (!this.families.isParent(sequence)) return false
    for (let child = firstOfFamily(this.part.log, sequence); child < sequence; child++)
      if (this.isRunning(child)) return true
    return false
  }

  // ---- Opening --------------------------------------------------------------------------------------------------

  /**
   * Reads the log, and completes the replacements, cancellations and promotions that the
   * checkpoints lack. This must end before any delivery.
   *
   * @param retriedMs publishes from this Unix ms on may still be retried.
   * @throws file system errors. The table is then incomplete, and must be replaced.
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
      // Skip a segment of history only while no message is pending. Once one is, a message in later
      // history may supersede or promote it.
      const hasPending = this.table.count > 0 || this.#hasDeferredWithoutId
      if (isHistory && !hasPending && segment.newestMs() < unsavedMs) continue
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
    // The remaining messages are not in a segment yet, only in memory.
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
    this.#completeFamilies([log.tailSequence, log.committedSequence])
    this.#dropped.clear()
    this.#sparing = []
    this.#promotions = []
    this.#waiting.clear()
  }

  /**
   * Copies the ids from an open log of which this log is an exact copy, instead of {@link restore},
   * which takes seconds for each million ids. Returns false if the original's ids are of another
   * kind.
   */
  copyFrom(original: PendingIds): boolean {
    if (this.pairs !== undefined || original.#dedupeBy !== this.#dedupeBy) return false
    this.table.copyFrom(original.table)
    this.#shared.copyFrom(original.#shared)
    for (const [from, to] of original.#returned.ranges()) this.#returned.addRange(from, to)
    return true
  }

  /**
   * Whether {@link copyFrom} would miss nothing. It cannot copy replacements that wait for a run, or
   * families, which only reading the log restores.
   */
  get canBeCopied(): boolean {
    if (this.error !== undefined || this.part.gate.hasPendingReplacements) return false
    if (this.families.hasPendingParent) return false
    return [...this.part.channels.values()].every((one) => !one.admin.hasReplacedRuns)
  }

  /**
   * Reads about {@link STEP_BYTES} of a segment, and returns the sequence number at which to
   * continue.
   */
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
        if (earlier > 0 && this.#isDeliverable(earlier)) superseded.push(earlier)
        if (dueMs === CANCELLATION_MARKER && !MOVED.findInFrame(frames, at)) cancelled.add(earlier)
        if (earlier > 0 && this.#waiting.get(sequence)?.runs.includes(earlier) !== true)
          this.#endLeases(earlier, sequence)
      }
      next = Math.max(next, firstSequence + count)
      bytes += frames.length
    }
    // Scan only after the loop, because the scan reads the log too.
    this.#scanBelow(next)
    for (const [successor, { runs, dueMs }] of this.#waiting) {
      this.deliverAfter(runs, successor, dueMs)
      superseded.push(...runs)
    }
    this.#waiting.clear()
    for (const { sequence, earlier, how, spared } of this.#sparing.splice(0)) {
      this.#endLeases(earlier, sequence, spared)
      if (this.#isDeliverable(earlier)) this.drop([earlier], log, [from, next], how, spared)
    }
    const left = [...new Set(superseded)].filter((sequence) => this.#isDeliverable(sequence))
    for (const how of REMOVALS) {
      const some = left.filter((sequence) => cancelled.has(sequence) === (how === 'cancelled'))
      if (some.length > 0) this.drop(some, log, [from, next], how)
    }
    this.#repeatPromotions()
    this.#completeFamilies([from, next])
    return next
  }

  /** Removes the orphans among the messages just read, and makes families wait for the runs that they must follow. */
  #completeFamilies(read: Range): void {
    const orphans = this.families.takeOrphans()
    if (orphans.length > 0) this.drop(orphans, this.part.log, read, 'cancelled')
    this.families.linkReturned()
    this.awaitStoppedChildren()
  }

  #repeatPromotions(): void {
    const { channels, recorded } = this.part
    for (const { record, sequence, delays, promotedMs } of this.#promotions.splice(0)) {
      for (const delay of delays) {
        const channel = channels.get(delay.channel)
        if (channel?.admin.promoteAgain(sequence, delay, promotedMs) === true)
          recorded.keepUntilSaved(channel, record)
      }
    }
  }

  /**
   * Notes a replacement that has been dropped from the log. The message that it had superseded is
   * removed only if a later message supersedes the dropped replacement in turn.
   */
  #restoreDropped(sequence: number, frames: Buffer, at: number): void {
    const begin = at + MESSAGE_BODY_OFFSET
    const [headers, body] = [begin + HEADERS_AT, begin + extensionBytesAt(frames, begin)]
    if (directiveIn(frames, headers, body) !== REPLACE) return
    const named = readSuperseded(frames, headers, body, this.part.idPrefixes, sequence) ?? 0
    const earlier = this.#dropped.get(named) ?? named
    this.#dropped.delete(named)
    if (earlier > 0 && this.#isDeliverable(earlier)) this.#dropped.set(sequence, earlier)
  }

  #endLeases(earlier: number, successor: number, spared = NO_CHANNELS): void {
    for (const channel of this.part.channels.values()) {
      if (spared.includes(channel.name)) continue
      if (channel.leasedCount > 0) channel.leases.superseded(earlier, successor)
    }
  }

  /**
   * Registers the id of a replayed message. Returns the message that it supersedes, if that message
   * is released and still pending, and otherwise 0.
   */
  readReplayed(sequence: number, { bytes, start, hasHeaders, dueMs }: FoundFrame): number {
    const earlier = this.#restoreFrame(sequence, bytes, start, hasHeaders, dueMs, true)
    const record = this.#sparing.pop()
    if (record !== undefined && this.#isDeliverable(record.earlier)) {
      for (const { name, admin } of this.part.channels.values())
        if (!record.spared.includes(name)) admin.cancelAgain([record.earlier])
    }
    return earlier < this.part.releasedSequence && this.#isDeliverable(earlier) ? earlier : 0
  }

  /**
   * Registers the id of a stored message. Returns the message that it removes from all
   * channels, or 0.
   */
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
    else this.families.read(sequence, frames, headers, body, dueMs)
    if (cancelled > 0) {
      const kind = recordKindOf(frames, body, end)
      if (kind !== undefined) return kind === 'cancelled' ? this.#omit(cancelled) : 0
      const spared = sparedBy(frames, body, end)
      if (spared.length > 0) {
        const how = MOVED.find(frames, headers, body) ? 'replaced' : 'cancelled'
        this.#sparing.push({ sequence, earlier: this.#omit(cancelled), how, spared })
        return 0
      }
      return this.#inferRemoved({ named: cancelled }, isReplay)
    }
    const found = isCancellation ? readChange(frames, headers, body, end) : undefined
    if (found !== undefined) {
      const { change } = found
      if (change.kind === 'cancelled') {
        const earlier = this.#omit(found.sequence)
        this.#sparing.push({ sequence, earlier, how: 'cancelled', spared: change.spared })
      } else if (change.kind === 'promoted' && !isReplay) {
        const promotedMs = publishedMsAt(frames, at)
        this.#promotions.push({
          record: sequence,
          sequence: found.sequence,
          delays: change.delays,
          promotedMs,
        })
      }
      return 0
    }
    if (!this.#id.find(frames, headers, body, end)) {
      if (dueMs > 0 && this.#isDeliverable(sequence)) this.#hasDeferredWithoutId = true
      return 0
    }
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
    return superseded ?? this.#inferRemoved({ holder }, isReplay)
  }

  /**
   * The message that is taken as removed by a record that says too little, or 0. nsqd no longer writes
   * either form, but a log is never rewritten.
   *
   * - `named`: a cancellation record without a kind. It may stand for a message that was only emptied
   *   out of a channel, which a replay must not lose.
   * - `holder`: a replacement or cancellation without `##supersedes`. It stands for the latest message
   *   with the id, unless that is a returned dead letter, whose id another message may have held at the time.
   */
  #inferRemoved(record: { named: number } | { holder: number }, isReplay: boolean): number {
    if ('holder' in record && this.#returned.has(record.holder)) return 0
    const sequence = 'named' in record ? record.named : record.holder
    return isReplay || this.#isReplayed(sequence) ? 0 : sequence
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
