import type { Clock } from '@tsq/broker'

import { pause } from '../replication/retry.ts'

const RETRY_MS = 100

/** Rejects if the work takes longer than `ms`. The work itself continues. */
export async function within<T>(clock: Clock, ms: number, work: Promise<T>): Promise<T> {
  let cancel: (() => void) | undefined
  const late = new Promise<never>((_, reject) => {
    cancel = clock.after(ms, () => reject(new Error('no response in time')))
  })
  try {
    return await Promise.race([work, late])
  } finally {
    cancel?.()
  }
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
  async retry<T>(attempt: () => Promise<T>, isFinal?: (error: unknown) => boolean): Promise<T> {
    for (let waitMs = RETRY_MS; ; waitMs = Math.min(2 * waitMs, 4 * RETRY_MS)) {
      try {
        return await within(this.#clock, this.#endMs - this.#clock.now(), attempt())
      } catch (error) {
        // Leaves the last attempt some time, so that its error names the cause.
        if (isFinal?.(error) === true || this.#clock.now() + 2 * waitMs >= this.#endMs) throw error
      }
      await pause(this.#clock, waitMs, this.#signal)
    }
  }
}
