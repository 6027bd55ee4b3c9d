// Hot: every publish goes through here.

import {
  type ChannelName,
  HEADERS_LENGTH_BYTES,
  MESSAGE_FRAME_HEADER_BYTES,
  MESSAGE_ID_BYTES,
  readUint32,
  type TimestampNs,
  writeMessageId,
} from '@tsq/protocol'

import { assert } from '../base/assert.ts'
import { KEPT } from '../base/dead-letter-names.ts'
import { type DiskReserve, FOR_DEAD_LETTERS, FOR_PUBLISH } from '../compaction/disk-reserve.ts'
import { CANCELLATION_MARKER } from '../dedupe/directives.ts'
import {
  bodyStartIn,
  bytesOfFirst,
  firstMessageOf,
  type NumberedBatch,
} from '../dedupe/numbered-batch.ts'
import type { TrackedPart } from '../dedupe/pending-ids.ts'
import { FOLLOWS_RUN, HAS_HEADERS, IS_CONTINUED } from '../dedupe/tracked-publishes.ts'
import { delayOf } from '../base/delay.ts'
import { dueMsOf } from './due-time.ts'
import { isFamily, membersOf } from './family.ts'
import type { IntakeHost } from './host.ts'
import { HEADERS_FORMAT } from '../storage/stored-state.ts'
import type { FullFilters } from './full-filters.ts'
import { fullFiltersOf, type LimitedPart, refuseWhenFull } from './max-depth.ts'
import { type AckWaiter, PublishFailure, type PublishOutcome, TopicFull } from '../log/outcomes.ts'

/** Size of a message's length in an MPUB. */
export const SIZE_BYTES = 4

export interface IntakePart extends LimitedPart, TrackedPart {
  readonly conversion: object | undefined
  readonly hasMaxDepth: boolean
  readonly level: { readonly ackAfter: string; readonly refusal: PublishFailure | undefined }
  ensureChannel(name: ChannelName): void
  /** Applies the topic's settings again, because the log is about to get its first headers. */
  onFirstHeaders(): void
  commit(): void
}

/** The half of `Intake` that checks a topic's limits, appends to its log, and reports the outcomes. */
export abstract class Appender {
  /** Whether a message was appended in this turn and is not yet committed. */
  isDirty = false
  /** The messages, and the bytes of their bodies, published since nsqd started. */
  messageCount = 0
  messageBytes = 0
  /** The messages refused because a backlog or a memory limit was reached. */
  refusedCount = 0
  /** Why publishes are refused while the topic exceeds its share of the replica's storage. */
  overShare: string | undefined
  readonly #topic: IntakePart
  readonly #host: IntakeHost
  readonly #reserve: DiskReserve | undefined
  /** The id prefix of new messages. */
  protected idPrefix: number
  readonly #stamp: TimestampNs = { high: 0, low: 0 }
  #waiters = new Set<AckWaiter>()
  /**
   * Whether `max_depth` has not been checked yet in this turn, because every publish so far was
   * exempt from the limit.
   */
  #isUnchecked = false
  #fullFilters: FullFilters | undefined
  /** Whether `--max-deferred` has been checked since the last commit. */
  #admitsDeferred = false
  /** The log's end when a commit last threw. Unacknowledged messages before it have failed. */
  #brokenSequence = 0
  /** The sequence numbers of the latest family's first message, and of its parent. */
  #family: readonly [first: number, parent: number] | undefined

  /** @param idPrefix the id prefix of new messages. */
  constructor(topic: IntakePart, host: IntakeHost, idPrefix: number) {
    this.#topic = topic
    this.#host = host
    this.#reserve = topic.isEphemeral ? undefined : host.reserve
    this.idPrefix = idPrefix
  }

  /**
   * Checks the topic's limits and appends a message that is known not to be a duplicate.
   *
   * @returns the message's sequence number.
   * @throws {PublishFailure}
   */
  store(source: Buffer, start: number, end: number, delayMs: number, flags: number): number {
    const isContinued = (flags & IS_CONTINUED) !== 0
    if (this.#topic.hasMaxDepth && !isContinued)
      this.refuseIf(this.fullFilters()?.refusalOf(source, start, end, (flags & HAS_HEADERS) !== 0))
    if ((flags & HAS_HEADERS) !== 0 && isFamily(source, start))
      return this.#storeFamily(source, start, end, flags)
    if (delayMs > 0 && !isContinued) this.admitDeferred()
    this.open(isContinued ? 0 : 1, this.#host.refusal)
    this.takeSpace(1, end - start, isContinued)
    const { clock } = this.#host
    if ((flags & HAS_HEADERS) === 0)
      return this.append(source, start, end, delayMs > 0 ? clock.wallMs() + delayMs : 0)
    const dueMs = delayMs > 0 ? dueMsOf(source, start, clock.wallMs(), delayMs) : 0
    return this.appendWithHeaders(source, start, end, dueMs)
  }

  /** Appends all children and then their parent, or nothing. Returns the parent's sequence number. */
  #storeFamily(source: Buffer, start: number, end: number, flags: number): number {
    const { log } = this.#topic
    const isContinued = (flags & IS_CONTINUED) !== 0
    const first = log.endSequence
    const nowMs = this.#host.clock.wallMs()
    // A channel can postpone only deferred messages.
    const waits = (flags & FOLLOWS_RUN) !== 0 || this.followsChildren(source, start)
    const idAt = (index: number): string => this.idOf(first + index)
    const members = membersOf(source, start, end, nowMs, waits ? 1 : 0, idAt)
    const bytes = members.reduce((sum, { message }) => sum + message.length + 1, 0)
    if (!isContinued) this.admitDeferred()
    this.open(isContinued ? 0 : members.length, this.#host.refusal)
    this.takeSpace(members.length, bytes, isContinued)
    log.admit(bytes + members.length * MESSAGE_FRAME_HEADER_BYTES)
    for (const { message, dueMs } of members)
      this.appendWithHeaders(message, 0, message.length, dueMs)
    const parent = log.endSequence - 1
    assert(parent === first + members.length - 1, 'a family has consecutive sequence numbers')
    this.#family = [first, parent]
    this.storedParent(parent)
    return parent
  }

  /** Whether a family's id is that of earlier children that may be running. */
  protected abstract followsChildren(source: Buffer, start: number): boolean

  protected abstract storedParent(sequence: number): void

  /** The message that the last publish stands for, if it began at `next`. That of a family is its parent. */
  sequenceFrom(next: number): number {
    return this.#family?.[0] === next ? this.#family[1] : next
  }

  /**
   * Appends a publisher's `##cancel` message. No channel delivers it, so `max_depth` does not
   * apply.
   *
   * @returns the cancellation's sequence number.
   * @throws {PublishFailure}
   */
  storeCancellation(source: Buffer, start: number, end: number, flags: number): number {
    this.open(0, this.#host.refusal)
    this.takeSpace(1, end - start, (flags & IS_CONTINUED) !== 0)
    return this.appendCancellation(source, start, end)
  }

  /**
   * Publishes a dead letter, with headers as in `Intake.publishWithHeaders`. Creates the `kept`
   * channel, which retains the dead letter whatever other channels do with it.
   *
   * @throws {PublishFailure}
   */
  publishDeadLetter(letter: Buffer): void {
    this.takeSpace(1, letter.length, false, FOR_DEAD_LETTERS)
    this.#topic.ensureChannel(KEPT)
    this.open(0, this.#host.ownRefusal, true)
    this.#topic.log.forceWrite()
    this.appendWithHeaders(letter, 0, letter.length, 0)
  }

  /**
   * Like {@link publishDeadLetter}, for a finished record. It is refused on a full disk, unless its
   * channel keeps results. Those may use the records' share of the reserve.
   */
  publishRecord(record: Buffer, hasResults: boolean): void {
    if (!this.isDirty) {
      this.open(0, hasResults ? this.#host.ownRefusal : this.#host.recordRefusal)
      this.#topic.ensureChannel(KEPT)
    }
    this.#reserve?.admitRecord(MESSAGE_FRAME_HEADER_BYTES + record.length)
    this.#topic.log.forceWrite()
    this.appendWithHeaders(record, 0, record.length, 0)
  }

  protected append(source: Buffer, start: number, end: number, dueMs: number): number {
    const sequence = this.#topic.log.endSequence
    this.#topic.log.append(source, start, end, this.#stamp, this.idPrefix, dueMs)
    this.messageCount += 1
    this.messageBytes += end - start
    return sequence
  }

  protected appendWithHeaders(source: Buffer, start: number, end: number, dueMs: number): number {
    this.#topic.saver.raiseVersion(HEADERS_FORMAT)
    const sequence = this.#topic.log.endSequence
    this.#topic.log.appendWithHeaders(source, start, end, this.#stamp, this.idPrefix, dueMs)
    this.messageCount += 1
    this.messageBytes += end - start - HEADERS_LENGTH_BYTES - source.readUInt16BE(start)
    return sequence
  }

  protected appendMany(source: Buffer, start: number, count: number, bodyBytes: number): void {
    this.#topic.log.appendMany(source, start, count, this.#stamp, this.idPrefix)
    this.messageCount += count
    this.messageBytes += bodyBytes
  }

  /**
   * Appends the first `count` messages of a numbered batch, or none. They share one timestamp, by
   * which a restart knows them.
   */
  protected appendNumbered(batch: NumberedBatch, count: number): void {
    const { source, start } = batch
    const { log, saver } = this.#topic
    const nowMs = batch.hasDelays ? this.#host.clock.wallMs() : 0
    saver.raiseVersion(HEADERS_FORMAT)
    const first = firstMessageOf(batch, count, log.endSequence)
    const firstDueMs = dueMsIn(batch, start + SIZE_BYTES, nowMs)
    log.appendWithHeaders(first, 0, first.length, this.#stamp, this.idPrefix, firstDueMs)
    let at = start + SIZE_BYTES + readUint32(source, start)
    let headerBytes = bodyStartIn(batch, start + SIZE_BYTES) - start - SIZE_BYTES
    if (batch.hasHeaders) {
      for (let i = 1; i < count; i++) {
        const message = at + SIZE_BYTES
        at = message + readUint32(source, at)
        const dueMs = dueMsIn(batch, message, nowMs)
        log.continuation.appendWithHeaders(source, message, at, this.#stamp, this.idPrefix, dueMs)
        headerBytes += bodyStartIn(batch, message) - message
      }
    } else {
      log.continuation.appendMany(source, at, count - 1, this.#stamp, this.idPrefix)
    }
    this.messageCount += count
    this.messageBytes += bytesOfFirst(batch, count) - headerBytes
  }

  /**
   * Appends a cancellation record without checking any limit. {@link open} must have been called in
   * this turn, so that a commit follows.
   */
  appendCancellation(source: Buffer, start: number, end: number): number {
    const { log, saver } = this.#topic
    saver.raiseVersion(HEADERS_FORMAT)
    log.forceWrite()
    log.appendWithHeaders(source, start, end, this.#stamp, this.idPrefix, CANCELLATION_MARKER)
    return log.endSequence - 1
  }

  /**
   * Checks that the topic accepts publishes, takes their timestamp, and schedules the commit.
   *
   * @param count how many of the messages are subject to `max_depth`, which is checked once a turn.
   */
  protected open(
    count: number,
    hostRefusal: PublishFailure | undefined,
    isDeadLetter = false,
  ): void {
    if (this.#topic.isExiting) throw new PublishFailure('maintenance', 'exiting')
    if (this.#topic.conversion !== undefined) throw frozenFailure()
    if (hostRefusal !== undefined) throw hostRefusal
    const { replica, level } = this.#topic
    if (count > 0 && level.refusal !== undefined) throw level.refusal
    const refusal = isDeadLetter ? replica?.deadLetterRefusal : replica?.refusal
    if (refusal !== undefined) throw new PublishFailure('replication', refusal)
    if (count > 0) this.refuseIf(this.overShare, count)
    this.#host.clock.stamp(this.#stamp)
    if (this.isDirty && (count === 0 || !this.#isUnchecked)) return
    if ((this.#topic.hasMaxDepth || this.#topic.isEphemeral) && count > 0)
      this.#refuseWhenFull(count)
    this.#isUnchecked = count === 0
    if (this.isDirty) return
    this.isDirty = true
    this.#host.turn.addTopic(this.#topic)
  }

  /**
   * Counts the messages against the free disk space.
   *
   * @throws {PublishFailure} if the messages would leave less than `share` of the reserve. A batch
   * that has begun is never refused.
   */
  protected takeSpace(
    count: number,
    bodyBytes: number,
    isContinued: boolean,
    share = FOR_PUBLISH,
  ): void {
    const bytes = count * MESSAGE_FRAME_HEADER_BYTES + bodyBytes
    if (isContinued) this.#reserve?.charge(bytes)
    else this.#reserve?.admit(bytes, share)
  }

  /**
   * The full channels that refuse only the messages that match their filters. A caller that
   * publishes a batch in several calls must first check the whole batch against these channels, so
   * that the batch is not refused halfway.
   */
  fullFilters(): FullFilters | undefined {
    if (!this.#topic.hasMaxDepth || this.#topic.isExiting) return undefined
    if (!this.isDirty || this.#isUnchecked) this.#fullFilters = fullFiltersOf(this.#topic)
    return this.#fullFilters
  }

  /**
   * Refuses `count` messages if there is a reason, such as one from {@link fullFilters}.
   *
   * @throws {TopicFull}
   */
  refuseIf(reason: string | undefined, count = 1): void {
    if (reason === undefined) return
    this.refusedCount += count
    throw new TopicFull(reason)
  }

  protected admitDeferred(): void {
    if (this.#admitsDeferred) return
    try {
      this.#host.memoryLimits.checkDeferred(this.#topic)
    } catch (error) {
      this.refusedCount += 1
      throw error
    }
    this.#admitsDeferred = true
  }

  #refuseWhenFull(count: number): void {
    try {
      const { logContext, memoryLimits } = this.#host
      if (this.#topic.isEphemeral) memoryLimits.checkEphemeral(logContext.metrics)
      else refuseWhenFull(this.#topic)
    } catch (error) {
      this.refusedCount += count
      throw error
    }
  }

  /** The message id, as 16 hex digits, of a sequence number that this intake has appended. */
  idOf(sequence: number): string {
    const id = Buffer.allocUnsafe(MESSAGE_ID_BYTES)
    writeMessageId(id, 0, this.idPrefix, sequence)
    return id.toString('latin1')
  }

  /** The outcome of the messages `from`…`to` (exclusive), which one client published. */
  outcomeOf(from: number, to: number): PublishOutcome {
    if (to <= this.#topic.log.ackedSequence)
      return this.#topic.log.failureOf(from, to) ?? 'acknowledged'
    if (this.#topic.isExiting) return new PublishFailure('maintenance', 'exiting')
    return from < this.#brokenSequence ? new PublishFailure('other', 'internal error') : 'pending'
  }

  /** Calls `waiter.acked()` once, the next time that publishes may have succeeded or failed. */
  awaitAck(waiter: AckWaiter): void {
    this.#waiters.add(waiter)
  }

  /** Whether a publisher waits for an outcome. */
  get hasWaiters(): boolean {
    return this.#waiters.size > 0
  }

  /** Tells every waiter to check the outcome of its publishes again. */
  wakeWaiters(): void {
    const waiters = this.#waiters
    if (waiters.size === 0) return
    // `clear` would link the old table to the next, and so keep every waiter until a major garbage collection.
    this.#waiters = new Set()
    for (const waiter of waiters) {
      try {
        waiter.acked()
      } catch (error) {
        this.#host.onDefect(error)
      }
    }
  }

  /** Commits what was published in this turn. */
  commit(): void {
    this.#admitsDeferred = false
    try {
      this.#topic.log.commit()
    } catch (error) {
      // Fail the publishes, so that publishers do not wait for a response that may never come.
      this.#brokenSequence = this.#topic.log.endSequence
      this.wakeWaiters()
      throw error
    }
    this.wakeWaiters()
  }
}

/**
 * The failure of a write to a frozen log. The log has been copied into a shard, and the copy would
 * lack the write.
 */
export function frozenFailure(): PublishFailure {
  return new PublishFailure('maintenance', 'the topic is moving into its partitions; retry')
}

/** When the message at `start` in a batch is due; 0 if it has no delay. */
function dueMsIn({ source, hasDelays }: NumberedBatch, start: number, nowMs: number): number {
  const delayMs = hasDelays ? delayOf(source, start) : 0
  return delayMs > 0 ? dueMsOf(source, start, nowMs, delayMs) : 0
}
