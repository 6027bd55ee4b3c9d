/** A job that has been passed on for this long becomes a dead letter. */
export const MAX_UNHANDLED_MS = 86_400_000
/** Passing jobs on is normal during a deploy. After this long it is an error. */
const ERROR_AFTER_MS = 300_000
const MIN_DELAY_MS = 1_000
const MAX_DELAY_MS = 60_000
/** Between those limits, a job waits for this fraction of the time since it was first passed on. */
const DELAY_SHARE = 1 / 20

/** The pending jobs of one log that workers have passed on for lack of a handler. Not stored. */
export class UnhandledJobs {
  readonly #sinceMs = new Map<number, number>()
  #logged: 'warn' | 'error' | undefined

  get isEmpty(): boolean {
    return this.#sinceMs.size === 0
  }

  /** Returns for how long the job has been passed on. */
  add(sequence: number, nowMs: number): number {
    return nowMs - this.#sinceMs.getOrInsert(sequence, nowMs)
  }

  forget(sequence: number): void {
    this.#sinceMs.delete(sequence)
  }

  /** The level at which to log a job that has been passed on for so long. Each is returned once. */
  levelToLog(forMs: number): 'warn' | 'error' | undefined {
    const level = forMs < ERROR_AFTER_MS ? 'warn' : 'error'
    if (forMs < 2 * MIN_DELAY_MS || this.#logged === level || this.#logged === 'error')
      return undefined
    return (this.#logged = level)
  }
}

/** @param random from 0 to 1. It keeps a job from meeting the same worker in every round. */
export function unhandledDelayMs(forMs: number, random: number): number {
  return Math.min(Math.max(forMs * DELAY_SHARE, MIN_DELAY_MS), MAX_DELAY_MS) * (1 - random / 2)
}
