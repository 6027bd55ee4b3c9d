// Most reads end at once. These helpers spare them the promises, and so a request its timers.

import type { Steps, TimeSlicer } from '@tsq/broker'

export type Eventually<T> = T | Promise<T>

export function andThen<T, U>(
  value: Eventually<T>,
  map: (value: T) => Eventually<U>,
): Eventually<U> {
  return value instanceof Promise ? value.then(map) : map(value)
}

/** Takes the first step at once, and the others, if there are any, in time slices. */
export function runSteps<T>(slicer: TimeSlicer, steps: Steps<T>): Eventually<T> {
  const first = steps.next()
  return first.done === true ? first.value : slicer.run(steps)
}
