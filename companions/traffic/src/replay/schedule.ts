export interface ScheduleOptions {
  /** The speed relative to the recording; infinite for no waiting. */
  readonly speed: number
  /** Longer pauses, measured in replay time, are shortened to this; infinite to keep all. */
  readonly maxGapMs: number
  /** Rate limits per second; infinite for none. */
  readonly maxPublishes: number
  readonly maxBytes: number
}

/**
 * Computes when each publish is due. Times are relative to the start rather than to the previous publish, so delays do
 * not accumulate and a late replay catches up.
 */
export class Schedule {
  /** Whether the latest one has an earlier timestamp than a previous one. */
  isOutOfOrder = false
  readonly #speed: number
  /** The longest pause, in microseconds of capture time. */
  readonly #maxGapUs: number
  readonly #maxPublishes: number
  readonly #maxBytes: number
  readonly #startMs: number
  #firstAt = Number.NaN
  #lastAt = 0
  /** Capture time cut from long pauses, in microseconds. */
  #leftOut = 0
  /** The earliest time that the rate limits allow. */
  #freeMs: number

  constructor({ speed, maxGapMs, maxPublishes, maxBytes }: ScheduleOptions, startMs: number) {
    this.#speed = speed
    this.#maxGapUs = maxGapMs * 1_000 * speed
    this.#maxPublishes = maxPublishes
    this.#maxBytes = maxBytes
    this.#startMs = startMs
    this.#freeMs = startMs
  }

  /**
   * @param at from a `RecordedClock`, in microseconds. It decreases only for a late record.
   * @returns the due time, on the clock of `startMs`
   */
  dueMs(at: number, bytes: number): number {
    if (Number.isNaN(this.#firstAt)) this.#firstAt = this.#lastAt = at
    const maxGapUs = this.#maxGapUs
    if (at - this.#lastAt > maxGapUs) this.#leftOut += at - this.#lastAt - maxGapUs
    this.isOutOfOrder = at < this.#lastAt
    this.#lastAt = Math.max(this.#lastAt, at)
    const recordedMs = (at - this.#firstAt - this.#leftOut) / 1_000
    const dueMs = Math.max(this.#startMs + recordedMs / this.#speed, this.#freeMs)
    const takenMs = Math.max(1_000 / this.#maxPublishes, (1_000 * bytes) / this.#maxBytes)
    if (takenMs > 0) this.#freeMs = dueMs + takenMs
    return dueMs
  }
}
