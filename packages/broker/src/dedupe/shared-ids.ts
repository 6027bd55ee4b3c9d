// Hot: consulted for every publish with a new id to a topic with `track_ids`.

import { keyOf } from './running-ids.ts'

/** Further messages are not listed, so their id does not find them while another one has it. */
const MAX_LISTED = 1_000_000
const MIN_SWEEP_COUNT = 64

/**
 * The pending messages that have the same id as another, by the hash of that id. A replay, a crash,
 * a returned dead letter and a backlog from before `track_ids` can each cause that, and so can
 * different keys in an ordered partition. `IdTable` has only one of them, and when that one ends,
 * the id passes to the next.
 *
 * The id belongs to the message with the highest rank. The rank is the sequence number, and its
 * negative for a returned dead letter, which takes the id from no other message.
 */
export class SharedIds {
  /** Includes the messages that have ended since the last sweep. */
  count = 0
  /** Ascending. Messages that have ended are dropped whenever the count has doubled. */
  readonly #ranks = new Map<number, number[]>()
  readonly #isPending: (rank: number) => boolean
  #sweepCount = MIN_SWEEP_COUNT

  constructor(isPending: (sequence: number) => boolean) {
    this.#isPending = (rank): boolean => isPending(Math.abs(rank))
  }

  /** For an instance that is still empty. */
  copyFrom(other: SharedIds): void {
    for (const [key, ranks] of other.#ranks) this.#ranks.set(key, [...ranks])
    this.count = other.count
  }

  /** The pending message that an id belongs to, or 0. */
  find(hash: Uint32Array): number {
    const ranks = this.#ranks.size === 0 ? undefined : this.#ranks.get(keyOf(hash))
    if (ranks === undefined) return 0
    while (ranks.length > 0 && !this.#isPending(ranks.at(-1)!)) ranks.pop()
    return Math.abs(ranks.at(-1) ?? 0)
  }

  /** All pending messages with an id, highest rank first. */
  findAll(hash: Uint32Array): number[] {
    const ranks = this.#ranks.get(keyOf(hash)) ?? []
    return ranks.filter(this.#isPending).map(Math.abs).toReversed()
  }

  /** Returns whether the message is new in the list. */
  add(hash: Uint32Array, rank: number): boolean {
    if (this.count >= MAX_LISTED) return false
    const ranks = this.#ranks.get(keyOf(hash)) ?? []
    const index = indexFor(ranks, rank)
    if (ranks[index] === rank) return false
    ranks.splice(index, 0, rank)
    this.#ranks.set(keyOf(hash), ranks)
    this.count += 1
    if (this.count >= this.#sweepCount) this.sweep()
    return true
  }

  delete(hash: Uint32Array, rank: number): void {
    const ranks = this.#ranks.get(keyOf(hash))
    if (ranks === undefined) return
    const index = indexFor(ranks, rank)
    if (ranks[index] === rank) ranks.splice(index, 1)
  }

  /** Drops the messages that have ended. */
  sweep(): void {
    this.count = 0
    for (const [key, ranks] of this.#ranks) {
      const pending = ranks.filter(this.#isPending)
      if (pending.length === 0) this.#ranks.delete(key)
      else this.#ranks.set(key, pending)
      this.count += pending.length
    }
    this.#sweepCount = Math.max(MIN_SWEEP_COUNT, 2 * this.count)
  }
}

/** The index of the first rank that is not lower than `rank`. */
function indexFor(ranks: readonly number[], rank: number): number {
  let low = 0
  let high = ranks.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (ranks[middle]! < rank) low = middle + 1
    else high = middle
  }
  return low
}
