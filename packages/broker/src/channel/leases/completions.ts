// Hot: runs for every lease that is finished.

import { SequenceSet } from '../../window/sequence-set.ts'

/** At least this many completions are remembered, and at most twice as many. */
export const KEPT_COMPLETIONS = 100_000

/**
 * The latest messages that a worker has finished under a lease. A channel's window does not tell
 * them from those that were discarded. Nothing is stored, so only membership proves anything.
 */
export class Completions {
  #current = new SequenceSet()
  #previous: SequenceSet | undefined

  add(sequence: number): void {
    this.#makeRoom()
    this.#current.add(sequence)
  }

  /** @param to exclusive. */
  addRange(from: number, to: number): void {
    for (let at = from; at < to;) {
      const end = Math.min(to, at + this.#makeRoom())
      this.#current.addRange(at, end)
      at = end
    }
  }

  /** Returns how many more the current set takes. */
  #makeRoom(): number {
    if (this.#current.count === KEPT_COMPLETIONS) {
      this.#previous = this.#current
      this.#current = new SequenceSet()
    }
    return KEPT_COMPLETIONS - this.#current.count
  }

  has(sequence: number): boolean {
    return this.#current.has(sequence) || this.#previous?.has(sequence) === true
  }
}
