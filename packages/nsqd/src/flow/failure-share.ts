import type { Stall } from './backlog-watch.ts'

const WINDOW_MS = 60_000
/**
 * The fewest failures in a minute that are reported. Fewer may be the ordinary retries of a message
 * or two.
 */
const MIN_FAILURES = 20
/**
 * Failures must outnumber successes by more than this factor, because a channel in which every
 * message succeeds at its second attempt is still working.
 */
const FAILURES_PER_SUCCESS = 2
/**
 * Deploys disconnect consumers, and each returns all that it has prefetched, so disconnections are
 * ignored at first. Once failures have stayed high for this long, disconnections count too.
 */
const DEPLOY_MS = 600_000

/**
 * Detects a channel in which most deliveries fail. The other checks miss such a channel, because
 * they count its few successes as progress. Each minute is judged when it ends, and the result
 * holds for the next minute.
 */
export class FailureShare {
  /** Set while most deliveries fail. Its `count` is the number of failures in the last minute. */
  stall: Stall | undefined
  #startMs: number
  #failures = 0
  #abandoned = 0
  #successes = 0
  #highSinceMs: number | undefined

  constructor(nowMs: number) {
    this.#startMs = nowMs
  }

  /** @param abandoned how many of the failures were disconnections. */
  add(failures: number, abandoned: number, successes: number, nowMs: number): void {
    this.#failures += failures
    this.#abandoned += abandoned
    this.#successes += successes
    if (nowMs - this.#startMs < WINDOW_MS) return
    const count = this.#failures
    const sinceMs = this.#highSinceMs ?? this.#startMs
    const isHigh = this.#isHigh(nowMs - sinceMs > DEPLOY_MS ? count : count - this.#abandoned)
    this.stall = isHigh ? { reason: 'mostly_failing', count, sinceMs } : undefined
    this.#highSinceMs = this.#isHigh(count) ? sinceMs : undefined
    this.#startMs = nowMs
    this.#failures = this.#abandoned = this.#successes = 0
  }

  #isHigh(failures: number): boolean {
    const successes = this.#successes
    return successes > 0 && failures >= MIN_FAILURES && failures > FAILURES_PER_SUCCESS * successes
  }
}
