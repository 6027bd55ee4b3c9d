import type { Exchange } from '../http/exchange.ts'
import { CLOCK_STEP_US } from './source/exchange-order.ts'

/** Turns the times of a recording into the time since its start, which continues where the clock was set back. */
export class RecordedClock {
  /** How often the clock was set back, and by how many microseconds in all. */
  steps = 0
  backUs = 0
  readonly #minStepUs: number
  #firstAt = Number.NaN
  #latestAt = 0
  /** The size of a step that only the previous time has shown; otherwise 0. */
  #unconfirmedUs = 0

  /** @param minStepUs a record that is further behind the latest one shows that the clock was set back */
  constructor(minStepUs: number) {
    this.#minStepUs = minStepUs
  }

  get hasBegun(): boolean {
    return !Number.isNaN(this.#firstAt)
  }

  /**
   * @param at in microseconds
   * @param knownUntil a later time of the same record. One that lasted until the present is slow, and shows no step.
   */
  elapsedUs(at: number, knownUntil = at): number {
    if (Number.isNaN(this.#firstAt)) this.#firstAt = this.#latestAt = at
    if (this.#unconfirmedUs > 0 && at >= this.#latestAt + this.#unconfirmedUs) {
      // The previous record was only late.
      this.steps -= 1
      this.backUs -= this.#unconfirmedUs
    }
    this.#unconfirmedUs = 0
    if (Math.max(at, knownUntil) < this.#latestAt - this.#minStepUs) {
      this.#unconfirmedUs = this.#latestAt - at
      this.steps += 1
      this.backUs += this.#unconfirmedUs
      this.#latestAt = at
    } else if (at > this.#latestAt) this.#latestAt = at
    return at - this.#firstAt + this.backUs
  }
}

export class ExchangeClock extends RecordedClock {
  constructor() {
    super(CLOCK_STEP_US)
  }

  /** An unanswered request is recorded when its connection closes, which may be much later. */
  beganUs({ request, response }: Exchange): number {
    return this.elapsedUs(request.beganAt, response?.endedAt ?? Infinity)
  }
}

/** Whether a record is within `--skip` and `--for`. A late one from before the first counts as the first. */
export function isInWindow(elapsedUs: number, skipMs: number, lengthMs: number): boolean {
  const playedMs = Math.max(0, elapsedUs) / 1_000 - skipMs
  return playedMs >= 0 && (lengthMs === 0 || playedMs < lengthMs)
}
