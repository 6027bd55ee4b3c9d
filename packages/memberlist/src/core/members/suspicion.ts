import type { Clock, Timer } from '../environment.ts'
import type { Timing } from '../settings.ts'

export interface SuspicionTimes {
  /** The timeout once all expected confirmations have arrived. */
  readonly minMs: number
  /** The timeout without confirmations. */
  readonly maxMs: number
  /** The number of confirmations that reduces the timeout to `minMs`. */
  readonly expectedConfirmations: number
}

/** @param size how many members are known, the dead included */
export function suspicionTimes(timing: Timing, size: number): SuspicionTimes {
  const { suspicionMult, suspicionMaxTimeoutMult, probeIntervalMs } = timing
  const scale = Math.floor(1_000 * Math.max(1, Math.log10(Math.max(1, size)))) / 1_000
  const minMs = suspicionMult * scale * probeIntervalMs
  const wanted = suspicionMult - 2
  // Expect no confirmations if the cluster is too small to provide them.
  const expectedConfirmations = size - 2 < wanted ? 0 : Math.max(0, wanted)
  return {
    minMs,
    maxMs: expectedConfirmations === 0 ? minMs : suspicionMaxTimeoutMult * minMs,
    expectedConfirmations,
  }
}

/** The total timeout after this many confirmations by other members. */
export function timeoutMs(
  { minMs, maxMs, expectedConfirmations }: SuspicionTimes,
  confirmations: number,
): number {
  if (expectedConfirmations === 0) return minMs
  const share = Math.log(confirmations + 1) / Math.log(expectedConfirmations + 1)
  return Math.max(minMs, Math.floor(maxMs - (maxMs - minMs) * share))
}

/** The timer within which a suspected member must refute. */
export class Suspicion {
  readonly #clock: Clock
  readonly #times: SuspicionTimes
  readonly #accusers: Set<string>
  readonly #startedAtMs: number
  readonly #graceMs: number
  readonly #onTimeout: () => void
  #timer: Timer

  /**
   * @param graceMs extends the timer if this process was stalled when it expired, since a
   *   refutation may be in flight
   */
  constructor(
    clock: Clock,
    times: SuspicionTimes,
    accuser: string,
    graceMs: number,
    onTimeout: () => void,
  ) {
    this.#clock = clock
    this.#times = times
    this.#accusers = new Set([accuser])
    this.#startedAtMs = clock.now()
    this.#graceMs = graceMs
    this.#onTimeout = onTimeout
    this.#timer = this.#waitUntil(this.#startedAtMs + timeoutMs(times, 0))
  }

  /** Records that another member suspects it too. Returns whether that was a new confirmation. */
  confirm(accuser: string): boolean {
    if (this.#accusers.size > this.#times.expectedConfirmations || this.#accusers.has(accuser))
      return false
    this.#accusers.add(accuser)
    this.cancel()
    const allowedMs = timeoutMs(this.#times, this.#accusers.size - 1)
    this.#timer = this.#waitUntil(Math.max(this.#clock.now(), this.#startedAtMs + allowedMs))
    return true
  }

  cancel(): void {
    this.#timer.cancel()
  }

  #waitUntil(dueMs: number): Timer {
    return this.#clock.after(dueMs - this.#clock.now(), () => {
      const nowMs = this.#clock.now()
      if (nowMs - dueMs > this.#graceMs) this.#timer = this.#waitUntil(nowMs + this.#graceMs)
      else this.#onTimeout()
    })
  }
}
