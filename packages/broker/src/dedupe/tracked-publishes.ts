// Hot: every publish to a topic with `track_ids` goes through here. See docs/dev/jobs.md#tracked-ids.

import { type ChannelName, HEADERS_LENGTH_BYTES, readSequence } from '@tsq/protocol'

import type { Range } from '../log/holes.ts'
import { diskFailure, type ReplaceResult, TopicFull } from '../log/outcomes.ts'
import {
  AFTER,
  CANCEL,
  directiveIn,
  encodeCancellation,
  EXPECTS,
  isSet,
  MOVED,
  NO_CHANNELS,
  ONCE,
  REPLACE,
  REUSE,
  UNSENT,
} from './directives.ts'
import type { Duplicates } from './duplicates.ts'
import { type PendingIds, type Removal, REMOVALS } from './pending-ids.ts'
import { NO_RUNS } from './running-ids.ts'
import { NO_MESSAGE, withSupersededId } from './superseded-id.ts'

// The flags of a publish.
export const HAS_HEADERS = 1
/** Earlier messages of the same batch were published. */
export const IS_CONTINUED = 2
/**
 * The publisher will be told the result. A replacement of a running message is then not stored, and
 * reports `running`.
 */
export const WANTS_RESULT = 4
/**
 * The message belongs to another partition, and is stored here only if this partition has its id.
 */
export const IS_PROBE = 8

/** What `publish` returns for a probe whose id is not in this log. */
export const NOT_HERE = -1

/** What this class needs from `Intake`. */
interface Appender {
  refusedCount: number
  readonly adopted: readonly { readonly tracked: TrackedPublishes | undefined }[]
  store(source: Buffer, start: number, end: number, delayMs: number, flags: number): number
  storeCancellation(source: Buffer, start: number, end: number, flags: number): number
  appendCancellation(source: Buffer, start: number, end: number): number
  appendRecordOf(sequence: number, kind: 'freed'): number | undefined
  repeated(first: number): number
  idOf(sequence: number): string
}

/** A message that replaces or cancels an earlier one. */
interface Successor {
  readonly sequence: number
  readonly earlier: number
  readonly how: Removal
  readonly owner: PendingIds
  readonly hash: Uint32Array
  /** The running messages that must end before this message is delivered. */
  readonly runs: readonly number[]
  /** The channels that keep the earlier message, because it was running there. */
  readonly spared: readonly ChannelName[]
  /** The message in the log that records the removal. That is the successor itself unless channels are spared. */
  readonly record: number
}

/** Decides whether a publish is added, is a duplicate, or supersedes the pending message with its id. */
export class TrackedPublishes {
  /** The result of the last publish. */
  result: ReplaceResult = 'added'
  /** If the last publish has repeated a `##once` token, the message that was stored for it; otherwise 0. */
  firstAttempt = 0
  maxIds = Infinity
  readonly pending: PendingIds
  readonly #duplicates: Duplicates
  readonly #intake: Appender
  /** Replacements and cancellations that are not committed yet. */
  #uncommitted: Successor[] = []
  /**
   * The replacements and cancellations whose earlier message is in an adopted log. An adopted log
   * has its own replica stream, so the earlier message is removed only once its successor is
   * acknowledged. A failover could otherwise lose both.
   */
  #unreplicated: Successor[] = []
  /**
   * The uncommitted cancellations with `##unsent`, whose job never reached nsqd. Each gets a
   * finished record at the commit.
   */
  #unsent: number[] = []
  /**
   * The uncommitted replacements and cancellations that a paused topic will withhold, each with the
   * messages from which it takes its id. See {@link #listFreedIds}.
   */
  #withheld: { readonly sequence: number; readonly holders: readonly number[] }[] = []

  constructor(pending: PendingIds, duplicates: Duplicates, intake: Appender) {
    this.pending = pending
    this.#duplicates = duplicates
    this.#intake = intake
  }

  /** Like `Intake.publish`, and also sets {@link result}. */
  publish(source: Buffer, start: number, end: number, delayMs: number, flags: number): number {
    const { pending } = this
    const { log, isExiting } = pending.part
    const duplicates = this.#duplicates
    const hasHeaders = (flags & HAS_HEADERS) !== 0
    const recent = hasHeaders
      ? duplicates.firstOfWithHeaders(source, start, end)
      : duplicates.firstOf(source, start, end)
    const { id } = duplicates
    this.result = 'added'
    this.firstAttempt = 0
    if (id === undefined || isExiting) {
      if ((flags & IS_PROBE) !== 0) return NOT_HERE
      const sequence = this.#intake.store(source, start, end, delayMs, flags)
      duplicates.stored(sequence)
      return sequence
    }
    if (pending.error !== undefined) throw diskFailure(pending.error)
    const headers = start + HEADERS_LENGTH_BYTES
    const body = hasHeaders ? headers + source.readUInt16BE(start) : headers
    const directive = directiveIn(source, headers, body)
    const applied = directive === undefined ? 0 : duplicates.findToken(source, directive)
    if (directive === ONCE) this.firstAttempt = applied
    if (applied > 0) return this.#repeated(applied)

    let owner = pending
    let earlier = pending.find(id.bytes, id.start, id.end)
    // Where ids count within a key, a plain publish is compared only with the message of its own
    // key. A replacement or cancellation applies to the messages of all keys.
    const { pairs } = pending
    const supersedes = directive === REPLACE || directive === CANCEL
    let others: number[] | undefined
    if (pairs !== undefined) {
      const sameKey = pairs.find(id, duplicates.key, earlier)
      if (!supersedes) earlier = sameKey
      else if (earlier > 0) {
        others = pending.findAll(id.bytes, id.start, id.end)
        earlier = others.shift()!
      }
    }
    const { adopted } = this.#intake
    for (let i = 0; earlier === 0 && i < adopted.length; i++) {
      owner = adopted[i]!.tracked?.pending ?? pending
      if (owner.error !== undefined) throw diskFailure(owner.error)
      earlier = owner.find(id.bytes, id.start, id.end)
    }
    if (earlier > 0 && directive !== CANCEL && owner.isDying(earlier)) earlier = 0
    if (!supersedes) {
      if (earlier === 0 && recent > 0 && !isSet(REUSE, source, headers, body))
        return this.#repeated(recent)
      if (earlier > 0 && owner !== pending) return this.#repeated(0)
      if (earlier > 0 && pending.doubtful.skip(earlier) === earlier) return this.#repeated(earlier)
    }
    if (earlier === 0 && (flags & IS_PROBE) !== 0) {
      // An update (`##expects`) stores nothing if its message has ended, so the id must not be
      // freed below.
      if (headers < body && EXPECTS.find(source, headers, body)) return NOT_HERE
      // The id passes to a message in another partition, so release it here. If the new message is
      // later cancelled or discarded, the old message's id and finished record must not reappear.
      if (directive !== CANCEL) pending.part.reusedIds?.usedElsewhere(id)
      if (recent > 0) this.#intake.appendRecordOf(recent, 'freed')
      return NOT_HERE
    }
    if ((flags & WANTS_RESULT) !== 0 && EXPECTS.find(source, headers, body)) {
      const expected = readSequence(source, EXPECTS.start, owner.part.idPrefixes, earlier)
      if (earlier === 0 || expected !== earlier) {
        this.result = 'changed'
        return log.endSequence
      }
    }
    const isRunning = earlier > 0 && owner.isRunning(earlier)
    // A replacement can wait only for a run in the same log, because a channel postpones messages
    // per log.
    const mayWait = directive === REPLACE && earlier > 0 && owner === pending
    const waits = mayWait && isRunning && isSet(AFTER, source, headers, body)
    if (isRunning && !waits && (flags & WANTS_RESULT) !== 0) {
      this.result = 'running'
      return log.endSequence
    }
    // If the earlier message is itself a waiting replacement, the new message inherits the runs
    // that it waits for.
    let runs = mayWait ? pending.replacedRuns.find(pending.table.hash) : NO_RUNS
    if (waits && !runs.includes(earlier)) runs = [...runs, earlier]
    const cancels = directive === CANCEL
    if (earlier === 0 && !cancels) this.#checkRoom()

    // A directive comes too late for a run that it does not wait for. That run keeps its id and its
    // retries, so the directive must not name the message, or a restart would remove it everywhere.
    // If other channels have the message waiting, a record of its own says which channels keep it.
    const isLate = isRunning && supersedes && !runs.includes(earlier)
    const removes = earlier > 0 && (!isLate || runs.length > 0 || owner.isWaiting(earlier))
    let sequence: number
    if (supersedes) {
      const isNamed = removes && !isLate && owner === pending
      const superseded = isNamed ? this.#intake.idOf(earlier) : NO_MESSAGE
      const ids = [superseded, ...runs.map((run) => this.#intake.idOf(run))]
      const message = withSupersededId(source, start, end, ids.join())
      // Give the message a delay, because a channel can postpone only deferred messages.
      const waitMs = runs.length > 0 ? Math.max(delayMs, 1) : delayMs
      sequence = cancels
        ? this.#intake.storeCancellation(message, 0, message.length, flags)
        : this.#intake.store(message, 0, message.length, waitMs, flags)
    } else {
      sequence = this.#intake.store(source, start, end, delayMs, flags)
    }
    if (cancels && earlier === 0 && isSet(UNSENT, source, headers, body)) {
      // Record the unsent job only if it would have been added. A duplicate would not have become a
      // job, and its record would hide the original's record.
      if (recent === 0 || isSet(REUSE, source, headers, body)) this.#unsent.push(sequence)
    }
    if (cancels) pending.part.removals.omit(sequence)
    if (supersedes && pending.part.isWithholding) {
      const holders = duplicates.findAll(Buffer.from(id.bytes.subarray(id.start, id.end)))
      this.#withheld.push({ sequence, holders })
    }
    if (supersedes) duplicates.releaseUnderAllKeys()
    if (cancels) duplicates.release(recent)
    else duplicates.stored(sequence)
    if (directive !== undefined) duplicates.storedToken(sequence)
    if (earlier > 0) this.result = 'replaced'
    const how = cancels && !isSet(MOVED, source, headers, body) ? 'cancelled' : 'replaced'
    if (removes) {
      log.forceWrite()
      const spared = isLate ? owner.channelsRunning(earlier) : NO_CHANNELS
      this.#uncommitted.push({
        sequence,
        earlier,
        how,
        owner,
        hash: owner.table.hash.slice(),
        runs,
        spared,
        record: isLate && owner === pending ? this.#appendRecord(earlier, how, spared) : sequence,
      })
      if (runs.length > 0) pending.replacedRuns.set(pending.table.hash, runs)
      if (!isLate) owner.withdraw(earlier, pairs === undefined ? earlier : owner.table.findAgain())
      if (!isRunning) owner.pairs?.withdrawn.add(earlier)
    }
    if (others !== undefined) this.#removeOthers(others, how)
    if (cancels) return sequence
    if (pairs !== undefined) {
      if (pairs.isRepeated) pending.offer(sequence, false, pending.table.findAgain())
      pairs.add(sequence)
    } else if (isLate && owner === pending) pending.offer(sequence, false, earlier)
    else pending.table.set(sequence)
    return sequence
  }

  /**
   * Removes the messages that have the last publish's id under other keys. The publish can name
   * only one message that it supersedes, so each of the others gets a cancellation record in the
   * same write. No limit applies to those records, since the publish is already accepted.
   */
  #removeOthers(others: readonly number[], how: Removal): void {
    const { pending } = this
    for (const earlier of others) {
      const isLate = pending.isRunning(earlier)
      if (isLate && !pending.isWaiting(earlier)) continue
      const spared = isLate ? pending.channelsRunning(earlier) : NO_CHANNELS
      const record = this.#appendRecord(earlier, how, spared)
      const hash = pending.table.hash.slice()
      this.#uncommitted.push({
        sequence: record,
        earlier,
        how,
        owner: pending,
        hash,
        runs: NO_RUNS,
        spared,
        record,
      })
      if (isLate) continue
      pending.withdraw(earlier, pending.table.findAgain())
      pending.pairs!.withdrawn.add(earlier)
    }
  }

  /** Appends the record of a removal that no directive names, and returns its sequence number. */
  #appendRecord(earlier: number, how: Removal, spared: readonly ChannelName[]): number {
    const record = encodeCancellation(earlier, 'cancelled', how === 'replaced', spared)
    const sequence = this.#intake.appendCancellation(record, 0, record.length)
    this.pending.part.removals.omit(sequence)
    return sequence
  }

  /** The message within `dedupe_for` that had this canonical id and this token, or 0. */
  findApplied(id: Buffer, token: Buffer): number {
    return this.#duplicates.findApplied(id, token)
  }

  #repeated(first: number): number {
    this.result = 'duplicate'
    return this.#intake.repeated(first)
  }

  #checkRoom(): void {
    if (!this.pending.isFull(this.maxIds)) return
    this.#intake.refusedCount += 1
    throw new TopicFull(
      `topic ${this.pending.part.name} is full: it has max_tracked_ids=${this.maxIds} pending ids`,
    )
  }

  /**
   * Saves in `topic.json` that the earlier messages have lost their ids. Usually the directive in the
   * log is enough for that, but a paused topic may drop what it withholds.
   */
  #listFreedIds(): void {
    const { log, removals } = this.pending.part
    const stored = this.#withheld.filter(({ sequence }) => log.exists(sequence))
    this.#withheld = []
    const freed = new Set(stored.flatMap(({ holders }) => holders))
    removals.free([...freed].toSorted((a, b) => a - b).map((one) => [one, one + 1]))
  }

  /** Removes the messages that this turn has superseded. Runs after the write and before any delivery. */
  committed(): void {
    if (this.#unsent.length > 0) this.#recordUnsent()
    if (this.#withheld.length > 0) this.#listFreedIds()
    if (this.#uncommitted.length === 0) return
    const { pending } = this
    const all = this.#uncommitted
    const first = all[0]!.sequence
    this.#uncommitted = []
    pending.pairs?.withdrawn.clear()
    // One write contains all messages of a turn. If the first is missing, that write has failed, so
    // the earlier messages get their ids back.
    if (!pending.part.log.exists(first)) {
      for (const { earlier, owner, hash } of all.toReversed()) {
        owner.table.set(earlier, hash)
        if (owner === pending) this.#duplicates.retain(earlier)
      }
      return
    }
    for (const one of all.filter(({ owner }) => owner !== pending)) {
      one.owner.part.gate.beginReplacement()
      this.#unreplicated.push(one)
    }
    const { log } = pending.part
    const own = all.filter(({ owner }) => owner === pending)
    const range: Range = [first, all.at(-1)!.record + 1]
    for (const how of REMOVALS) {
      const everywhere = own.filter((one) => one.how === how && one.spared.length === 0)
      pending.drop(
        everywhere.map(({ earlier }) => earlier),
        log,
        range,
        how,
      )
    }
    for (const { earlier, how, spared } of own)
      if (spared.length > 0) pending.drop([earlier], log, range, how, spared)
    for (const { runs, sequence } of all) if (runs.length > 0) pending.deliverAfter(runs, sequence)
    this.acked()
  }

  #recordUnsent(): void {
    const { log, channels } = this.pending.part
    const stored = this.#unsent.filter((sequence) => log.exists(sequence))
    this.#unsent = []
    for (const { recorder } of channels.values()) {
      for (const sequence of stored) recorder?.add(sequence, 'cancelled')
    }
  }

  /**
   * Removes the superseded messages of adopted logs whose successors are acknowledged. Call this
   * whenever more messages are acknowledged.
   *
   * @param end Infinity if no more calls follow.
   */
  acked(end = this.pending.part.log.ackedSequence): void {
    while (this.#unreplicated.length > 0 && this.#unreplicated[0]!.sequence < end) {
      const one = this.#unreplicated.shift()!
      if (one.owner.part.isExiting) continue
      one.owner.drop(
        [one.earlier],
        this.pending.part.log,
        [one.sequence, one.sequence + 1],
        one.how,
        one.spared,
      )
      one.owner.part.gate.endReplacement()
    }
  }
}
