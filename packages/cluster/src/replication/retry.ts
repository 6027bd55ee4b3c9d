import { setMaxListeners } from 'node:events'

import type { Clock } from '@tsq/broker'
import { retry, StartupError } from '@tsq/daemon'

const RETRY_MS = 1_000

/** Resolves after `ms`. @throws the abort reason. */
export async function pause(
  clock: Pick<Clock, 'after'>,
  ms: number,
  signal: AbortSignal,
): Promise<void> {
  signal.throwIfAborted()
  // One signal stops the waits of every shard, and Node would report more than ten as a leak.
  setMaxListeners(0, signal)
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

/**
 * Retries once a second until it succeeds.
 *
 * @param onFailure called for the first error, and whenever the message changes.
 * @throws {StartupError} for errors that an operator must fix, or the abort reason.
 */
export function retryForever<T>(
  clock: Clock,
  signal: AbortSignal,
  attempt: () => Promise<T>,
  onFailure: (error: Error) => void,
): Promise<T> {
  let lastMessage = ''
  return retry(attempt, (error) => {
    signal.throwIfAborted()
    if (error instanceof StartupError) throw error
    const { message } = error as Error
    if (message !== lastMessage) onFailure(error as Error)
    lastMessage = message
    return pause(clock, RETRY_MS, signal)
  })
}
