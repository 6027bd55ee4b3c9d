/** Latency statistics. */
export interface Latencies {
  readonly p50Ms: number
  readonly p99Ms: number
  readonly maxMs: number
}

/** Requests in order, with the latency of each. */
export class Waits {
  readonly #askedAt: number[] = []
  readonly #ms: (number | undefined)[] = []
  #firstMeasured = 0
  #came = 0

  get count(): number {
    return this.#askedAt.length
  }

  get isOver(): boolean {
    return this.#came === this.count
  }

  ask(): void {
    this.#askedAt.push(performance.now())
  }

  /** Ignores unsolicited and duplicate responses. */
  came(index: number): void {
    const askedAt = this.#askedAt[index]
    if (askedAt === undefined || this.#ms[index] !== undefined) return
    this.#ms[index] = performance.now() - askedAt
    this.#came += 1
  }

  /** Measures only later requests. */
  measure(): void {
    this.#firstMeasured = this.count
  }

  /** Outstanding responses count as if they arrived now. */
  summarize(): Latencies {
    const now = performance.now()
    const sorted = this.#askedAt
      .map((askedAt, index) => this.#ms[index] ?? now - askedAt)
      .slice(this.#firstMeasured)
      .toSorted((a, b) => a - b)
    const at = (q: number): number => sorted[Math.ceil(sorted.length * q) - 1] ?? Number.NaN
    return { p50Ms: at(0.5), p99Ms: at(0.99), maxMs: at(1) }
  }
}
