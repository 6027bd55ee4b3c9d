import type { Clock } from '../../clock.ts'

const RETRY_MS = 10_000
/** How long tasks run before yielding to the event loop. Freeing a large file's blocks takes milliseconds. */
const SLICE_MS = 4
const PAUSE_MS = 10

/** Retries failed disk operations, such as removing a file, until they succeed. */
export class DiskRetryQueue {
  readonly #clock: Clock
  /** Keyed by description. */
  readonly #tasks = new Map<string, () => void>()
  #cancel: (() => void) | undefined
  #isClosed = false
  /** The tasks still to be tried in this round. */
  #round: Iterator<[string, () => void]> | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Runs a task now, and again later if it fails. Returns the failure.
   *
   * @param task throws when it fails.
   */
  attempt(what: string, task: () => void): Error | undefined {
    this.#tasks.delete(what)
    try {
      task()
      return undefined
    } catch (error) {
      this.add(what, task)
      return error as Error
    }
  }

  /** Adds a task that has already failed. */
  add(what: string, task: () => void): void {
    this.#tasks.set(what, task)
    this.#later(RETRY_MS)
  }

  /** Cancels a pending task. */
  drop(what: string): void {
    this.#tasks.delete(what)
  }

  /** Runs a pending task now. @throws file system errors. */
  finish(what: string): void {
    this.#tasks.get(what)?.()
    this.#tasks.delete(what)
  }

  close(): void {
    this.#isClosed = true
    this.#cancel?.()
  }

  #later(ms: number): void {
    if (this.#cancel !== undefined || this.#isClosed) return
    this.#cancel = this.#clock.after(ms, () => {
      this.#cancel = undefined
      this.#run()
    })
  }

  #run(): void {
    const start = this.#clock.now()
    // A copy, since tasks that fail again are added at the end.
    this.#round ??= new Map(this.#tasks).entries()
    while (this.#clock.now() - start <= SLICE_MS) {
      const next = this.#round.next()
      if (next.done === true) {
        this.#round = undefined
        if (this.#tasks.size > 0) this.#later(RETRY_MS)
        return
      }
      const [what, task] = next.value
      // It may have been dropped in the meantime.
      if (this.#tasks.get(what) === task) this.attempt(what, task)
    }
    this.#cancel?.()
    this.#cancel = undefined
    this.#later(PAUSE_MS)
  }
}
