// Hot: runs for every message of a partitioned topic.

import { murmurHash } from '../base/murmur-hash.ts'
import { ValueFinder } from '../json/value-finder.ts'

/**
 * Chooses a message's partition from the MurmurHash3 (x86, 128 bits, seed 0) of its order key, or
 * else of its deduplication id. The partition is the first 32 bits of the hash, modulo the number
 * of partitions. Stored data depends on this rule, so it must never change.
 */
export class Partitioner {
  readonly #count: number
  readonly #finders: ValueFinder[] = []
  readonly #hash = new Uint32Array(4)

  constructor(count: number, orderBy: string, dedupeBy: string) {
    this.#count = count
    if (orderBy !== 'off') this.#finders.push(new ValueFinder(orderBy, '##key'))
    if (dedupeBy !== 'off') this.#finders.push(new ValueFinder(dedupeBy, '##id'))
  }

  /**
   * The partition of the message whose headers begin at `headers`, and whose body runs from `body`
   * to `end`. Returns -1 if the message has neither a key nor an id.
   */
  partitionOf(bytes: Uint8Array, headers: number, body: number, end: number): number {
    for (const finder of this.#finders) {
      if (!finder.find(bytes, headers, body, end)) continue
      const { value } = finder
      murmurHash(value.bytes, value.start, value.end, 0, this.#hash)
      return this.#hash[0]! % this.#count
    }
    return -1
  }
}
