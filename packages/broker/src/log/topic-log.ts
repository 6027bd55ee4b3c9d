// Hot: append and commit run for every publish.
//
// The positions in a log, as sequence numbers:
//
//   oldest message                                                                 next message
//   ├──────────────────────┼──────────────────────────────────────┼────────────────┤
//   first                  tail                                   committed        end
//     on disk only           in memory, and on disk if written      new this turn
//
//   mark       messages below are                      position
//   written    passed to the kernel                    at committed; behind it with --ack-after=memory
//   acked      acknowledged to publishers, or failed   at committed; behind it with syncs or a replica
//   released   available to the channels               at committed; behind it while the topic holds them back
//   cursor     delivered by a channel, or skipped      at most released
//   floor      settled, except for stragglers          at most its cursor
//
// Some numbers have no message (holes.ts).

import type { TimestampNs } from '@tsq/protocol'

import { assert } from '../base/assert.ts'
import { diskFailure, type PublishFailure } from './outcomes.ts'
import type { TopicReplica } from './replicator.ts'
import type { AckAfter, LogContext, LogEvents } from './context.ts'
import type { Tail } from './memory/tail.ts'
import { LogWriter } from './disk/log-writer.ts'
import { firstSafeSequence } from './disk/recovery.ts'
import type { Segment } from './disk/segment.ts'
import type { Range } from './holes.ts'
import { ReadableLog } from './readable-log.ts'
import { RangeSyncs, type WriteProgress } from './sync/range-syncs.ts'
import type { Done } from './sync/sync-later.ts'
import { probeOfFailedSync } from './sync/failed-syncs.ts'

/**
 * The durable log of one topic; for an ephemeral topic, only its tail in memory. This class
 * appends, commits and deletes. Its base class reads.
 */
export class TopicLog extends ReadableLog {
  readonly #writer: LogWriter | undefined
  #replica: TopicReplica | undefined
  /** Why the last write failed, while that keeps the log below its level. */
  #belowLevel: Error | undefined
  /**
   * Syncs ranges of messages on request. Undefined if no message has to be durable, because the log
   * is ephemeral, deleted, or a copy that is rebuilt after a crash.
   */
  #ranges: RangeSyncs | undefined
  #closed: Promise<void> | undefined

  /**
   * @param folder where the segments are; undefined for an ephemeral topic.
   * @param replica receives everything that is written.
   */
  constructor(
    folder: string | undefined,
    context: LogContext,
    events: LogEvents,
    replica?: TopicReplica,
  ) {
    super(folder, context, events, replica !== undefined)
    this.#replica = replica
    if (folder === undefined || this.segments === undefined) return
    const writer = new LogWriter(this.tail, this.segments, this.holes, context, events, replica)
    writer.onRefused = (from, to): void => this.refused!.add(from, to)
    this.#writer = writer
    if (context.options.isRebuilt === true) return
    const progress: WriteProgress = {
      writtenSequence: () => this.tail.writtenSequence,
      syncedSequence: () => writer.syncs.syncedSequence,
      syncFailed: (segment, error) => writer.syncFailed(segment, error),
    }
    const hasDurableName = context.options.ackAfter === 'fsync' || replica !== undefined
    this.#ranges = new RangeSyncs(folder, this.segments, context, progress, hasDurableName)
    writer.onUnsynced = (from, to): void => {
      const rewrite = (range: Range, done: Done): void =>
        this.isClosed ? done(null) : this.syncRangeLater(range, done)
      context.disk.recoverAfter(probeOfFailedSync(this.segments!, [from, to], rewrite))
    }
  }

  /** Changes what the log does before it acknowledges. See {@link LogWriter.setLevel}. */
  setLevel(ackAfter: AckAfter, replica: TopicReplica | undefined): void {
    this.#replica = replica
    this.#writer?.setLevel(ackAfter, replica)
    this.#belowLevel = this.#writer?.isBelowLevel === true ? this.failure : undefined
  }

  get isClosed(): boolean {
    return this.#closed !== undefined
  }

  /** Why messages cannot be written now; undefined while they can. */
  get failure(): Error | undefined {
    if (this.#belowLevel !== undefined && this.#writer!.isBelowLevel) return this.#belowLevel
    return this.context.disk.failure ?? this.#writer?.defect
  }

  /**
   * When the oldest unsynced message was written; Infinity if there is none.
   *
   * @param isPending whether a message of the range, end exclusive, is still needed.
   */
  unsyncedSinceMs(isPending: (from: number, to: number) => boolean): number {
    return this.#writer?.syncs.unsyncedSinceMs(isPending) ?? Infinity
  }

  /**
   * Messages below this sequence number have a result. Each is either replicated and as durable as
   * the log's level requires, or has failed: see {@link failureOf}.
   */
  get ackedSequence(): number {
    const written = this.#writer?.ackedSequence ?? this.committedSequence
    return this.#replica === undefined ? written : Math.min(written, this.#replica.ackedSequence)
  }

  /**
   * Sets the next sequence number at startup: `end`, or the log's own end if that is higher.
   *
   * After an unclean shutdown, the log also skips the sequence numbers that may have been assigned
   * and lost, so that no id is reused. The log then syncs the recovered messages, which may have
   * been acknowledged without a sync.
   */
  resumeAfter(end: number, uncleanStops: number): void {
    const ends = this.missing.map(({ endSequence }) => endSequence)
    const known = Math.max(end, this.tail.endSequence, this.refused?.endSequence ?? 0, ...ends)
    const next = uncleanStops === 0 ? known : firstSafeSequence(known, uncleanStops)
    // Mark the skipped numbers as refused too. If the last refused messages later read as zeros,
    // nothing else shows where those messages end, and the skipped numbers would count as lost
    // messages.
    if (this.refused?.endSequence === known) this.refused.add(known, next)
    this.#jumpTo(next)
    if (uncleanStops > 0) this.#writer?.syncRecovered()
  }

  /** Continues at another sequence number. Everything between becomes a hole. */
  #jumpTo(sequence: number): void {
    if (sequence <= this.tail.endSequence) return
    this.holes.add(this.tail.endSequence, sequence)
    this.tail.jumpTo(sequence)
    this.committedSequence = sequence
    this.#writer?.jumpTo(sequence)
  }

  /**
   * Appends a message. It is delivered and acknowledged after the next commit.
   *
   * @param source borrowed for the call; the body is copied.
   * @param dueMs Unix ms for a deferred message, a marker from `single-channel.ts`, or 0.
   * @throws {PublishFailure} if the disk is known not to store it.
   */
  append(
    source: Buffer,
    start: number,
    end: number,
    timestamp: TimestampNs,
    prefix: number,
    dueMs: number,
  ): void {
    if (this.failure !== undefined) this.#refuseUnsafe(end - start)
    this.tail.append(source, start, end, timestamp, prefix, dueMs)
  }

  /**
   * Appends a message with headers, like {@link append}. The range of `source` holds the headers'
   * length (uint16), the headers as JSON, and the body.
   */
  appendWithHeaders(
    source: Buffer,
    start: number,
    end: number,
    timestamp: TimestampNs,
    prefix: number,
    dueMs: number,
  ): void {
    if (this.failure !== undefined) this.#refuseUnsafe(end - start)
    this.tail.appendWithHeaders(source, start, end, timestamp, prefix, dueMs)
  }

  /** Appends the `count` messages of a checked MPUB body, like {@link append}. */
  appendMany(
    source: Buffer,
    start: number,
    count: number,
    timestamp: TimestampNs,
    prefix: number,
  ): void {
    if (this.failure !== undefined) this.#refuseUnsafe(0)
    this.tail.appendMany(source, start, count, timestamp, prefix)
  }

  /** Appends the rest of a batch whose first message was just appended. It refuses nothing, so a batch stays whole. */
  get continuation(): Pick<Tail, 'appendMany' | 'appendWithHeaders'> {
    return this.tail
  }

  /** Refuses messages of this total size now, if {@link append} would refuse one of them. @throws {PublishFailure} */
  admit(bytes: number): void {
    if (this.failure !== undefined) this.#refuseUnsafe(bytes)
  }

  /**
   * Refuses a message while the disk is failing, if the tail is full or if the message would be
   * acknowledged before the failure shows. Any other message is appended, because its own write or
   * sync will report the failure.
   */
  #refuseUnsafe(bytes: number): void {
    const isTailFull = this.tail.pendingBytes + bytes > this.context.options.tailBytes
    const isBelowLevel = this.#writer?.isBelowLevel === true
    if (isTailFull || isBelowLevel || (this.needsSyncs && this.#writer!.wouldMissFailure))
      throw diskFailure(this.failure!)
  }

  /**
   * Forces the next commit to write regardless of the level, so that a crash cannot lose a
   * message moved here from disk.
   */
  forceWrite(): void {
    if (this.#writer !== undefined) this.#writer.isWriteForced = true
  }

  /** Visits the deferred messages appended since the last commit. */
  forEachPendingDeferred(visit: (sequence: number, dueMs: number) => void): void {
    this.tail.forEachDeferred(this.committedSequence, visit)
  }

  /**
   * Makes the appended messages available for delivery, and writes them. With `--ack-after=memory`
   * the write may happen later.
   */
  commit(): void {
    if (this.#writer === undefined) this.tail.markWritten()
    else this.#writer.commit()
    this.committedSequence = this.tail.endSequence
    assert(this.ackedSequence <= this.committedSequence, 'only committed messages are acknowledged')
  }

  /**
   * Why one of the messages `from`…`to` (exclusive) failed; undefined if none did. The whole range
   * must be below {@link ackedSequence}.
   */
  failureOf(from: number, to: number): PublishFailure | undefined {
    return this.#writer?.failureOf(from, to) ?? this.#replica?.failureOf(from, to)
  }

  /** False if the log is ephemeral, deleted, or a copy that is rebuilt after a crash. */
  get needsSyncs(): boolean {
    return this.#ranges !== undefined
  }

  /** Whether the messages of a range are known to be durable, or need not be. */
  isSynced(range: Range): boolean {
    return this.#ranges?.isSynced(range) ?? true
  }

  /** Blocks until the messages of a range are durable, whatever the log's level. @throws file system errors. */
  syncRange(range: Range): void {
    this.#ranges?.sync(range)
  }

  /** Like {@link syncRange}, without blocking. */
  syncRangeLater(range: Range, done: Done): void {
    if (this.#ranges === undefined) done(null)
    else this.#ranges.syncLater(range, (error) => done(this.#ranges === undefined ? null : error))
  }

  /** Ends the segment that is being written, so that it can be deleted. */
  seal(): void {
    this.segments?.seal()
  }

  /** Seals segments at `bytes`, if that is less than `--max-bytes-per-file`. */
  limitSegments(bytes: number): void {
    this.segments?.limitTo(bytes)
  }

  /**
   * At startup, makes the messages on disk from `sequence` on as durable as the log's level requires.
   */
  syncAgain(sequence: number): void {
    this.#writer?.syncAgain(sequence)
  }

  /**
   * Frees the part of the tail that no channel will read again.
   *
   * @param sequence the lowest cursor of the channels that read from the tail.
   */
  dropDrained(sequence: number): void {
    if (this.segments !== undefined) this.tail.dropDrained(sequence)
  }

  /**
   * Deletes messages below `sequence`, except for segments that are still needed.
   *
   * @param isNeeded whether a range, end exclusive, must stay. `isLast` is set for the last segment
   *   on disk.
   * @param isListed whether a segment that is not needed has to wait for checkpoints. Not called on
   *   a full disk.
   */
  deleteBelow(
    sequence: number,
    isNeeded: (from: number, to: number, isLast: boolean) => boolean,
    isListed: (segment: Segment) => boolean,
  ): void {
    const segments = this.segments
    if (segments === undefined) {
      const end = Math.min(sequence, this.committedSequence)
      this.tail.dropUnneeded(end, (from, to) => isNeeded(from, to, false))
      this.holes.dropBelow(Math.min(sequence, this.firstSequence))
      return
    }
    const { isRoomWanted } = this.context.disk
    segments.deleteBelow(Math.min(sequence, this.tail.writtenSequence), isRoomWanted, (segment) => {
      const isLast = segment === segments.list.at(-1) && !isRoomWanted
      const { firstSequence, endSequence, gaps } = segment
      if (isNeeded(firstSequence, endSequence, isLast)) return true
      if (!isRoomWanted && isListed(segment)) return true
      // Replace the deleted segment's many holes with one. Holes stay in memory for as long as an
      // older segment remains.
      if (gaps.length > 0) this.holes.addSorted([[firstSequence, endSequence]])
      return false
    })
    this.refused!.dropBelow(Math.min(sequence, this.firstSequence))
    this.holes.dropBelow(Math.min(sequence, this.firstSequence))
  }

  /** Writes and syncs everything, then closes the files. */
  close(): Promise<void> {
    this.#closed ??= this.#close()
    return this.#closed
  }

  async #close(): Promise<void> {
    await this.#writer?.finish()
    this.#release()
  }

  /** Closes without writing anything, because the topic is deleted. */
  discard(): void {
    this.#closed ??= Promise.resolve()
    this.#ranges = undefined
    this.#release()
  }

  #release(): void {
    this.readFailures?.close()
    this.#writer?.discard()
    this.blocks?.close()
    this.segments?.close()
    this.tail.rollBack()
    this.tail.dropBelow(Infinity)
  }
}
