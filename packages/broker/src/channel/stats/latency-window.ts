import { Histogram } from '@tsq/protocol'

import type { Clock } from '../../time/clock.ts'

/**
 * End-to-end latencies over a sliding window. As in NSQ, it consists of two halves: the current and the previous one.
 */
export class LatencyWindow {
  readonly #clock: Clock
  readonly #halfMs: number
  #current = new Histogram()
  #previous = new Histogram()
  /** Latencies that have left the window. */
  readonly #past = new Histogram()
  #turnsAt: number

  constructor(clock: Clock, windowMs: number) {
    this.#clock = clock
    this.#halfMs = windowMs / 2
    this.#turnsAt = clock.now() + this.#halfMs
  }

  /**
   * @param publishedAt when the message was published, on the broker's clock.
   */
  record(publishedAt: number): void {
    const now = this.#clock.now()
    if (now >= this.#turnsAt) this.#turn(now)
    // A clock change, here or on the node that stored the message, may put the publish time in the future.
    this.#current.record(Math.max(0, now - publishedAt))
  }

  /** The latencies in the window. A copy. */
  recent(): Histogram {
    const now = this.#clock.now()
    if (now >= this.#turnsAt) this.#turn(now)
    const both = new Histogram()
    both.add(this.#previous)
    both.add(this.#current)
    return both
  }

  /** All latencies since the start. A copy. */
  total(): Histogram {
    const all = this.recent()
    all.add(this.#past)
    return all
  }

  #turn(now: number): void {
    const halves = Math.floor((now - this.#turnsAt) / this.#halfMs) + 1
    for (let i = 0; i < Math.min(halves, 2); i++) {
      this.#past.add(this.#previous)
      this.#previous.clear()
      const emptied = this.#previous
      this.#previous = this.#current
      this.#current = emptied
    }
    this.#turnsAt += halves * this.#halfMs
  }
}
