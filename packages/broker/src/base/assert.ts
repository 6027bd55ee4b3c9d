/** A bug in the broker, never the fault of a client or a disk. */
export class BrokenInvariant extends Error {
  override readonly name = 'BrokenInvariant'
  readonly code = 'E_BROKEN_INVARIANT'
}

/**
 * Throws when `condition` is false. Only the current operation is aborted; the broker keeps running.
 *
 * @param rule describes the invariant. Pass a constant, so that the check allocates nothing.
 */
export function assert(condition: boolean, rule: string): asserts condition {
  if (!condition) throw new BrokenInvariant(`invariant violated: ${rule}`)
}

/** Whether an error is a bug in the program (a "defect"), as opposed to a disk or network failure. */
export function isDefect(error: unknown): boolean {
  return (
    error instanceof BrokenInvariant || error instanceof TypeError || error instanceof RangeError
  )
}

/** Receives an exception from one component of the broker, so that the others keep running. */
export type OnDefect = (error: unknown) => void

/** Wraps a callback so that its exceptions go to `onDefect` instead of crashing the process. */
export function guarded<Args extends unknown[]>(
  run: (...args: Args) => void,
  onDefect: OnDefect,
): (...args: Args) => void {
  return (...args) => {
    try {
      run(...args)
    } catch (error) {
      onDefect(error)
    }
  }
}

export function rethrow(error: unknown): never {
  throw error
}
