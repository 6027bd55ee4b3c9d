import { setTimeout as sleep } from 'node:timers/promises'

import { backoffMs, retry } from '@tsq/daemon'

const BACKOFF = { firstMs: 250, maxMs: 10_000 }

/** A strategy for sending a message to its destinations. */
export interface Delivery<M> {
  /**
   * Resolves once the message is delivered.
   *
   * @param id the same for every redelivery of the message.
   * @param stop aborts the waits between attempts; requests in progress continue.
   * @throws {NotDelivered} when the message should be requeued.
   */
  deliver(message: M, id: string, stop: AbortSignal): Promise<void>
}

/** The message did not reach every required destination. */
export class NotDelivered extends Error {
  override readonly name = 'NotDelivered'
  readonly code = 'ERR_NOT_DELIVERED'
  /** Whether some destinations accepted it, in which case the consumer need not back off. */
  readonly isPartial: boolean

  constructor(text: string, isPartial: boolean, cause?: unknown) {
    super(text, { cause })
    this.isPartial = isPartial
  }
}

/**
 * Runs `attempt`, and retries it with exponential back-off.
 *
 * @throws the error of the last attempt.
 */
export function withRetries(
  retries: number,
  stop: AbortSignal,
  attempt: () => Promise<void>,
): Promise<void> {
  return retry(attempt, async (error, failures) => {
    if (failures > retries || stop.aborted) throw error
    try {
      await sleep(retryWaitMs(failures - 1), undefined, { signal: stop })
    } catch {
      // Stopped while waiting.
      throw error
    }
  })
}

/**
 * Doubles with each failure. Half of it is random, so that messages that failed together are not retried together.
 */
export function retryWaitMs(failures: number, random = Math.random): number {
  const fullMs = backoffMs(BACKOFF, failures)
  return fullMs / 2 + (fullMs / 2) * random()
}
