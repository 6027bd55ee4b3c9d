// Hot: runs for every publish with an id to an ordered partition with `track_ids`. See ADR 85.

import type { JsonValue } from '../json/json-value.ts'
import { IdTable } from './id-table.ts'
import { PairReader } from './keyed-ids.ts'
import { SharedIds } from './shared-ids.ts'

/** A partition's pending messages by id and key. An add is a duplicate only of one with the same pair. */
export class PendingPairs {
  readonly orderBy: string
  /** Superseded in this turn. The channels have them until it is committed. */
  readonly withdrawn = new Set<number>()
  readonly #pair: PairReader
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
    orderBy: string,
    seed: number,
    isPending: (sequence: number) => boolean,
    rankOf: (sequence: number) => number,
  ) {
    this.orderBy = orderBy
    this.#isPending = (sequence): boolean => isPending(sequence) && !this.withdrawn.has(sequence)
    this.#rankOf = rankOf
    this.#pair = new PairReader(orderBy, seed)
    this.#table = new IdTable(seed, isPending)
    this.#shared = new SharedIds(this.#isPending)
  }

  /** The pending message with the id and the key of this one, or 0. {@link add} may follow. */
  find(id: JsonValue, source: Buffer, headers: number, body: number, end: number): number {
    this.#pair.read(id, source, headers, body, end)
    const latest = this.#table.find(this.#pair.bytes, 0, this.#pair.end)
    this.#holder =
      latest > 0 && this.#isPending(latest) ? latest : this.#shared.find(this.#table.hash)
    return this.#holder
  }

  /** Adds a message with the pair of the last lookup. */
  add(sequence: number): void {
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
