import type { Clock } from '@tsq/broker'
import { StartupError } from '@tsq/daemon'

const RETRY_MS = 1_000

/** Resolves after `ms`. @throws the reason to stop. */
export async function pause(clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
  signal.throwIfAborted()
  await new Promise<void>((resolve, reject) => {
    const stop = (): void => {
      cancel()
      reject(signal.reason as Error)
    }
    const cancel = clock.after(ms, () => {
      signal.removeEventListener('abort', stop)
      resolve()
    })
    signal.addEventListener('abort', stop, { once: true })
  })
}

/** Stops waiting for the work when the signal is aborted. The work itself goes on. @throws the reason to stop. */
export function untilAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const stop = (): void => reject(signal.reason as Error)
    if (signal.aborted) stop()
    signal.addEventListener('abort', stop)
    void work.then(resolve, reject).finally(() => signal.removeEventListener('abort', stop))
  })
}

/**
 * Tries until it works, once a second.
 *
 * @param onFailure told of the first failure, and of each that reads differently from the one before.
 * @throws {StartupError} for what an operator must mend, or the reason to stop.
 */
export async function persist<T>(
  clock: Clock,
  signal: AbortSignal,
  attempt: () => Promise<T>,
  onFailure: (error: Error) => void,
): Promise<T> {
  let told = ''
  for (;;) {
    try {
      return await attempt()
    } catch (error) {
      signal.throwIfAborted()
      if (error instanceof StartupError) throw error
      const { message } = error as Error
      if (message !== told) onFailure(error as Error)
      told = message
    }
    await pause(clock, RETRY_MS, signal)
  }
}
