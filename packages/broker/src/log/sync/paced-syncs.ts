import type { Clock } from '../../time/clock.ts'
import type { Limiter } from '../disk/limiter.ts'

/**
 * The limit for replaced files. Each takes about half a millisecond of CPU time, with the sync of
 * its folder and the removal of its earlier version, so this many take about 1 % of a core.
 */
export const FILE_SYNCS_PER_SECOND = 20
/** The limit for the successors of moved messages. It is higher, because checkpoints wait for them. */
export const SUCCESSOR_SYNCS_PER_SECOND = 100

/** Work that ends with exactly one call of `done`, which says whether it had to sync. */
export type SyncTask = (done: (hasSynced: boolean) => void) => void

/**
 * Runs syncs that no publisher waits for: in order, one at a time and at a limited rate. Their cost
 * therefore does not grow with the number of topics.
 */
export class PacedSyncs {
  readonly #clock: Clock
  readonly #limiter: Limiter
  readonly #perSecond: number
  readonly #waiting = new Set<SyncTask>()
  /** Whether a task is running, or the next one waits for the current second to end. */
  #isBusy = false
  #isStarting = false
  #secondEndMs = -Infinity
  #syncsLeft = 0
  #cancelPause: (() => void) | undefined

  constructor(clock: Clock, limiter: Limiter, perSecond: number) {
    this.#clock = clock
    this.#limiter = limiter
    this.#perSecond = perSecond
  }

  /** Does nothing if the task is already waiting. */
  add(task: SyncTask): void {
    this.#waiting.add(task)
    this.#startWaiting()
  }

  /** Removes a task that has not started, and returns whether it was waiting. */
  drop(task: SyncTask): boolean {
    const wasWaiting = this.#waiting.delete(task)
    if (this.#waiting.size === 0 && this.#cancelPause !== undefined) {
      this.#cancelPause()
      this.#endPause()
    }
    return wasWaiting
  }

  #startWaiting(): void {
    // Tasks that end at once would otherwise recurse as deep as the queue is long.
    if (this.#isStarting) return
    this.#isStarting = true
    try {
      for (const task of this.#waiting) {
        if (this.#isBusy) return
        this.#isBusy = true
        if (this.#pauseIfSpent()) return
        this.#waiting.delete(task)
        this.#limiter.run(() => task((hasSynced) => this.#ended(hasSynced)))
      }
    } finally {
      this.#isStarting = false
    }
  }

  #pauseIfSpent(): boolean {
    const now = this.#clock.now()
    if (now >= this.#secondEndMs) {
      this.#secondEndMs = now + 1_000
      this.#syncsLeft = this.#perSecond
    }
    if (this.#syncsLeft > 0) return false
    this.#cancelPause = this.#clock.after(this.#secondEndMs - now, () => this.#endPause())
    return true
  }

  #endPause(): void {
    this.#cancelPause = undefined
    this.#isBusy = false
    this.#startWaiting()
  }

  #ended(hasSynced: boolean): void {
    if (hasSynced) this.#syncsLeft -= 1
    this.#isBusy = false
    this.#limiter.release()
    this.#startWaiting()
  }
}
