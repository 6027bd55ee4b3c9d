import type { Clock, Random, Timer } from './environment.ts'

/** Runs a task periodically, from a random start so that members are not synchronized. */
export class Schedule {
  readonly #clock: Clock
  readonly #waitMs: () => number
  readonly #run: (lateMs: number) => void
  #dueMs: number
  #timer: Timer

  /**
   * @param waitMs returns the current interval
   * @param run gets the delay relative to its due time
   */
  constructor(clock: Clock, random: Random, waitMs: () => number, run: (lateMs: number) => void) {
    this.#clock = clock
    this.#waitMs = waitMs
    this.#run = run
    this.#dueMs = clock.now() + random() * waitMs()
    this.#timer = this.#wait()
  }

  stop(): void {
    this.#timer.cancel()
  }

  #wait(): Timer {
    const nowMs = this.#clock.now()
    return this.#clock.after(Math.max(0, this.#dueMs - nowMs), () => {
      const lateMs = this.#clock.now() - this.#dueMs
      // Runs that were missed during a stall are skipped.
      this.#dueMs = this.#dueMs + Math.max(this.#waitMs(), lateMs)
      this.#timer = this.#wait()
      this.#run(lateMs)
    })
  }
}
