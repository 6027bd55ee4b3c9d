/** Long-running work as a generator. Each `yield` is a pause in which the caller may run other work. */
export type Steps<T> = Generator<undefined, T>

/** Runs all steps synchronously. */
export function doAll<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
  }
}
