/** A small bug injected into the compiled code, which some test must catch. */
export interface Mutant {
  /** The resulting misbehaviour. */
  readonly name: string
  /** Under `packages`. */
  readonly file: string
  /** Must occur exactly once in the file. */
  readonly text: string
  readonly replacement: string
  /** The test file that must fail, as `packages/…`. `.ci/run` must run it. */
  readonly caughtBy: string
}
