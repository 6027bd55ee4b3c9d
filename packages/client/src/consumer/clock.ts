/** The clock for RDY distribution and back-off. Tests replace it. */
export interface Clock {
  /** Monotonic milliseconds. */
  now(): number
  /** Unix milliseconds. */
  wallMs?(): number
  /** Calls back once, unless cancelled. */
  after(delayMs: number, callback: () => void): Alarm
  /**
   * Keeps a test from advancing this clock while work is pending, for up to `waitMs`. Returns a
   * function that ends this.
   */
  waitFor?(work: {
    readonly name: string
    readonly waitMs: number
    pending(): readonly object[]
    flush?(): Promise<void>
  }): () => void
}

export interface Alarm {
  cancel(): void
}

/**
 * Fires after `delayMs` of real time, or earlier if a test advances the clock of its in-memory
 * broker that far.
 */
export function alarmOnEither(
  brokerClock: Clock | undefined,
  delayMs: number,
  callback: () => void,
): Alarm {
  const cancel = (): void => {
    real.cancel()
    advanced?.cancel()
  }
  const fire = (): void => {
    cancel()
    callback()
  }
  const real = systemClock.after(Math.min(Math.ceil(delayMs), MAX_TIMER_MS), fire)
  const advanced = brokerClock?.after(delayMs, fire)
  return { cancel }
}

const MAX_TIMER_MS = 2 ** 31 - 1

export const systemClock: Clock = {
  now: () => performance.now(),
  after(delayMs, callback) {
    const timer = setTimeout(callback, delayMs)
    return { cancel: () => clearTimeout(timer) }
  },
}
