/** A small bug injected into the compiled code, which some test must catch. */
export interface Mutant {
  /** The resulting misbehaviour. */
  readonly name: string
  /** Begins with the name of its package. */
  readonly file: string
  /** Must occur exactly once in the file. */
  readonly text: string
  readonly replacement: string
  /** The test file that must fail, relative to the repository. `.ci/run` must run it. */
  readonly caughtBy: string
}
