// A request that has waited in a socket while nsqd was stalled may be one that its caller has given up,
// and has repeated on another node. See docs/dev/calls-across-nodes.md#calls-after-a-stall.

import type { Clock } from '@tsq/broker'

const TICK_MS = 1_000
/** By default, no library gives a request up sooner. */
const STALL_MS = 3_000
/** Long enough to accept the connections that have waited, and to read them. */
const DOUBT_MS = 1_000

export class StaleCalls {
  readonly #clock: Pick<Clock, 'now' | 'after'>
  #tickedMs = 0
  #doubtUntilMs = -Infinity
  #cancel!: () => void

  constructor(clock: Pick<Clock, 'now' | 'after'>) {
    this.#clock = clock
    this.#tickLater()
  }

  /** Whether a call that arrives now may have waited through a stall. */
  get arePossible(): boolean {
    // Input may be read before the overdue tick runs.
    this.#check()
    return this.#clock.now() < this.#doubtUntilMs
  }

  close(): void {
    this.#cancel()
  }

  #check(): void {
    const nowMs = this.#clock.now()
    if (nowMs - this.#tickedMs >= STALL_MS) this.#doubtUntilMs = nowMs + DOUBT_MS
  }

  #tickLater(): void {
    this.#tickedMs = this.#clock.now()
    this.#cancel = this.#clock.after(TICK_MS, () => {
      this.#check()
      this.#tickLater()
    })
  }
}
