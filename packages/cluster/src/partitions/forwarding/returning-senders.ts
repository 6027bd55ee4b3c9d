// Hot: told of every forwarded message. See docs/dev/partitions.md#waiting-for-a-fuller-record.

import type { Clock } from '@tsq/broker'

import type { Sender } from './sender.ts'

/** Senders have this many times the last batch's round trip to return, within these limits. */
const ROUND_TRIPS = 1.5
const MIN_WAIT_MS = 2
const MAX_WAIT_MS = 10
/** A sender is expected from this score on. A late return halves the score, so one is forgiven. */
const EXPECTED_SCORE = 8
const MAX_SCORE = 2 * EXPECTED_SCORE

/** Unique across forwarders, since a sender may use several. */
let lastRound = 0

/**
 * Lets a forwarder wait for the senders that it has just answered and that will publish again at once.
 * Without the wait, the first of them would take the next batch, and the others would wait for a whole record.
 */
export class ReturningSenders {
  readonly #clock: Pick<Clock, 'now' | 'after' | 'soon'>
  #round = -1
  #untilMs = 0
  #missing = 0
  #onComplete: (() => void) | undefined

  constructor(clock: Pick<Clock, 'now' | 'after' | 'soon'>) {
    this.#clock = clock
  }

  /** Call with the sender of each message of a batch that has its response. */
  answered(senders: readonly Sender[], roundTripMs: number): void {
    const round = (this.#round = ++lastRound)
    const waitMs = Math.min(Math.max(roundTripMs * ROUND_TRIPS, MIN_WAIT_MS), MAX_WAIT_MS)
    this.#untilMs = this.#clock.now() + waitMs
    this.#missing = 0
    for (const { habit } of senders) {
      if (habit === undefined || habit.round === round) continue
      habit.round = round
      if (habit.score >= EXPECTED_SCORE) this.#missing += 1
    }
  }

  /** Call with the sender of each new message. */
  added({ habit }: Sender): void {
    if (habit === undefined) return
    const { score, round } = habit
    habit.round = 0
    if (round === 0) habit.score = 0
    else if (round !== this.#round || this.#clock.now() > this.#untilMs) habit.score >>= 1
    else habit.score = Math.min(score + 1, MAX_SCORE)
    if (round === this.#round && score >= EXPECTED_SCORE && --this.#missing === 0)
      this.#onComplete?.()
  }

  /** Resolves once the expected senders have returned, or their time is up. Undefined if that is so already. */
  complete(): Promise<void> | undefined {
    const leftMs = this.#missing === 0 ? 0 : this.#untilMs - this.#clock.now()
    if (leftMs <= 0) return undefined
    return new Promise((resolve) => {
      const end = (): void => {
        this.#onComplete = undefined
        cancel()
        // Other connections may have been read by then.
        this.#clock.soon(resolve)
      }
      const cancel = this.#clock.after(leftMs, end)
      this.#onComplete = end
    })
  }
}
