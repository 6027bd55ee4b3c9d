import type { Clock } from '../../time/clock.ts'

/** The cursor stops while this many keys only wait for a consumer: a further key would wait for all of them anyway. */
export const MAX_READY_KEYS = 100_000
/** With this many keys ready, no few keys are holding up the others. */
export const MANY_KEYS = 2_048
/** How many other keys go before a requeued message while a fast channel delivers from its cursor. */
const AHEAD_OF_RETRY = 16
/** How long the delivery rate is measured for. */
const PERIOD_MS = 500
/** Deliveries per millisecond from which the cost of indexing matters. */
const FAST_RATE = 10

/**
 * Decides how far a channel with only `order_by` indexes beyond what its consumers can take.
 *
 * Looking ahead lets a new key pass the backlog of a few busy ones. But a message that is indexed costs about twice as much as
 * one that is delivered from the cursor. So the cursor runs ahead only while the backlog has few keys, or while the consumers
 * are so slow that the cost does not matter.
 */
export class Lookahead {
  /** Set to look as far ahead as possible once, unless the channel is fast. */
  isRequested = false
  readonly #clock: Clock
  /** The rate in the last period; `unknown` without consumers. */
  #pace: 'unknown' | 'slow' | 'fast' = 'unknown'
  #hasManyKeys = false
  #hasRetry = false
  /** The deliveries in this period, which begins with the first of them. */
  #delivered = 0
  #sinceMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  delivered(count: number): void {
    if (this.#delivered === 0) this.#sinceMs = this.#clock.now()
    this.#delivered += count
  }

  requeued(): void {
    this.#hasRetry = true
  }

  /** How many keys may be ready before the cursor stops. Call it once per turn. */
  limit(readyKeys: number, unread: number, hasConsumers: boolean): number {
    this.#measure(hasConsumers)
    if (readyKeys >= MANY_KEYS) this.#hasManyKeys = true
    if (unread <= 0 || readyKeys >= MAX_READY_KEYS || this.#pace === 'fast')
      this.isRequested = false
    if (this.#pace === 'slow' || this.isRequested) return MAX_READY_KEYS
    const hasRetry = this.#hasRetry
    this.#hasRetry = false
    // A fast channel delivers a short backlog within moments anyway.
    const staysAtCursor = this.#hasManyKeys || (this.#pace === 'fast' && unread < MANY_KEYS)
    if (!staysAtCursor) return MANY_KEYS
    return hasRetry ? AHEAD_OF_RETRY : 0
  }

  #measure(hasConsumers: boolean): void {
    const elapsedMs = this.#delivered === 0 ? 0 : this.#clock.now() - this.#sinceMs
    if (hasConsumers && elapsedMs < PERIOD_MS) return
    if (!hasConsumers) this.#pace = 'unknown'
    else this.#pace = this.#delivered >= FAST_RATE * elapsedMs ? 'fast' : 'slow'
    if (this.#pace !== 'fast') this.#hasManyKeys = false
    this.#delivered = 0
  }
}
