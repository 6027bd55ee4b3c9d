// The waits of one queue. Each ends after the queue's `timeoutMs`, and a pause also when it is closed.

import { setMaxListeners } from 'node:events'

import { isTemporary } from '@tsq/admin/api'
import { ClosedError, QueueTimeoutError } from '@tsq/client'
import { backoffMs, systemTimers, withTimeout } from '@tsq/daemon'

import { Unsettled } from './failures.ts'

export const BACKOFF = { firstMs: 100, maxMs: 2_000 }

export class Waits {
  readonly timeoutMs: number
  readonly #subject: string
  readonly #closing = new AbortController()

  /** @param subject what is closed, such as `queue mail`. */
  constructor(timeoutMs: number, subject: string) {
    this.timeoutMs = timeoutMs
    this.#subject = subject
    setMaxListeners(0, this.#closing.signal)
  }

  /** Rejects if `work` takes too long. @param cause tells the user what was waited for. */
  limit<T>(work: Promise<T>, cause: () => Error | undefined): Promise<T> {
    return withTimeout(systemTimers, this.timeoutMs, work, () => {
      throw new QueueTimeoutError(this.timeoutMs, { cause: cause() })
    })
  }

  /**
   * Waits for the next attempt at a request, or rejects if there is to be none.
   *
   * @param startMs when the request began, by `performance.now()`.
   */
  async beforeRetry(error: unknown, retries: number, startMs: number): Promise<void> {
    const isUnsettled = error instanceof Unsettled
    if (!isUnsettled && !isTemporary(error)) throw error
    const pauseMs = backoffMs(BACKOFF, retries)
    if (performance.now() + pauseMs > startMs + this.timeoutMs)
      throw isUnsettled ? new QueueTimeoutError(this.timeoutMs, { cause: error }) : error
    if (!(await this.pause(pauseMs))) throw isUnsettled ? this.closedError() : error
  }

  /** Waits for `ms`. Resolves to false as soon as the queue is closed. */
  pause(ms: number): Promise<boolean> {
    const { signal } = this.#closing
    if (signal.aborted) return Promise.resolve(false)
    return new Promise((resolve) => {
      const end = (): void => {
        cancel()
        signal.removeEventListener('abort', end)
        resolve(!signal.aborted)
      }
      const cancel = systemTimers.after(ms, end)
      signal.addEventListener('abort', end)
    })
  }

  closedError(): Error {
    return new ClosedError(`${this.#subject} is closed`)
  }

  close(): void {
    this.#closing.abort()
  }
}
