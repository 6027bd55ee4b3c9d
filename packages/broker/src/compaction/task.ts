import type { Steps } from '../base/steps.ts'
import type { TimeSlicer } from '../time/time-slicer.ts'

/** A slow file system call, in its blocking and its non-blocking form. */
export interface SlowCall {
  now(): void
  later(done: (error: Error | null) => void): void
}

/**
 * Work that yields either to pause or to have a slow call made. The call's error is thrown at the
 * `yield`. So the same code can run in the background, or at once when a write needs the space.
 */
export type Task<T> = Generator<SlowCall | undefined, T>

export function runNow<T>(task: Task<T>): T {
  let step = task.next()
  while (step.done !== true) {
    try {
      step.value?.now()
    } catch (error) {
      step = task.throw(error)
      continue
    }
    step = task.next()
  }
  return step.value
}

/** Runs a task in time slices. `task.return()` cancels it; `done` is still called. */
export function runInBackground(
  task: Task<void>,
  slicer: TimeSlicer,
  done: (error?: unknown) => void,
): void {
  function* untilCall(error: Error | null): Steps<SlowCall | undefined> {
    for (
      let step = error === null ? task.next() : task.throw(error);
      step.done !== true;
      step = task.next()
    ) {
      if (step.value !== undefined) return step.value
      yield
    }
    return undefined
  }
  const resume = (error: Error | null): void => slicer.start(untilCall(error), make, done)
  const make = (call: SlowCall | undefined): void => {
    if (call === undefined) {
      done()
      return
    }
    try {
      call.later(resume)
    } catch (error) {
      resume(error as Error)
    }
  }
  resume(null)
}
