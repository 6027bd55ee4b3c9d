// Hot: runs for every publish with an id to an ordered partition with `track_ids`. See docs/dev/partitions.md#ids-across-keys.

import type { JsonValue } from '../json/json-value.ts'
import { IdTable } from './id-table.ts'
import { PairReader } from './pair-reader.ts'
import { SharedIds } from './shared-ids.ts'

/**
 * A partition's pending messages by id and key. An add is a duplicate only of one with the same pair.
 *
 * Most ids have one pending message, whose key the table of ids stores beside the id. It moves to
 * the table of pairs when its id is published again, since that may overwrite its entry.
 */
export class PendingPairs {
  readonly orderBy: string
  /** Superseded in this turn. The channels have them until it is committed. */
  readonly withdrawn = new Set<number>()
  /** Whether the id of the last lookup had a pending message. */
  isRepeated = false
  readonly #pair: PairReader
  readonly #ids: IdTable
  readonly #table: IdTable
  readonly #shared: SharedIds
  /** The pair's hash for each message in `#shared`. */
  readonly #hashes = new Map<number, Uint32Array>()
  readonly #isPending: (sequence: number) => boolean
  readonly #rankOf: (sequence: number) => number
  /** The result of the last lookup. */
  #holder = 0

  /** @param rankOf as in {@link SharedIds}. */
  constructor(
    ids: IdTable,
    orderBy: string,
    seed: number,
    isPending: (sequence: number) => boolean,
    rankOf: (sequence: number) => number,
  ) {
    this.#ids = ids
    this.orderBy = orderBy
    this.#isPending = (sequence): boolean => isPending(sequence) && !this.withdrawn.has(sequence)
    this.#rankOf = rankOf
    this.#pair = new PairReader(orderBy, seed)
    this.#table = new IdTable(seed, isPending)
    this.#shared = new SharedIds(this.#isPending)
  }

  /** The hash of a message's key. Its headers end where its body begins. */
  keyOf(source: Buffer, headers: number, body: number, end: number): number {
    this.#pair.read(source, headers, body, end)
    return this.#pair.key
  }

  /**
   * The pending message with an id and a key, or 0. The table of ids must have looked up
   * the id, and not yet have changed its entry. {@link add} may follow.
   *
   * @param holder the pending message with the id under any key, or 0.
   */
  find(id: JsonValue, key: number, holder: number): number {
    const pair = this.#pair
    pair.key = key
    if (holder > 0) this.#moveEntry(id)
    this.#holder = 0
    if (holder > 0 || this.#table.count > 0) {
      const latest = pair.findIn(this.#table, id, pair.key)
      this.#holder =
        latest > 0 && this.#isPending(latest) ? latest : this.#shared.find(this.#table.hash)
    }
    this.isRepeated = holder > 0 || this.#holder > 0
    return this.#holder
  }

  #moveEntry(id: JsonValue): void {
    const key = this.#ids.foundKey
    if (key === 0) return
    const sequence = this.#ids.findAgain()
    this.#ids.set(sequence)
    this.#pair.findIn(this.#table, id, key)
    this.#table.set(sequence)
  }

  /** Adds a message with the pair of the last lookup. If {@link isRepeated}, it must have been offered to the table of ids. */
  add(sequence: number): void {
    if (!this.isRepeated) return this.#ids.set(sequence, this.#ids.hash, this.#pair.key)
    const table = this.#table
    const holder = this.#holder
    if (holder === 0 || holder === sequence || !this.#isPending(holder)) return table.set(sequence)
    const hash = this.#hashes.get(holder) ?? table.hash.slice()
    for (const one of [holder, sequence])
      if (this.#shared.add(hash, this.#rankOf(one))) this.#hashes.set(one, hash)
    table.set(this.#rankOf(sequence) > this.#rankOf(holder) ? sequence : holder)
  }

  /** Whether a pending message has its id under its key, and does not wait for another to pass it on. */
  holds(sequence: number): boolean {
    const hash = this.#hashes.get(sequence)
    return hash === undefined || this.#shared.find(hash) === sequence
  }

  /** Called periodically. @param backlog at least the number of pending messages. */
  sweep(backlog: number): void {
    this.#table.sweep()
    if (this.#hashes.size <= 2 * Math.min(backlog, this.#shared.count)) return
    this.#shared.sweep()
    for (const one of this.#hashes.keys()) if (!this.#isPending(one)) this.#hashes.delete(one)
  }
}
