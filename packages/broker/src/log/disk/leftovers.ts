import type { Clock } from '../../clock.ts'

const RETRY_MS = 10_000
/** Tasks run for about this long, then the event loop gets a pause: freeing a large file's blocks takes milliseconds. */
const STRETCH_MS = 4
const PAUSE_MS = 10

/** Tasks that the disk did not allow, such as removing a file. They are tried again until they succeed. */
export class Leftovers {
  readonly #clock: Clock
  /** By a text that says what they do. */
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

  /** The task is no longer needed. */
  drop(what: string): void {
    this.#tasks.delete(what)
  }

  /** Runs a task at once, because the caller needs it done. @throws what the file system reports. */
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
    while (this.#clock.now() - start <= STRETCH_MS) {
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
