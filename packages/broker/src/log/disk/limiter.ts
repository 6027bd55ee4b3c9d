/** Limits how many asynchronous operations run at once. The others start in the order in which they were added. */
export class Limiter {
  readonly #waiting = new Set<() => void>()
  #free: number
  #isStarting = false

  constructor(limit: number) {
    this.#free = limit
  }

  /** @param start must lead to exactly one call of {@link release}, which it may make at once. */
  run(start: () => void): void {
    this.#waiting.add(start)
    this.#startWaiting()
  }

  release(): void {
    this.#free += 1
    this.#startWaiting()
  }

  #startWaiting(): void {
    // Operations that end at once would otherwise recurse as deep as the queue is long.
    if (this.#isStarting) return
    this.#isStarting = true
    try {
      for (const start of this.#waiting) {
        if (this.#free === 0) return
        this.#waiting.delete(start)
        this.#free -= 1
        start()
      }
    } finally {
      this.#isStarting = false
    }
  }
}
