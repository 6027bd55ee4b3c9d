// A run that ends with its worker uses no attempt, but a job that keeps ending its workers must
// still die. This file finds that job. See docs/dev/workers.md#attempts-and-interruptions.

import type { SavedInterruption } from '../../checkpoint/format/leases.ts'

/** A job that was in this many crashes is a suspect. */
const CRASHES_TO_SUSPECT = 2
/**
 * Crashes make a job a dead letter only after this many, or after `max_attempts` crashes if that is
 * more.
 */
const MIN_CRASHES = 5
/**
 * A job that exceeds its limit of crashes by this many interruptions becomes a dead letter,
 * whatever has caused the interruptions.
 */
const EXTRA_INTERRUPTIONS = 15

/** The loss of one worker. All jobs of that worker share the object. */
export interface Crash {
  /**
   * How many jobs may have caused the crash. A job whose handler later runs to its end no longer
   * counts.
   */
  candidates: number
}

interface History {
  /** How often a worker has given up a run, usually because it was closing. */
  stops: number
  readonly crashes: Crash[]
  /** Whether the worker that has the job as a suspect may have started the job. */
  isStarted: boolean
}

/**
 * The interrupted runs of one log's jobs. A job is listed until its handler runs to its end, so an
 * interruption adds at most one entry for each job that the worker was running.
 */
export class Interruptions {
  readonly #histories = new Map<number, History>()

  get isEmpty(): boolean {
    return this.#histories.size === 0
  }

  countOf(sequence: number): number {
    const history = this.#histories.get(sequence)
    return history === undefined ? 0 : history.stops + history.crashes.length
  }

  isSuspect(sequence: number): boolean {
    return (this.#histories.get(sequence)?.crashes.length ?? 0) >= CRASHES_TO_SUSPECT
  }

  /** Whether the job is a suspect that its worker has not yet asked to start. */
  awaitsStart(sequence: number): boolean {
    return this.isSuspect(sequence) && !this.#histories.get(sequence)!.isStarted
  }

  setStarted(sequence: number, isStarted: boolean): void {
    const history = this.#histories.get(sequence)
    if (history !== undefined) history.isStarted = isStarted
  }

  /**
   * Records an interrupted run. Returns the number of the job's interruptions if the job must now
   * become a dead letter, and otherwise 0.
   *
   * @param crash undefined if the worker has stopped on purpose.
   */
  add(sequence: number, crash: Crash | undefined, maxAttempts: number): number {
    if (this.awaitsStart(sequence)) {
      if (crash !== undefined) crash.candidates -= 1
      return 0
    }
    const history = this.#histories.get(sequence) ?? { stops: 0, crashes: [], isStarted: false }
    this.#histories.set(sequence, history)
    if (crash === undefined) history.stops += 1
    else history.crashes.push(crash)
    const limit = Math.max(maxAttempts, MIN_CRASHES)
    const own = history.crashes.slice(CRASHES_TO_SUSPECT).filter((one) => one.candidates <= 1)
    const isGuilty = crash !== undefined && CRASHES_TO_SUSPECT + own.length >= limit
    const count = history.stops + history.crashes.length
    return isGuilty || count >= limit + EXTRA_INTERRUPTIONS ? count : 0
  }

  /**
   * Forgets a job whose handler has run to its end. The job no longer counts as a candidate for its
   * crashes, which points to the other jobs.
   */
  acquit(sequence: number): void {
    const history = this.#histories.get(sequence)
    if (history === undefined) return
    for (const crash of history.crashes) crash.candidates -= 1
    this.forget(sequence)
  }

  /**
   * Forgets a job, but leaves it counted as a candidate, since the job may still have caused its
   * crashes.
   */
  forget(sequence: number): void {
    this.#histories.delete(sequence)
  }

  save(): SavedInterruption[] {
    const numbers = new Map<Crash, number>()
    return [...this.#histories].flatMap(([sequence, { stops, crashes, isStarted }]) => {
      if (crashes.length === 0) return { sequence, stops, isStarted, crash: 0, candidates: 0 }
      return crashes.map((one) => {
        const crash = numbers.get(one) ?? numbers.size + 1
        numbers.set(one, crash)
        return { sequence, stops, isStarted, crash, candidates: Math.max(one.candidates, 1) }
      })
    })
  }

  static restore(saved: readonly SavedInterruption[]): Interruptions {
    const restored = new Interruptions()
    const crashes: Crash[] = []
    for (const { sequence, stops, isStarted, crash, candidates } of saved) {
      const history = restored.#histories.get(sequence) ?? { stops, crashes: [], isStarted }
      restored.#histories.set(sequence, history)
      if (crash > 0) history.crashes.push((crashes[crash] ??= { candidates }))
    }
    return restored
  }
}
