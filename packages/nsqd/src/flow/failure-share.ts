import type { Stall } from './backlog-watch.ts'

const WINDOW_MS = 60_000
/** Fewer are the ordinary retries of a message or two. */
const MIN_FAILURES = 20
/** A channel in which every message succeeds at its second attempt is working. */
const FAILURES_PER_SUCCESS = 2

/**
 * Finds a channel in which most deliveries fail. Its few successes count as progress everywhere
 * else. Each minute is judged when it ends, and the result holds for the next one.
 */
export class FailureShare {
  /** Its count is that of the last minute's failures. */
  stall: Stall | undefined
  #startMs: number
  #failures = 0
  #successes = 0

  constructor(nowMs: number) {
    this.#startMs = nowMs
  }

  add(failures: number, successes: number, nowMs: number): void {
    this.#failures += failures
    this.#successes += successes
    if (nowMs - this.#startMs < WINDOW_MS) return
    const count = this.#failures
    const isHigh =
      this.#successes > 0 && count >= MIN_FAILURES && count > FAILURES_PER_SUCCESS * this.#successes
    const sinceMs = this.stall?.sinceMs ?? this.#startMs
    this.stall = isHigh ? { reason: 'mostly_failing', count, sinceMs } : undefined
    this.#startMs = nowMs
    this.#failures = this.#successes = 0
  }
}
