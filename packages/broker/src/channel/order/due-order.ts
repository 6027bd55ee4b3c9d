// Hot: checked for every message of a channel with `order_by`.

import type { Clock } from '../../time/clock.ts'
import { EXACT_TO_MS, publishedMsAt } from '../../log/reading/frame-time.ts'
import type { ChannelState } from '../state.ts'
import { TimeHeap } from '../queues.ts'
import { JOINING } from './index/states.ts'
import type { KeyIndex } from './index/key-index.ts'

/** A timer may be this much later than its due time on the wall clock, which counts whole milliseconds. */
const TIMER_SLACK_MS = 2
/** Within this, the log's due time counts, since converting between clocks could reorder equal times. */
const MAX_DRIFT_MS = 1_000

/**
 * Merges delayed publishes into the order of the log.
 *
 * A key's order is never stored, so it must follow from the log and due times: a delayed publish goes before the first later message
 * that was published at or after its due time. Delayed publishes with the same due time go in publish order. A message that is
 * due therefore waits here until the index has reached that point of the log, or the end. Conversely, a message is not indexed
 * while the timer of an earlier due time has yet to fire.
 */
export class DueOrder {
  readonly #index: KeyIndex
  readonly #state: Pick<ChannelState, 'window' | 'times' | 'dueTimes' | 'wakeups'>
  readonly #clock: Clock
  /** The messages in the state `JOINING`, by due time in Unix ms. */
  readonly #joining = new TimeHeap()
  /** The due time of a timer that is about to fire, in Unix ms, or Infinity. */
  #timerMs = Infinity

  constructor(index: KeyIndex, state: ChannelState, clock: Clock) {
    this.#index = index
    this.#state = state
    this.#clock = clock
  }

  get count(): number {
    return this.#joining.length
  }

  /** Must be called at the start of each turn. */
  readTimer(): void {
    const { times, dueTimes } = this.#state
    const { nextDue } = times
    const isNear = nextDue < Infinity && nextDue <= this.#clock.now() + TIMER_SLACK_MS
    this.#timerMs = isNear ? Math.round(nextDue + dueTimes.offsetMs()) : Infinity
  }

  add(sequence: number, publishedDueMs: number): void {
    this.#joining.push(this.dueMsOf(sequence, publishedDueMs), sequence)
  }

  /**
   * When a delayed publish came due, in Unix ms.
   *
   * @param publishedDueMs the due time in the log. A promotion has given the channel an earlier one.
   */
  dueMsOf(sequence: number, publishedDueMs: number): number {
    const { window, dueTimes } = this.#state
    const deadline = window.deadlineOf(sequence)
    const ownMs = deadline === 0 ? Infinity : Math.round(deadline + dueTimes.offsetMs())
    const dueMs = ownMs < publishedDueMs - MAX_DRIFT_MS ? ownMs : publishedDueMs
    // If the clock has been set back, the due time is in the future, although the delay is over.
    return Math.min(dueMs, this.#clock.wallMs())
  }

  /** Whether no delayed publish can go before the message whose frame is at `offset`. */
  isClear(bytes: Buffer, offset: number): boolean {
    const dueMs = Math.min(this.#timerMs, this.#joining.peekTime())
    return dueMs === Infinity || publishedMsAt(bytes, offset) + EXACT_TO_MS < dueMs
  }

  /**
   * Takes one step towards indexing a message.
   *
   * @param publishedMs Infinity for the end of the log.
   * @returns `joined` if a delayed publish went first, `wait` if the channel now waits for a timer, and otherwise `clear`.
   */
  stepBefore(sequence: number, publishedMs: number): 'joined' | 'wait' | 'clear' {
    const joining = this.#joining
    const reachedMs = publishedMs + EXACT_TO_MS
    const isReached = joining.length > 0 && joining.peekTime() <= reachedMs
    if (isReached && joining.peekSequence() < sequence && joining.peekTime() < this.#timerMs) {
      const next = joining.pop()
      // It may have been dropped meanwhile.
      if (this.#index.entries.stateOf(next) === JOINING) this.#index.join(next, 'last')
      return 'joined'
    }
    if (this.#timerMs === Infinity || this.#timerMs > reachedMs) return 'clear'
    this.#state.wakeups.waitForTimer()
    return 'wait'
  }

  clear(): void {
    this.#joining.clear()
  }
}
