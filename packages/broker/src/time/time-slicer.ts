import type { Clock } from './clock.ts'
import type { Steps } from '../base/steps.ts'

/** How long a slice may block the event loop. */
const SLICE_MS = 2
/** The slice and the pause of a paced slicer. */
const PACED_SLICE_MS = 4
const PACED_PAUSE_MS = 10
/** How many jobs take turns. The others have not started, so they hold no memory. */
const MAX_STARTED = 4

interface Job {
  readonly steps: Steps<unknown>
  done(result: unknown): void
  failed(error: unknown): void
}

/**
 * Splits long work into short slices, so that it does not delay messages. Generators passed to {@link run} share one slice
 * per turn of the event loop, however many there are. Async loops call {@link pauseIfDue} instead.
 */
export class TimeSlicer {
  readonly #clock: Pick<Clock, 'now' | 'soon'>
  readonly #signal: AbortSignal | undefined
  readonly #jobs: Job[] = []
  #isBusy = false
  #isStopped = false
  #lastPauseMs: number
  #sliceMs = SLICE_MS
  /** Set while a paced slicer pauses. */
  #cancelPause: (() => void) | undefined

  /** @param signal acts like {@link stop}, with its own reason. */
  constructor(clock: Pick<Clock, 'now' | 'soon'>, signal?: AbortSignal) {
    this.#clock = clock
    this.#signal = signal
    this.#lastPauseMs = clock.now()
  }

  /** A slicer that pauses between slices, so that routine disk work takes less than a third of the time. */
  static paced(clock: Pick<Clock, 'now' | 'after'>): TimeSlicer {
    const slicer: TimeSlicer = new TimeSlicer({
      now: () => clock.now(),
      soon: (resume) => void (slicer.#cancelPause = clock.after(PACED_PAUSE_MS, resume)),
    })
    slicer.#sliceMs = PACED_SLICE_MS
    return slicer
  }

  get isStopped(): boolean {
    return this.#isStopped || this.#signal?.aborted === true
  }

  /** Makes all work fail at its next step or pause. The jobs of a pausing slicer fail at once, so that no timer remains. */
  stop(): void {
    this.#isStopped = true
    if (this.#cancelPause === undefined || this.#jobs.length === 0) return
    this.#cancelPause()
    this.#runSlice()
  }

  /** Whether {@link pauseIfDue} would pause. Lets a tight loop avoid the `await`. */
  get isDue(): boolean {
    return this.#clock.now() - this.#lastPauseMs >= this.#sliceMs
  }

  /** Yields to the event loop if the slice is used up. @throws when stopped. */
  async pauseIfDue(): Promise<void> {
    if (this.isDue) {
      await new Promise<void>((resolve) => this.#clock.soon(resolve))
      this.#lastPauseMs = this.#clock.now()
    }
    if (this.isStopped) throw this.#stopReason()
  }

  /** Starts at once if no other job is running, so a short job is done before this returns. */
  run<T>(steps: Steps<T>): Promise<T> {
    return new Promise((resolve, reject) => this.start(steps, resolve, reject))
  }

  /** Like {@link run} with callbacks, for the synchronous core. */
  start<T>(steps: Steps<T>, done: (result: T) => void, failed: (error: unknown) => void): void {
    this.#jobs.push({ steps, done, failed })
    if (!this.#isBusy) this.#runSlice()
  }

  #runSlice(): void {
    const jobs = this.#jobs
    const endMs = this.#clock.now() + this.#sliceMs
    this.#cancelPause = undefined
    this.#isBusy = true
    try {
      do {
        const job = jobs.shift()!
        let isDone = this.#step(job)
        while (!isDone && this.#clock.now() < endMs) isDone = this.#step(job)
        if (!isDone) jobs.splice(MAX_STARTED - 1, 0, job)
      } while (jobs.length > 0 && this.#clock.now() < endMs)
    } finally {
      this.#isBusy = jobs.length > 0
      if (this.#isBusy) this.#clock.soon(() => this.#runSlice())
    }
  }

  /** Returns whether the job has ended. */
  #step(job: Job): boolean {
    let step: IteratorResult<undefined, unknown>
    try {
      if (this.isStopped) {
        // Runs its `finally` blocks, which may close files.
        job.steps.return(undefined)
        throw this.#stopReason()
      }
      step = job.steps.next()
    } catch (error) {
      job.failed(error)
      return true
    }
    if (step.done === true) job.done(step.value)
    return step.done === true
  }

  #stopReason(): Error {
    return (this.#signal?.reason as Error | undefined) ?? new Error('stopped')
  }
}
