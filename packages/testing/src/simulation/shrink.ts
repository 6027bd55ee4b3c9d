/**
 * Removes steps from a failing scenario for as long as it still fails: first halves, then ever smaller runs. Unless the
 * tries run out, no single step of the result can be removed.
 *
 * @param stillFails plays the given steps, and returns whether they fail in the same way.
 */
export async function shrink<Step>(
  failing: readonly Step[],
  stillFails: (steps: readonly Step[]) => boolean | Promise<boolean>,
  maxTries = 500,
): Promise<readonly Step[]> {
  let steps = failing
  let triesLeft = maxTries
  let length: number
  do {
    length = steps.length
    for (let size = Math.ceil(length / 2); size > 0; size = size > 1 ? Math.ceil(size / 2) : 0) {
      for (let at = steps.length - size; at > -size && triesLeft > 0; at -= size) {
        const fewer = [...steps.slice(0, Math.max(at, 0)), ...steps.slice(at + size)]
        triesLeft -= 1
        if (await stillFails(fewer)) steps = fewer
      }
    }
    // Removing one step may make others unnecessary.
  } while (steps.length < length)
  return steps
}
