import { until } from './until.ts'

interface Timer {
  readonly atMs: number
  readonly run: () => void
}

/** Timers for servers on real sockets. They fire only when the test advances the time. */
export class ManualTimers {
  #nowMs = 0
  readonly #timers = new Set<Timer>()

  now(): number {
    return this.#nowMs
  }

  after(ms: number, run: () => void): () => void {
    const timer = { atMs: this.#nowMs + ms, run }
    this.#timers.add(timer)
    return () => void this.#timers.delete(timer)
  }

  /** Fires each timer at its due time, including those that are set on the way. */
  advance(ms: number): void {
    const endMs = this.#nowMs + ms
    for (;;) {
      const [next] = [...this.#timers].toSorted((a, b) => a.atMs - b.atMs)
      if (next === undefined || next.atMs > endMs) break
      this.#timers.delete(next)
      this.#nowMs = next.atMs
      next.run()
    }
    this.#nowMs = endMs
  }

  /** Waits until `count` timers are due in exactly `ms`, which shows that the server has read what starts them. */
  untilSet(ms: number, count = 1): Promise<void> {
    const isSet = (): boolean =>
      [...this.#timers].filter(({ atMs }) => atMs === this.#nowMs + ms).length >= count
    return until(`${count} timers are due in ${ms} ms`, isSet, { everyMs: 1 })
  }
}
