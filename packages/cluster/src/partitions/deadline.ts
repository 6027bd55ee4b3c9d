import type { Clock } from '@tsq/broker'
import { backoffMs, retry, withTimeout } from '@tsq/daemon'

import { pause } from '../replication/retry.ts'

const BACKOFF = { firstMs: 100, maxMs: 400 }

/** Rejects if the work takes longer than `ms`. The work itself continues. */
export function within<T>(clock: Clock, ms: number, work: Promise<T>): Promise<T> {
  return withTimeout(clock, ms, work, () => {
    throw new Error('no response in time')
  })
}

/** A limit on the total time of several requests. */
export class Deadline {
  readonly #clock: Clock
  readonly #endMs: number
  readonly #signal: AbortSignal

  constructor(clock: Clock, ms: number, signal: AbortSignal) {
    this.#clock = clock
    this.#endMs = clock.now() + ms
    this.#signal = signal
  }

  /**
   * Repeats an idempotent attempt until it succeeds.
   *
   * @param isFinal selects errors that another attempt cannot change.
   * @throws the last error.
   */
  retry<T>(attempt: () => Promise<T>, isFinal?: (error: unknown) => boolean): Promise<T> {
    return retry(
      () => within(this.#clock, this.#endMs - this.#clock.now(), attempt()),
      (error, failures) => {
        const waitMs = backoffMs(BACKOFF, failures - 1)
        // Leaves the last attempt some time, so that its error names the cause.
        if (isFinal?.(error) === true || this.#clock.now() + 2 * waitMs >= this.#endMs) throw error
        return pause(this.#clock, waitMs, this.#signal)
      },
    )
  }
}

/** As {@link Deadline.retry}, for one step that may take all of `--quorum-timeout`. */
export function retryForQuorum<T>(
  {
    clock,
    quorumTimeoutMs,
    signal,
  }: { clock: Clock; quorumTimeoutMs: number; signal: AbortSignal },
  attempt: () => Promise<T>,
  isFinal?: (error: unknown) => boolean,
): Promise<T> {
  return new Deadline(clock, quorumTimeoutMs, signal).retry(attempt, isFinal)
}
