import { ManualClock } from '../../src/in-memory/manual-clock.ts'

/** A clock that advances a little on every read, as if work took time. */
export class WorkingClock extends ManualClock {
  /** How much time each read takes. */
  costMs = 0
  /** How often a timer was set. */
  timers = 0
  #workedMs = 0

  override now(): number {
    this.#workedMs += this.costMs
    return super.now() + this.#workedMs
  }

  override after(ms: number, run: () => void): () => void {
    this.timers += 1
    return super.after(ms, run)
  }
}
