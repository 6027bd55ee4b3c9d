import type { Clock } from '../../time/clock.ts'
import { doAll, type Steps } from '../../base/steps.ts'
import { TimeSlicer } from '../../time/time-slicer.ts'

const RETRY_MS = 10_000

/** Retries failed disk operations, such as removing a file, until they succeed. */
export class DiskRetryQueue {
  readonly #clock: Clock
  /** Keyed by description. */
  readonly #tasks = new Map<string, () => void>()
  readonly #errors = new WeakMap<() => void, Error>()
  /** Freeing a large file's blocks takes milliseconds. */
  readonly #slicer: TimeSlicer
  /** Defined from the moment a round is scheduled until it ends. */
  #cancel: (() => void) | undefined
  /** The queue that runs the rounds: this one, unless it is a scope. */
  readonly #root: DiskRetryQueue
  /** The root and those of its scopes that may have tasks. */
  readonly #queues: Set<DiskRetryQueue>
  #isRevoked = false

  constructor(clock: Clock, root?: DiskRetryQueue) {
    this.#clock = clock
    this.#root = root ?? this
    this.#slicer = root === undefined ? TimeSlicer.paced(clock) : root.#slicer
    this.#queues = root === undefined ? new Set() : root.#queues
  }

  /** A queue with its own task names, which is retried and closed with this one. */
  scope(): DiskRetryQueue {
    return new DiskRetryQueue(this.#clock, this.#root)
  }

  /** Cancels the pending tasks, and all later ones. */
  revoke(): void {
    this.#isRevoked = true
    this.#tasks.clear()
  }

  /**
   * Runs a task now, and again later if it fails. Returns the failure.
   *
   * @param task throws when it fails.
   */
  attempt(what: string, task: () => void): Error | undefined {
    if (this.#isRevoked) return undefined
    this.#tasks.delete(what)
    try {
      task()
      return undefined
    } catch (error) {
      this.add(what, task)
      this.#errors.set(task, error as Error)
      return error as Error
    }
  }

  /** Adds a task that has already failed. */
  add(what: string, task: () => void): void {
    if (this.#isRevoked) return
    this.#tasks.set(what, task)
    this.#queues.add(this)
    this.#root.#scheduleRound()
  }

  /** Why the last {@link attempt} of a pending task has failed. */
  errorOf(what: string): Error | undefined {
    const task = this.#tasks.get(what)
    return task && this.#errors.get(task)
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

  /** Retries its own tasks, but not those of its scopes, without waiting for the next round. */
  retryNow(): void {
    doAll(this.#retryOwn())
  }

  close(): void {
    this.#slicer.stop()
    this.#cancel?.()
  }

  #scheduleRound(): void {
    if (this.#cancel !== undefined || this.#slicer.isStopped) return
    const endRound = (): void => {
      this.#cancel = undefined
      if (this.#queues.size > 0) this.#scheduleRound()
    }
    this.#cancel = this.#clock.after(RETRY_MS, () =>
      this.#slicer.start(this.#retryAll(), endRound, endRound),
    )
  }

  *#retryAll(): Steps<void> {
    for (const queue of this.#queues) {
      yield* queue.#retryOwn()
      if (queue.#tasks.size === 0) this.#queues.delete(queue)
    }
  }

  *#retryOwn(): Steps<void> {
    // A copy, since tasks that fail again are added at the end.
    for (const [what, task] of new Map(this.#tasks)) {
      // It may have been dropped in the meantime.
      if (this.#tasks.get(what) === task) this.attempt(what, task)
      yield
    }
  }
}
