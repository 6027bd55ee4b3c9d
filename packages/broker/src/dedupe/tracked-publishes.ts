// Hot: every publish to a topic with `track_ids` goes through here. See docs/dev/jobs.md#tracked-ids.

import { type ChannelName, HEADERS_LENGTH_BYTES, readSequence } from '@tsq/protocol'

import type { JsonValue } from '../json/json-value.ts'
import type { Range } from '../log/holes.ts'
import { diskFailure, type ReplaceResult, TopicFull } from '../log/outcomes.ts'
import { asReplacementAfter, isBehindInKey } from './after-stop.ts'
import {
  AFTER,
  CANCEL,
  directiveIn,
  encodeCancellation,
  EXPECTS,
  isSet,
  MOVED,
  NO_CHANNELS,
  REPLACE,
  REUSE,
  UNSENT,
} from './directives.ts'
import type { Duplicates } from './duplicates.ts'
import { type PendingIds, type Removal, REMOVALS } from './pending-ids.ts'
import { type Acceptance, decide, PublishFacts, type Rejection } from './publish-decision.ts'
import { NO_RUNS } from './running-ids.ts'
import { NO_MESSAGE, withSupersededId } from './superseded-id.ts'

// The flags of a publish.
export const HAS_HEADERS = 1
/** Earlier messages of the same batch were published. */
export const IS_CONTINUED = 2
/**
 * The publisher will be told the result. A replacement that cannot wait for a running message is then
 * not stored, and reports `running`.
 */
export const WANTS_RESULT = 4
/**
 * The message belongs to another partition, and is stored here only if this partition has its id.
 */
export const IS_PROBE = 8
/** The message replaces a job that is running, or whose children are. */
export const FOLLOWS_RUN = 16

/** What `publish` returns for a probe whose id is not in this log. */
export const NOT_HERE = -1

/** What this class needs from `Intake`. */
interface Appender {
  refusedCount: number
  store(source: Buffer, start: number, end: number, delayMs: number, flags: number): number
  storeCancellation(source: Buffer, start: number, end: number, flags: number): number
  appendCancellation(source: Buffer, start: number, end: number): number
  appendRecordOf(sequence: number, kind: 'freed'): number | undefined
  repeated(first: number, isTaken: boolean): number
  idOf(sequence: number): string
}

/** A message that replaces or cancels an earlier one. */
interface Successor {
  readonly sequence: number
  readonly earlier: number
  readonly how: Removal
  readonly hash: Uint32Array
  /** The running messages that must end before this message is delivered. */
  readonly runs: readonly number[]
  /** The channels that keep the earlier message, because it was running there. */
  readonly spared: readonly ChannelName[]
  /** The message in the log that records the removal. That is the successor itself unless channels are spared. */
  readonly record: number
}

/**
 * Takes the publishes to a log with `track_ids`. For each it gathers the facts, lets {@link decide}
 * choose whether the message is added, is a duplicate or supersedes another, and applies that.
 */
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
   * The uncommitted cancellations with `##unsent`, whose job never reached nsqd. Each gets a
   * finished record at the commit.
   */
  #unsent: number[] = []
  /**
   * The uncommitted replacements and cancellations that a paused topic will withhold, each with the
   * messages from which it takes its id. See {@link #listFreedIds}.
   */
  #withheld: { readonly sequence: number; readonly holders: readonly number[] }[] = []

  // The following fields describe the current publish, and are reused so that it allocates nothing.
  readonly #facts = new PublishFacts()
  #hasToken = false
  /** The pending messages that have the id under other keys. */
  #others: number[] | undefined
  /** The running messages that must end before the new message is delivered. */
  #runs = NO_RUNS

  constructor(pending: PendingIds, duplicates: Duplicates, intake: Appender) {
    this.pending = pending
    this.#duplicates = duplicates
    this.#intake = intake
  }

  /** Like `Intake.publish`, and also sets {@link result}. */
  publish(source: Buffer, start: number, end: number, delayMs: number, flags: number): number {
    const { pending } = this
    const duplicates = this.#duplicates
    const facts = this.#facts
    const hasHeaders = (flags & HAS_HEADERS) !== 0
    facts.recent = hasHeaders
      ? duplicates.firstOfWithHeaders(source, start, end)
      : duplicates.firstOf(source, start, end)
    const { id } = duplicates
    this.result = 'added'
    this.firstAttempt = 0
    if (id === undefined || pending.part.isExiting) {
      if ((flags & IS_PROBE) !== 0) return NOT_HERE
      const sequence = this.#intake.store(source, start, end, delayMs, flags)
      duplicates.stored(sequence)
      return sequence
    }
    if (pending.error !== undefined) throw diskFailure(pending.error)
    const headers = start + HEADERS_LENGTH_BYTES
    const body = hasHeaders ? headers + source.readUInt16BE(start) : headers
    this.#gatherFacts(id, source, headers, body, end, flags)

    const decision = decide(facts)
    if (decision === 'duplicate of pending' && hasHeaders && this.#followsStop(id)) {
      const replacement = asReplacementAfter(source, start, end, facts.earlier)
      if (replacement !== undefined)
        return this.publish(replacement, 0, replacement.length, delayMs, flags)
    }
    if (facts.action === 'add' && this.#isTaken(decision)) {
      const holder = facts.applied || facts.earlier || facts.recent
      return this.#repeated(holder, true)
    }
    switch (decision) {
      case 'repeated':
        if (facts.action === 'add') this.firstAttempt = facts.applied
        return this.#repeated(facts.applied)
      case 'duplicate of recent':
        return this.#repeated(facts.recent)
      case 'duplicate of pending':
        return this.#repeated(facts.earlier)
      case 'not here':
        return NOT_HERE
      case 'passes id on':
        this.#passIdOn(id)
        return NOT_HERE
      case 'changed':
      case 'running':
        this.result = decision
        return pending.part.log.endSequence
      case 'store':
      case 'supersede':
      case 'supersede after run':
      case 'spare run':
      case 'too late':
        break
    }
    if (decision === 'supersede after run' && !facts.isAwaited)
      this.#runs = [...this.#runs, facts.earlier]
    const sequence = this.#store(decision, source, start, end, delayMs, flags)
    if (facts.action === 'cancel') this.#noteCancellation(sequence, source, headers, body)
    this.#updateWindow(id, sequence)
    if (decision !== 'store') this.result = 'replaced'
    const isCancelled = facts.action === 'cancel' && !isSet(MOVED, source, headers, body)
    const how = isCancelled ? 'cancelled' : 'replaced'
    if (decision !== 'store' && decision !== 'too late')
      this.#removeEarlier(sequence, how, decision === 'spare run')
    if (this.#others !== undefined) this.#removeOthers(this.#others, how)
    if (facts.action !== 'cancel') this.#giveId(sequence, isLate(decision))
    return sequence
  }

  // ---- The facts ------------------------------------------------------------------------------------------------

  /** Fills in {@link #facts} and the fields that go with them. In `source`, the headers span `headers`…`body`. */
  #gatherFacts(
    id: JsonValue,
    source: Buffer,
    headers: number,
    body: number,
    end: number,
    flags: number,
  ): void {
    const { pending } = this
    const facts = this.#facts
    const directive = directiveIn(source, headers, body)
    this.#hasToken = directive !== undefined
    facts.applied = directive === undefined ? 0 : this.#duplicates.findToken(source, directive)
    if (directive === CANCEL) facts.action = 'cancel'
    else facts.action = directive === REPLACE ? 'replace' : 'add'
    if (facts.applied > 0) return

    const earlier = this.#findEarlier(id)
    facts.earlier = earlier
    facts.isDoubtful = earlier > 0 && pending.doubtful.skip(earlier) !== earlier
    facts.isRunning = earlier > 0 && pending.isRunning(earlier)
    const mayFollow = facts.isRunning && facts.action !== 'cancel'
    facts.isStopping = mayFollow && pending.isStopping(earlier)
    facts.holdsKey =
      facts.isStopping && isBehindInKey(pending.part, earlier, source, [headers, body, end])
    facts.isAlsoWaiting = facts.isRunning && pending.isWaiting(earlier)
    // If the earlier message is itself a waiting replacement, the new message inherits the runs
    // that it waits for.
    const mayWait = facts.action === 'replace' && earlier > 0
    this.#runs = mayWait ? pending.replacedRuns.find(pending.table.hash) : NO_RUNS
    facts.hasAwaitedRuns = this.#runs.length > 0
    facts.isAwaited = facts.hasAwaitedRuns && this.#runs.includes(earlier)

    facts.isProbe = (flags & IS_PROBE) !== 0
    facts.wantsResult = (flags & WANTS_RESULT) !== 0
    facts.reusesId = facts.recent > 0 && isSet(REUSE, source, headers, body)
    facts.acceptsWait = facts.isRunning && isSet(AFTER, source, headers, body)
    facts.ordersReplacement =
      mayFollow &&
      facts.action === 'replace' &&
      !facts.wantsResult &&
      isBehindInKey(pending.part, earlier, source, [headers, body, end])
    facts.expectation = 'none'
    const mayExpect = (facts.isProbe || facts.wantsResult) && headers < body
    if (mayExpect && EXPECTS.find(source, headers, body)) {
      const expected = readSequence(source, EXPECTS.start, pending.part.idPrefixes, earlier)
      facts.expectation = earlier > 0 && expected === earlier ? 'met' : 'unmet'
    }
  }

  /** Whether an add would be discarded as a duplicate of other work. */
  #isTaken(decision: Rejection | Acceptance): boolean {
    const duplicates = this.#duplicates
    const { applied, recent, earlier } = this.#facts
    const { log } = this.pending.part
    // A token that comes with other content was copied from a received message, and marks no resend.
    if (decision === 'repeated') return applied === recent && duplicates.conflictsWith(recent, log)
    if (decision === 'duplicate of recent') return duplicates.conflictsWith(recent, log)
    return decision === 'duplicate of pending' && duplicates.conflictsWith(earlier, log)
  }

  /** Whether the only pending message with the id is stopping. A replacement would remove those of other keys too. */
  #followsStop({ bytes, start, end }: JsonValue): boolean {
    const { pending } = this
    if (!this.#facts.isStopping) return false
    return pending.pairs === undefined || pending.findAll(bytes, start, end).length === 1
  }

  /** Returns the pending message with an id, or 0, and sets {@link #others}. */
  #findEarlier(id: JsonValue): number {
    const { pending } = this
    const { pairs } = pending
    const { action } = this.#facts
    let earlier = pending.find(id.bytes, id.start, id.end)
    this.#others = undefined
    // Where ids count within a key, a plain publish is compared only with the message of its own
    // key. A replacement or cancellation applies to the messages of all keys.
    if (pairs !== undefined) {
      const sameKey = pairs.find(id, this.#duplicates.key, earlier)
      if (action === 'add') earlier = sameKey
      else if (earlier > 0) {
        this.#others = pending.findAll(id.bytes, id.start, id.end)
        earlier = this.#others.shift()!
      }
    }
    if (earlier === 0 || action === 'cancel') return earlier
    if (!pending.hasStopped(earlier)) return pending.isDying(earlier) ? 0 : earlier
    // Its cancellation will free the id.
    this.#facts.recent = 0
    return 0
  }

  // ---- Applying a decision --------------------------------------------------------------------------------------

  /**
   * Releases an id that passes to a message in another partition. If the new message is later
   * cancelled or discarded, the old message's id and finished record must not reappear.
   */
  #passIdOn(id: JsonValue): void {
    const { action, recent } = this.#facts
    if (action !== 'cancel') this.pending.part.reusedIds?.usedElsewhere(id)
    if (recent > 0) this.#intake.appendRecordOf(recent, 'freed')
  }

  /**
   * Appends the message, and returns its sequence number. This is the only step that can refuse
   * the publish, so nothing has changed before it.
   */
  #store(
    decision: Acceptance,
    source: Buffer,
    start: number,
    end: number,
    delayMs: number,
    flags: number,
  ): number {
    const intake = this.#intake
    const { action, earlier } = this.#facts
    if (decision === 'store' && action !== 'cancel') this.checkRoom()
    if (action === 'add') return intake.store(source, start, end, delayMs, flags)
    // A directive must not name a run that it comes too late for, or a restart would remove that
    // message everywhere.
    const isNamed = earlier > 0 && !isLate(decision)
    const superseded = isNamed ? intake.idOf(earlier) : NO_MESSAGE
    const ids = [superseded, ...this.#runs.map((run) => intake.idOf(run))]
    const message = withSupersededId(source, start, end, ids.join())
    if (action === 'cancel') return intake.storeCancellation(message, 0, message.length, flags)
    // Give the message a delay, because a channel can postpone only deferred messages.
    const waitMs = this.#runs.length > 0 ? Math.max(delayMs, 1) : delayMs
    const followsRun =
      this.#runs.length > 0 || (isNamed && this.pending.hasRunningChildren(earlier))
    return intake.store(
      message,
      0,
      message.length,
      waitMs,
      followsRun ? flags | FOLLOWS_RUN : flags,
    )
  }

  #noteCancellation(sequence: number, source: Buffer, headers: number, body: number): void {
    const { earlier, recent, reusesId } = this.#facts
    // Record an unsent job only if it would have been added. A duplicate would not have become a
    // job, and its record would hide the original's record.
    const wouldBeAdded = earlier === 0 && (recent === 0 || reusesId)
    if (wouldBeAdded && isSet(UNSENT, source, headers, body)) this.#unsent.push(sequence)
    this.pending.part.removals.omit(sequence)
  }

  /** Enters a stored message's id and token into the deduplication window. */
  #updateWindow(id: JsonValue, sequence: number): void {
    const duplicates = this.#duplicates
    const { action, recent } = this.#facts
    if (action !== 'add' && this.pending.part.isWithholding) {
      const holders = duplicates.findAll(Buffer.from(id.bytes.subarray(id.start, id.end)))
      this.#withheld.push({ sequence, holders })
    }
    if (action !== 'add') duplicates.releaseUnderAllKeys()
    if (action === 'cancel') duplicates.release(recent)
    else duplicates.stored(sequence, this.#hasToken)
    if (this.#hasToken) duplicates.storedToken(sequence)
  }

  /**
   * Takes the id from the earlier message, and has {@link committed} remove that message.
   *
   * @param sparesRun whether the channels that have it in flight keep it. The successor does not
   * name it then, so a record of its own says which channels those are.
   */
  #removeEarlier(sequence: number, how: Removal, sparesRun: boolean): void {
    const { pending } = this
    const { earlier, isRunning } = this.#facts
    const runs = this.#runs
    pending.part.log.forceWrite()
    const hash = pending.table.hash.slice()
    const spared = sparesRun ? pending.channelsRunning(earlier) : NO_CHANNELS
    const record = sparesRun ? this.#appendRecord(earlier, how, spared) : sequence
    this.#uncommitted.push({ sequence, earlier, how, hash, runs, spared, record })
    if (runs.length > 0) pending.replacedRuns.set(pending.table.hash, runs)
    if (!sparesRun)
      pending.withdraw(earlier, pending.pairs === undefined ? earlier : pending.table.findAgain())
    if (!isRunning) pending.pairs?.withdrawn.add(earlier)
  }

  /**
   * Makes a stored message the holder of its id.
   *
   * @param isShared whether the earlier message has the id too, because its run goes on.
   */
  #giveId(sequence: number, isShared: boolean): void {
    const { pending } = this
    const { pairs } = pending
    const { earlier } = this.#facts
    if (pairs !== undefined) {
      if (pairs.isRepeated) pending.offer(sequence, false, pending.table.findAgain())
      pairs.add(sequence)
    } else if (isShared) pending.offer(sequence, false, earlier)
    else pending.table.set(sequence)
  }

  /**
   * Removes the messages that have the last publish's id under other keys. The publish can name
   * only one message that it supersedes, so each of the others gets a cancellation record in the
   * same write. No limit applies to those records, since the publish is already accepted.
   */
  #removeOthers(others: readonly number[], how: Removal): void {
    const { pending } = this
    for (const earlier of others) {
      const isRunning = pending.isRunning(earlier)
      if (isRunning && !pending.isWaiting(earlier)) continue
      const spared = isRunning ? pending.channelsRunning(earlier) : NO_CHANNELS
      const record = this.#appendRecord(earlier, how, spared)
      const hash = pending.table.hash.slice()
      this.#uncommitted.push({
        sequence: record,
        earlier,
        how,
        hash,
        runs: NO_RUNS,
        spared,
        record,
      })
      if (isRunning) continue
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

  #repeated(first: number, isTaken = false): number {
    this.result = 'duplicate'
    return this.#intake.repeated(first, isTaken)
  }

  /** @throws {TopicFull} unless `max_tracked_ids` leaves room for `count` more ids. */
  checkRoom(count = 1): void {
    if (!this.pending.isFull(this.maxIds - count + 1)) return
    this.#intake.refusedCount += count
    throw new TopicFull(
      `topic ${this.pending.part.name} is full: it has max_tracked_ids=${this.maxIds} pending ids`,
    )
  }

  // ---- After the write ------------------------------------------------------------------------------------------

  /**
   * Saves in `topic.json` that the earlier messages have lost their ids. Usually the directive in the
   * log is enough for that, but a paused topic may drop what it withholds. The directives must be
   * durable first, or a power cut could keep the list and lose them.
   */
  #listFreedIds(): void {
    const { log, moves, removals } = this.pending.part
    const stored = this.#withheld.filter(({ sequence }) => log.exists(sequence))
    this.#withheld = []
    for (const { sequence, holders } of stored)
      for (const holder of holders) moves.add(holder, log, sequence)
    const freed = [...new Set(stored.flatMap(({ holders }) => holders))].toSorted((a, b) => a - b)
    if (freed.length > 0) moves.whenSynced(() => removals.free(freed.map((one) => [one, one + 1])))
  }

  /** Runs after the write and before any delivery. */
  committed(): void {
    if (this.#unsent.length > 0) this.#recordUnsent()
    if (this.#withheld.length > 0) this.#listFreedIds()
    if (this.#uncommitted.length > 0) this.#removeSuperseded()
    this.pending.awaitStoppedChildren()
  }

  /** Removes the messages that this turn has superseded. */
  #removeSuperseded(): void {
    const { pending } = this
    const all = this.#uncommitted
    const first = all[0]!.sequence
    this.#uncommitted = []
    pending.pairs?.withdrawn.clear()
    // One write contains all messages of a turn. If the first is missing, that write has failed, so
    // the earlier messages get their ids back.
    if (!pending.part.log.exists(first)) {
      for (const { earlier, hash } of all.toReversed()) {
        pending.table.set(earlier, hash)
        this.#duplicates.retain(earlier)
      }
      return
    }
    const { log } = pending.part
    const range: Range = [first, all.at(-1)!.record + 1]
    for (const how of REMOVALS) {
      const everywhere = all.filter((one) => one.how === how && one.spared.length === 0)
      pending.drop(
        everywhere.map(({ earlier }) => earlier),
        log,
        range,
        how,
      )
    }
    for (const { earlier, how, spared } of all)
      if (spared.length > 0) pending.drop([earlier], log, range, how, spared)
    for (const { runs, sequence } of all) if (runs.length > 0) pending.deliverAfter(runs, sequence)
  }

  #recordUnsent(): void {
    const { log, channels } = this.pending.part
    const stored = this.#unsent.filter((sequence) => log.exists(sequence))
    this.#unsent = []
    for (const { recorder } of channels.values()) {
      for (const sequence of stored) recorder?.add(sequence, 'cancelled')
    }
  }
}

/** Whether the earlier message is running, and keeps its id and its retries there. */
function isLate(decision: Acceptance): boolean {
  return decision === 'spare run' || decision === 'too late'
}
