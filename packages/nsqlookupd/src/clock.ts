/** The registry's clock; tests supply their own. */
export interface Clock {
  /** Monotonic milliseconds. */
  now(): number
  /** Converts a value of `now` to Unix time in milliseconds. */
  wallMs(moment: number): number
}

export class SystemClock implements Clock {
  now(): number {
    return performance.now()
  }

  wallMs(moment: number): number {
    return performance.timeOrigin + moment
  }
}
