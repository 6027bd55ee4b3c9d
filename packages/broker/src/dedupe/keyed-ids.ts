// Hot: runs for every publish with an id to an ordered partition without `track_ids`. See ADR 85.

import { murmurHash } from '../base/murmur-hash.ts'
import type { JsonValue } from '../json/json-value.ts'
import { ValueFinder } from '../json/value-finder.ts'
import type { PublishedIds } from './published-ids.ts'

const HASH_WORDS = 4

/**
 * The pairs of an id and a key that are in the deduplication window. A partition sees only some of
 * its topic's keys. If it compared ids alone, it would depend on the hashes of two keys whether a
 * message is discarded.
 */
export class KeyedIds {
  readonly pairs: PublishedIds
  readonly #key: ValueFinder
  readonly #seed: number
  /** The hash of the id, followed by that of the key. */
  readonly #hashes = new Int32Array(2 * HASH_WORDS)
  readonly #pair = Buffer.from(this.#hashes.buffer)
  /** The keys of earlier messages are unknown, because they were stored under other settings. */
  #firstSequence = Infinity

  constructor(orderBy: string, pairs: PublishedIds, seed: number) {
    this.pairs = pairs
    this.#key = new ValueFinder(orderBy, '##key')
    this.#seed = seed
  }

  /** Prepares {@link find} for a message, whose headers end where its body begins. */
  read(id: JsonValue, source: Buffer, headers: number, body: number, end: number): void {
    murmurHash(id.bytes, id.start, id.end, this.#seed, this.#hashes, 0)
    const key = this.#key.value
    if (this.#key.find(source, headers, body, end))
      murmurHash(key.bytes, key.start, key.end, this.#seed, this.#hashes, HASH_WORDS)
    else this.#hashes.fill(0, HASH_WORDS)
  }

  /**
   * The earlier message with the same id and key, or 0. {@link add} may follow.
   *
   * @param latest the latest message with the id under any key, or 0.
   */
  find(latest: number, nowMs: number): number {
    const found = this.pairs.find(this.#pair, 0, this.#pair.length, nowMs)
    return latest > 0 && latest < this.#firstSequence ? latest : found
  }

  add(sequence: number, nowMs: number): void {
    if (sequence < this.#firstSequence) this.#firstSequence = sequence
    this.pairs.add(sequence, nowMs)
  }
}
