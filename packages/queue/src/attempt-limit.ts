// A queue's `max_attempts`, as this instance knows it. An operator or another instance may change
// it at any time. nsqd then reports it before the next lease. For workers without leases, it is also
// read again while handlers depend on it.

/** The setting is read at most this often. */
const FRESH_MS = 1_000

export class AttemptLimit {
  readonly #read: () => Promise<string | undefined>
  readonly #nowMs: () => number
  #value = 0
  #readAtMs = -Infinity
  #isUsed = false
  #isReading = false

  constructor(read: () => Promise<string | undefined>, nowMs: () => number) {
    this.#read = read
    this.#nowMs = nowMs
  }

  /** 0 for no limit. */
  get value(): number {
    this.#isUsed = true
    this.refresh()
    return this.#value
  }

  /** @param setting as nsqd has just reported it. */
  update(setting: string | number | undefined): void {
    this.#value = Number(setting ?? this.#value)
    this.#readAtMs = this.#nowMs()
  }

  /** Reads the setting in the background, unless it is fresh or nothing has ever used it. */
  refresh(): void {
    if (!this.#isUsed || this.#isReading || Math.abs(this.#nowMs() - this.#readAtMs) < FRESH_MS)
      return
    void this.#readAgain()
  }

  async #readAgain(): Promise<void> {
    this.#isReading = true
    const before = this.#value
    // The clients report an nsqd that is down. Until it is back, the last value is the best one.
    const setting = await this.#read().catch(() => undefined)
    // A change that nsqd has reported meanwhile may be newer than this response.
    this.update(this.#value === before ? setting : undefined)
    this.#isReading = false
  }
}
