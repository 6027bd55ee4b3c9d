// Hot: runs for every slice that is delivered.

import { frameBytesAt } from '@tsq/protocol'

import { isParentTime, PARENT_DUE_MS, requiredChildrenAt } from '../../log/parents.ts'
import type { Clock } from '../../time/clock.ts'
import { WAITING } from '../../window/cells.ts'
import type { Subscriber } from '../consumers/subscriber.ts'
import type { ChannelState } from '../state.ts'
import { type Expiry, isOver, MAX_PASSES } from './expiry.ts'
import { MAX_SLICE_BYTES } from './fresh-frames.ts'

/**
 * What happens to a message whose turn has come. `skip`: sampling drops the message. `expire`: the
 * message is dropped or dead-lettered, according to `when_expired`. `filter`: the message does not
 * match the channel's filter. `await children`: the message is a parent, and goes back to waiting
 * until its children are known to have succeeded.
 */
export type ScreeningResult = 'deliver' | 'skip' | 'expire' | 'filter' | 'await children'
type Rejection = Exclude<ScreeningResult, 'deliver'>

/**
 * Decides whether a message whose turn has come is delivered, skipped or expired, and removes the
 * messages that are not delivered. First deliveries, redeliveries and the key index all use this
 * class.
 *
 * A rule that depends only on the message belongs in `#judge` and `#mayReject`, and then applies on
 * every path. Sampling depends on the subscriber, so it applies only once a subscriber has been
 * chosen. `ChannelFilter` runs ahead of this class, which asks the filter only about messages that
 * it has not checked yet.
 */
export class Screening {
  readonly #state: ChannelState
  readonly #expiry: Expiry
  readonly #clock: Clock
  readonly #random: () => number
  readonly #onChanged: () => void
  /**
   * The wall clock for the current run of messages, or 0 if the clock has not been read yet. Most
   * messages with headers have no TTL, and then the clock need not be read at all.
   */
  #nowMs = 0

  /** @param onChanged called when the channel needs a new checkpoint. */
  constructor(
    state: ChannelState,
    expiry: Expiry,
    shared: { readonly clock: Clock; readonly random: () => number },
    onChanged: () => void,
  ) {
    this.#state = state
    this.#expiry = expiry
    this.#clock = shared.clock
    this.#random = shared.random
    this.#onChanged = onChanged
  }

  // ---- The rules ------------------------------------------------------------------------------------------------

  /**
   * Whether `#judge` can reject any message with, or without, headers. If not, a run is sent
   * without being read.
   */
  #mayReject(hasHeaders: boolean): boolean {
    return this.#expiry.mayExpire(hasHeaders)
  }

  /**
   * Applies the rules that hold for any subscriber to the frame at `offset`.
   *
   * @param dueMs when a deferred message came due, in Unix ms. The message's TTL starts then.
   */
  #judge(bytes: Buffer, offset: number, hasHeaders: boolean, dueMs: number): ScreeningResult {
    const ttlMs = this.#expiry.ttlAt(bytes, offset, hasHeaders)
    if (ttlMs === Infinity) return 'deliver'
    this.#nowMs ||= this.#clock.wallMs()
    return isOver(bytes, offset, ttlMs, this.#nowMs, dueMs, this.#clock) ? 'expire' : 'deliver'
  }

  /** Whether every message that passes the other rules is for this subscriber. */
  takesAll(subscriber: Subscriber): boolean {
    return subscriber.sampleRate === 0
  }

  /**
   * Applies sampling to a message that has passed the other rules. Each call draws a new random
   * number, as in NSQ.
   */
  sample(subscriber: Subscriber): ScreeningResult {
    const isTaken = this.takesAll(subscriber) || this.#random() * 100 < subscriber.sampleRate
    return isTaken ? 'deliver' : 'skip'
  }

  // ---- Single messages ------------------------------------------------------------------------------------------

  /** Applies all rules to a message that is held, or waits for another delivery. */
  verdictFor(
    subscriber: Subscriber,
    sequence: number,
    bytes: Buffer,
    offset: number,
    hasHeaders: boolean,
    dueMs: number,
  ): ScreeningResult {
    const { filter } = this.#state.messages
    if (filter?.rejects(sequence, bytes, offset, hasHeaders, dueMs) === true) return 'filter'
    this.#nowMs = 0
    const verdict = this.#judge(bytes, offset, hasHeaders, dueMs)
    if (verdict !== 'deliver') return verdict
    // The retry or rerun of a parent is for a single channel, which a negative due time marks.
    const mayBeParent = hasHeaders && (dueMs < 0 || isParentTime(dueMs))
    if (mayBeParent && this.#isUnjudgedParent(sequence, bytes, offset)) return 'await children'
    return this.sample(subscriber)
  }

  /** A verdict on a parent's children is not stored, so a restart asks for it again. */
  #isUnjudgedParent(sequence: number, bytes: Buffer, offset: number): boolean {
    if (this.#state.messages.families?.mayRun(sequence) === true) return false
    return requiredChildrenAt(bytes, offset) !== undefined
  }

  #awaitChildren(parent: number): void {
    const { window, messages } = this.#state
    if (window.stateOf(parent) !== WAITING) messages.move(parent, WAITING)
    messages.order?.returned(parent)
    messages.defer(parent, PARENT_DUE_MS)
  }

  /**
   * How many more unread or held messages may be rejected in this way now. The channel gets a turn
   * whenever the number grows.
   */
  roomTo(rejection: Rejection): number {
    return rejection === 'expire' ? this.#expiry.room : Infinity
  }

  /** Removes a message that is held, or has been taken from the redelivery queue. */
  reject(sequence: number, rejection: Rejection): void {
    if (rejection === 'expire') this.#expiry.expire(sequence)
    else if (rejection === 'await children') this.#awaitChildren(sequence)
    else this.#state.messages.settle(sequence, rejection === 'filter' ? 'filtered' : 'dropped')
    if (rejection === 'skip') this.#state.counts.sampled += 1
    if (rejection === 'filter') this.#state.messages.filterHistory?.addRemoved(sequence)
    this.#onChanged()
  }

  // ---- Runs at the cursor ---------------------------------------------------------------------------------------

  /** Removes the `count` messages at the cursor. */
  rejectNext(count: number, rejection: Rejection): void {
    if (rejection === 'expire') this.#expiry.expireNext(count)
    else this.#state.messages.discardNext(count, 'dropped')
    if (rejection === 'skip') this.#state.counts.sampled += count
    this.#onChanged()
  }

  /**
   * Moves the cursor to the next message to deliver, and removes the rejected messages on the way.
   *
   * @returns the end of the run of frames that begins at the cursor, or 0 if no run is available
   * now. The run's later messages must still be checked with {@link countDeliverable}.
   */
  seek(released: number): number {
    const { fresh, window, wakeups } = this.#state
    for (let left = MAX_PASSES; left > 0;) {
      const end = fresh.seek(released)
      if (end === 0) return 0
      const chunk = fresh.chunk!
      const hasHeaders = chunk.hasHeaders(window.cursor)
      this.#nowMs = 0
      const verdict = this.#judge(chunk.bytes, fresh.offset, hasHeaders, 0)
      if (verdict === 'deliver') return end
      const max = Math.min(end - window.cursor, left, this.roomTo(verdict))
      if (max === 0) {
        wakeups.restCursor()
        return 0
      }
      const count = fresh.take(this.#countAlike(verdict, hasHeaders, max))
      this.rejectNext(count, verdict)
      left -= count
    }
    wakeups.yieldCursor()
    return 0
  }

  /**
   * Counts how many of the `max` messages at the cursor come before the first rejected one. The
   * count may stop at the end of a slice.
   */
  countDeliverable(max: number): number {
    const { fresh, window } = this.#state
    const hasHeaders = fresh.chunk!.hasHeaders(window.cursor)
    if (!this.#mayReject(hasHeaders)) return max
    this.#nowMs = 0
    return this.#countAlike('deliver', hasHeaders, max)
  }

  /**
   * Counts the consecutive messages at the cursor that get this result, within one slice. Each
   * message is checked, since their TTLs may differ and the clock may have been set back between
   * them.
   */
  #countAlike(verdict: ScreeningResult, hasHeaders: boolean, max: number): number {
    const { chunk, offset } = this.#state.fresh
    const { bytes } = chunk!
    let count = 0
    for (let at = offset; count < max && at - offset < MAX_SLICE_BYTES; count++) {
      if (this.#judge(bytes, at, hasHeaders, 0) !== verdict) break
      at += frameBytesAt(bytes, at)
    }
    return count
  }

  /** Dead-letters some of the unread messages in expired segments, without waiting for a consumer. */
  passExpiredSegments(released: number): void {
    const expiry = this.#expiry
    const { window, wakeups } = this.#state
    if (expiry.unreadEnd === 0 || !wakeups.mayMoveCursor) return
    const end = Math.min(expiry.unreadEnd, released)
    const hasDeliverable = this.seek(end) !== 0
    if (hasDeliverable || window.cursor >= end) expiry.unreadEnd = 0
    this.#onChanged()
  }
}
