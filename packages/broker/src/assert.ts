/** A rule that must always hold was broken. This is a defect of the broker, never the fault of a client or a disk. */
export class BrokenInvariant extends Error {
  override readonly name = 'BrokenInvariant'
  readonly code = 'E_BROKEN_INVARIANT'
}

/**
 * Throws when `condition` is false. What was being done ends there, and everything else goes on.
 *
 * @param rule what must hold, in words. Pass a constant, so that a check costs nothing.
 */
export function assert(condition: boolean, rule: string): asserts condition {
  if (!condition) throw new BrokenInvariant(`invariant violated: ${rule}`)
}

/** Whether an error tells of a mistake in the program, and not of a disk or a peer. */
export function isDefect(error: unknown): boolean {
  return (
    error instanceof BrokenInvariant || error instanceof TypeError || error instanceof RangeError
  )
}

/** Told what one part of the broker threw, while the other parts go on. */
export type OnDefect = (error: unknown) => void

/** The same callback, but what it throws goes to `onDefect` instead of ending the process. */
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
