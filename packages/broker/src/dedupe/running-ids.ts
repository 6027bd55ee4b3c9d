// Hot: consulted for every publish with a new id to a topic with `track_ids`.

export const NO_RUNS: readonly number[] = []
const MIN_SWEEP_SIZE = 64

/**
 * The messages that were replaced while they ran, by the hash of their id. `IdTable` has only the
 * replacement, and that may be replaced or cancelled in turn before the run ends.
 *
 * An id has at most one run in each channel. Entries whose runs have ended are dropped whenever the
 * map has doubled, so it stays within twice the most messages in flight.
 */
export class RunningIds {
  readonly #runs = new Map<number, readonly number[]>()
  readonly #isRunning: (sequence: number) => boolean
  #sweepSize = MIN_SWEEP_SIZE

  constructor(isRunning: (sequence: number) => boolean) {
    this.#isRunning = isRunning
  }

  /** The replaced messages with this id that are still running. */
  find(hash: Uint32Array): readonly number[] {
    if (this.#runs.size === 0) return NO_RUNS
    return this.#runs.get(keyOf(hash))?.filter(this.#isRunning) ?? NO_RUNS
  }

  set(hash: Uint32Array, runs: readonly number[]): void {
    this.#runs.set(keyOf(hash), runs)
    if (this.#runs.size < this.#sweepSize) return
    for (const [key, others] of this.#runs)
      if (!others.some(this.#isRunning)) this.#runs.delete(key)
    this.#sweepSize = Math.max(MIN_SWEEP_SIZE, 2 * this.#runs.size)
  }
}

/** 53 bits of the hash. */
export function keyOf(hash: Uint32Array): number {
  return hash[0]! * 2 ** 21 + (hash[1]! >>> 11)
}
