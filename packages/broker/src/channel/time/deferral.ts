// Hot: runs for every slice that is delivered.

import type { Clock } from '../../time/clock.ts'
import { Holes } from '../../log/holes.ts'
import { isForAnother } from '../../log/single-channel.ts'
import type { TopicLog } from '../../log/topic-log.ts'
import type { DueTimes } from './due-times.ts'
import type { Messages } from '../messages.ts'
import { FOR_DEFERRED_SCAN, type Wakeups } from '../wakeups.ts'
import { DEFERRED, DUE } from '../../window/cells.ts'
import { SequenceSet } from '../../window/sequence-set.ts'
import type { WindowView } from '../../window/window.ts'

/** When a jump skips more deferred messages than this, the rest of the set is copied instead of deleting them one by one. */
const MAX_REMOVED = 16_384

interface DeferralState {
  readonly log: TopicLog
  readonly window: WindowView
  readonly messages: Messages
  readonly wakeups: Wakeups
  readonly dueTimes: DueTimes
}

interface Known {
  readonly ahead: SequenceSet
  readonly absorbed: number
  readonly scanned: number
}

interface DeferralContext {
  readonly clock: Clock
  /** The pseudo due time that marks messages addressed to this channel only. */
  readonly singleChannelMarker: number
  onAbsorbed(): void
  onDue(sequence: number): void
}

/**
 * Tracks the deferred messages ahead of a channel's cursor. In the log they are interleaved with other messages, but
 * they are added to the window ("absorbed") at commit time, so that they come due on time however far the cursor lags.
 * The cursor later skips them.
 *
 * After a seek, a restart or a pause of the topic they are found by scanning the log, one step per turn.
 */
export class Deferral {
  /** Every deferred message with a lower sequence number is in the window, or settled. */
  absorbedSequence: number
  /** The deferred and single-channel messages ahead of the cursor, settled or not, as far as the scan has come. */
  ahead = new SequenceSet()
  /** Where the scan continues; Infinity if there is nothing to scan. */
  #scanSequence = Infinity
  /** Released messages that the scan has yet to add to `message_count`. */
  readonly #uncounted = new Holes()
  readonly #log: TopicLog
  readonly #window: WindowView
  readonly #messages: Messages
  readonly #wakeups: Wakeups
  readonly #dueTimes: DueTimes
  readonly #context: DeferralContext
  /** After a seek, messages below are delivered in log order if they came due before `#inPlaceMs` or are for this channel only. */
  #inPlaceEnd = 0
  /** Unix ms. */
  #inPlaceMs = 0

  constructor(
    { log, window, messages, wakeups, dueTimes }: DeferralState,
    context: DeferralContext,
  ) {
    this.#messages = messages
    this.#wakeups = wakeups
    this.#log = log
    this.#window = window
    this.#dueTimes = dueTimes
    this.#context = context
    this.absorbedSequence = window.cursor
  }

  get aheadCount(): number {
    return this.ahead.count
  }

  /** False during a scan. Some deferred messages are still counted as waiting then, and the cursor must not jump over them. */
  get isComplete(): boolean {
    return this.#scanSequence === Infinity
  }

  /** The exclusive end of the deliverable messages; at most `released`. */
  limit(released: number): number {
    return this.isComplete ? released : Math.min(released, this.absorbedSequence)
  }

  /** The exclusive end of the messages for which {@link ahead} is complete; at most `released`. */
  scannedBelow(released: number): number {
    return Math.min(this.#scanSequence, released)
  }

  /** Adds a message that has just been committed and counted as received. */
  register(sequence: number, dueMs: number): void {
    if (isForAnother(dueMs, this.#context.singleChannelMarker)) this.#messages.countReceived(-1)
    // Earlier messages must be absorbed first.
    if (this.isComplete) this.#track(sequence, dueMs, 0)
  }

  // ---- Scanning -------------------------------------------------------------------------------------------------

  /** Scans from the cursor on. A long scan continues in later turns. */
  scanAll(released: number): void {
    this.ahead.clear()
    this.#scanSequence = this.#window.cursor
    this.continueScan(released)
  }

  /** Adds messages that were released after their commit, end exclusive, to the scan. */
  scanReleased(from: number, to: number): void {
    this.#uncounted.add(from, to)
    if (!this.isComplete) return
    this.#scanSequence = from
    this.absorbedSequence = Math.max(this.absorbedSequence, from)
  }

  /** Scans the log for a few milliseconds, and requests a turn for the rest. */
  continueScan(released: number): void {
    if (this.#scanStep(released)) this.#wakeups.requestTurn()
  }

  /** Returns whether another step can follow now. */
  #scanStep(released: number): boolean {
    if (this.isComplete || this.#wakeups.isWaitingForDisk(FOR_DEFERRED_SCAN)) return false
    const log = this.#log
    const from = Math.max(this.#scanSequence, this.#window.cursor)
    const to = Math.min(log.endOfDeferredStep(from), released)
    const uncounted = this.#uncounted
    const { droppedAhead } = this.#window
    const omitted = new Holes()
    let received = 0
    const visit = (sequence: number, dueMs: number, publishedMs: number): void => {
      if (!log.exists(sequence)) return
      // A replay drops the messages that it omits without waiting for this scan. Those that turn out
      // to be deferred move from `droppedAhead` to `ahead`, since counts assume that none is in both.
      if (droppedAhead.skip(sequence) > sequence) {
        omitted.add(sequence, sequence + 1)
        this.ahead.add(sequence)
        this.absorbedSequence = Math.max(this.absorbedSequence, sequence + 1)
        return
      }
      const isOthers = isForAnother(dueMs, this.#context.singleChannelMarker)
      if (isOthers && uncounted.skip(sequence) > sequence) received -= 1
      this.#track(sequence, dueMs, publishedMs)
    }
    const isRead = log.forEachDeferred(from, visit, to)
    if (!omitted.isEmpty) droppedAhead.subtract(omitted)
    if (!isRead) {
      this.#wakeups.waitForDisk(FOR_DEFERRED_SCAN)
      return false
    }
    this.#messages.countReceived(received + this.#takeUncounted(to))
    this.absorbedSequence = Math.max(this.absorbedSequence, to)
    this.#scanSequence = to < released ? to : Infinity
    return !this.isComplete
  }

  /** Scans up to `end` without a pause, as far as the log can be read now. */
  scanBelow(end: number, released: number): void {
    while (this.#scanSequence < end && this.#scanStep(released));
  }

  /** Adds the messages that the scan has not reached to `message_count`, even those that are for other channels. */
  countUnscanned(): void {
    this.#messages.countReceived(this.#takeUncounted(Infinity))
  }

  #takeUncounted(end: number): number {
    const ranges = this.#uncounted.ranges()
    let count = 0
    this.#uncounted.clear()
    for (const [from, to] of ranges) {
      count += this.#log.countBetween(from, Math.min(to, end))
      this.#uncounted.add(Math.max(from, end), to)
    }
    return count
  }

  /** @param publishedMs 0 for just now. */
  #track(sequence: number, dueMs: number, publishedMs: number): void {
    if (sequence >= this.#window.cursor) this.ahead.add(sequence)
    if (sequence < this.absorbedSequence) return
    this.absorbedSequence = sequence + 1
    // The cursor skips it, like a deferred message that has been finished.
    if (isForAnother(dueMs, this.#context.singleChannelMarker)) return
    if (sequence < this.#inPlaceEnd && dueMs <= this.#inPlaceMs) {
      this.#messages.add(sequence, DUE)
    } else if (dueMs < 0) {
      this.#messages.add(sequence, DEFERRED)
      this.#context.onDue(sequence)
    } else {
      this.#messages.add(sequence, DEFERRED)
      this.#dueTimes.defer(sequence, dueMs, this.#dueTimes.offsetFor(publishedMs))
    }
    this.#context.onAbsorbed()
  }

  // ---- Moving the cursor ----------------------------------------------------------------------------------------

  /** Whether the message at the cursor is known to be deferred. Does not read the log. */
  isAtCursor(): boolean {
    const { cursor, stragglers } = this.#window
    return this.ahead.has(cursor) || (!this.isComplete && stragglers.find(cursor) !== -1)
  }

  /** Moves the cursor past a deferred message. Returns whether that made the message deliverable. */
  pass(): boolean {
    const { cursor } = this.#window
    this.#messages.pass(1)
    this.ahead.delete(cursor)
    return this.#release(cursor)
  }

  #release(sequence: number): boolean {
    if (this.#messages.countOf(DUE) === 0 || this.#window.stateOf(sequence) !== DUE) return false
    this.#context.onDue(sequence)
    return true
  }

  /** Moves the cursor far ahead. The scan must have covered the messages that it passes. */
  jumpTo(sequence: number): void {
    const { ahead } = this
    this.#messages.jumpTo(sequence)
    for (
      let at = ahead.next();
      at < sequence && this.#messages.countOf(DUE) > 0;
      at = ahead.next(at + 1)
    ) {
      this.#release(at)
    }
    if (ahead.countIn(0, sequence) > MAX_REMOVED) this.ahead = ahead.slice(sequence)
    else this.forget(0, sequence)
  }

  /** The messages of the range, end exclusive, are no longer ahead of the cursor, or no longer exist. */
  forget(from: number, to: number): void {
    const { ahead } = this
    for (let at = ahead.next(from); at < to; at = ahead.next(at + 1)) ahead.delete(at)
  }

  /** What it knows of the messages below `end`, for {@link resumeFrom}. */
  knownBelow(end: number): Known {
    const absorbed = Math.min(this.absorbedSequence, end)
    return { ahead: this.ahead.slice(0, end), absorbed, scanned: Math.min(this.#scanSequence, end) }
  }

  /** For a window that was copied from this or another channel of the topic. */
  resumeFrom({ ahead, absorbed, scanned }: Known): void {
    this.ahead = ahead
    this.absorbedSequence = absorbed
    this.#scanSequence = scanned
  }

  /** For a seek: messages that are already due are delivered in log order. */
  replay(released: number): void {
    this.#inPlaceMs = this.#context.clock.wallMs()
    this.#inPlaceEnd = released
  }

  /** Forgets all deferred messages below `released`. */
  clear(released: number): void {
    this.countUnscanned()
    this.ahead.clear()
    this.#scanSequence = Infinity
    this.absorbedSequence = Math.max(this.absorbedSequence, released)
  }
}
