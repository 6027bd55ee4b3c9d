import { warnOnce } from './warnings.ts'

/**
 * Notices `await start(handler); close()`. A start returns at once, so that program handles nothing.
 * Awaiting a value that is not a promise takes no turn of the event loop, which tells it from a
 * program that has really waited.
 */
export class ClosedAtOnce {
  #start: string | undefined

  /** @param call the method that starts the work, such as `consumer.run`. */
  onStart(call: string): void {
    this.#start = call
    setImmediate(() => (this.#start = undefined)).unref()
  }

  onClose(): void {
    if (this.#start === undefined) return
    const text = `close() was called right after ${this.#start}(), so no handler has run. That call returns at once, and cannot be awaited; call close() when the program is told to stop, as on SIGTERM`
    warnOnce(this.#start, text)
  }
}
