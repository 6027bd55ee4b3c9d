/** The clock for RDY distribution and back-off. Tests replace it. */
export interface Clock {
  /** Monotonic milliseconds. */
  now(): number
  /** Calls back once, unless cancelled. */
  after(delayMs: number, callback: () => void): Alarm
}

export interface Alarm {
  cancel(): void
}

export const systemClock: Clock = {
  now: () => performance.now(),
  after(delayMs, callback) {
    const timer = setTimeout(callback, delayMs)
    return { cancel: () => clearTimeout(timer) }
  },
}
