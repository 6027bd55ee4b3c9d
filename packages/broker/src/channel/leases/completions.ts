// Hot: runs for every lease that is finished, and with `track_ids` for every FIN.

import { SequenceSet } from '../../window/sequence-set.ts'

/** At least this many completions are remembered, and at most twice as many. */
export const KEPT_COMPLETIONS = 100_000

/**
 * The latest messages that a worker has finished. A channel's window does not tell
 * them from those that were discarded. Nothing is stored, so only membership proves anything.
 */
export class Completions {
  #current = new SequenceSet()
  #previous: SequenceSet | undefined
  /** For the latest dead messages that were returned, the new message of each. */
  readonly #retries = new Map<number, number>()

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

  addRetry(dead: number, retry: number): void {
    this.#retries.set(dead, retry)
    if (this.#retries.size > KEPT_COMPLETIONS)
      this.#retries.delete(this.#retries.keys().next().value!)
  }

  /** The message itself, unless it has died and was returned. */
  lastRetryOf(sequence: number): number {
    let last = sequence
    while (this.#retries.has(last)) last = this.#retries.get(last)!
    return last
  }

  has(sequence: number): boolean {
    return this.#current.has(sequence) || this.#previous?.has(sequence) === true
  }
}
