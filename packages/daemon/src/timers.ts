// Timeouts and retries, on a clock that tests can replace.

/** The longest delay of a timer. Node treats anything longer as 1 ms. */
export const MAX_TIMER_MS = 2_147_483_647

/** The part of a clock that these functions need. The broker's `Clock` fits. */
export interface Timers {
  /** Calls back once, after `ms`. Returns a function that cancels the timer. */
  after(ms: number, run: () => void): () => void
}

/** Real time. A pending timer keeps the process alive. */
export const systemTimers: Timers = {
  after(ms, run) {
    const timer = setTimeout(run, ms)
    return () => clearTimeout(timer)
  },
}

/** Real time. A pending timer does not keep the process alive. */
export const backgroundTimers: Timers = {
  after(ms, run) {
    const timer = setTimeout(run, ms).unref()
    return () => clearTimeout(timer)
  },
}

/**
 * Waits at most `ms` for the work. The work itself continues.
 *
 * @param onTimeout returns the result, or throws the error, that takes the place of the work's.
 */
export async function withTimeout<T, Late>(
  timers: Timers,
  ms: number,
  work: Promise<T>,
  onTimeout: () => Late,
): Promise<T | Late> {
  let cancel: (() => void) | undefined
  const late = new Promise<Late>((resolve, reject) => {
    cancel = timers.after(ms, () => {
      try {
        resolve(onTimeout())
      } catch (error) {
        reject(error)
      }
    })
  })
  try {
    return await Promise.race([work, late])
  } finally {
    cancel?.()
  }
}

/**
 * Repeats an attempt until it succeeds.
 *
 * @param backOff called after each failure, with their number so far. It waits for the next attempt, or throws to give up.
 */
export async function retry<T>(
  attempt: () => Promise<T>,
  backOff: (error: unknown, failures: number) => Promise<unknown>,
): Promise<T> {
  for (let failures = 1; ; failures++) {
    try {
      return await attempt()
    } catch (error) {
      await backOff(error, failures)
    }
  }
}

/** Stops waiting for the work when the signal is aborted. The work itself continues. @throws the abort reason. */
export function untilAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const stop = (): void => reject(signal.reason as Error)
    if (signal.aborted) stop()
    signal.addEventListener('abort', stop)
    void work.then(resolve, reject).finally(() => signal.removeEventListener('abort', stop))
  })
}

/** A signal that aborts with a `TimeoutError` after this time, or earlier if `signal` does. */
export function timeoutSignal(ms: number, signal?: AbortSignal): AbortSignal {
  const timeout = AbortSignal.timeout(Math.min(Math.ceil(ms), MAX_TIMER_MS))
  return signal === undefined ? timeout : AbortSignal.any([timeout, signal])
}
