// Hot: runs for every message of a partitioned topic.

import { readIdIndex, writeIdIndex } from '@tsq/protocol'

import { murmurHash } from '../base/murmur-hash.ts'
import type { JsonValue } from '../json/json-value.ts'
import { ValueFinder } from '../json/value-finder.ts'

/** The id of a numbered batch's first message, with its quotes. */
const batchId = new Uint8Array(38)

const NUMBER = 1
const NUMBER_IN_STRING = 2
const BOTH_FORMS = NUMBER | NUMBER_IN_STRING

/**
 * Chooses a message's partition from the MurmurHash3 (x86, 128 bits, seed 0) of its order key, or
 * else of its deduplication id. The partition is the first 32 bits of the hash, modulo the number
 * of partitions. The ids of a numbered batch count as its first, so that the batch stays
 * together. Stored data depends on this rule, so it must never change.
 */
export class Partitioner {
  /** Called once, if it hashes both numbers and strings that spell numbers. */
  onMixedNumbers: (() => void) | undefined
  readonly #count: number
  readonly #finders: ValueFinder[] = []
  readonly #hash = new Uint32Array(4)
  #formsSeen = 0

  /** @param joinsNumbers whether `"7"` is hashed as `7`. False only for a stored layout that is not migrated yet. */
  constructor(count: number, orderBy: string, dedupeBy: string, joinsNumbers: boolean) {
    this.#count = count
    if (orderBy !== 'off') this.#finders.push(new ValueFinder(orderBy, '##key', joinsNumbers))
    if (dedupeBy !== 'off') this.#finders.push(new ValueFinder(dedupeBy, '##id', joinsNumbers))
  }

  /**
   * The partition of the message whose headers begin at `headers`, and whose body runs from `body`
   * to `end`. Returns -1 if the message has neither a key nor an id.
   */
  partitionOf(bytes: Uint8Array, headers: number, body: number, end: number): number {
    for (const finder of this.#finders) {
      if (!finder.find(bytes, headers, body, end)) continue
      const { value } = finder
      if (this.onMixedNumbers !== undefined && finder === this.#finders[0]) this.#noteForm(value)
      return this.partitionOfValue(value.bytes, value.start, value.end)
    }
    return -1
  }

  /** The partition of a key or an id in canonical form. */
  partitionOfValue(bytes: Uint8Array, start: number, end: number): number {
    if (readIdIndex(bytes, start + 1, end - 1) > 0) {
      for (let i = 0; i < batchId.length; i++) batchId[i] = bytes[start + i]!
      writeIdIndex(batchId, 1, 0)
      murmurHash(batchId, 0, batchId.length, 0, this.#hash)
    } else {
      murmurHash(bytes, start, end, 0, this.#hash)
    }
    return this.#hash[0]! % this.#count
  }

  #noteForm(value: JsonValue): void {
    if (!value.isString) this.#formsSeen |= NUMBER
    else if (value.spellsNumber) this.#formsSeen |= NUMBER_IN_STRING
    if (this.#formsSeen !== BOTH_FORMS) return
    this.onMixedNumbers!()
    this.onMixedNumbers = undefined
  }
}
