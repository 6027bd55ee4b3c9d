// Hot: runs for every publish with an id to an ordered partition. See ADR 85.

import { murmurHash } from '../base/murmur-hash.ts'
import type { JsonValue } from '../json/json-value.ts'
import { ValueFinder } from '../json/value-finder.ts'
import type { PublishedIds } from './published-ids.ts'

const HASH_WORDS = 4
const MIN_SWEEP_SIZE = 64

/** Combines the id and the key of a message into one value. */
export class PairReader {
  readonly #key: ValueFinder
  readonly #seed: number
  readonly #hashes = new Int32Array(2 * HASH_WORDS)
  /** The hash of the last id, followed by that of its key. */
  readonly bytes: Buffer = Buffer.from(this.#hashes.buffer)
  readonly start = 0
  readonly end: number = this.bytes.length

  constructor(orderBy: string, seed: number) {
    this.#key = new ValueFinder(orderBy, '##key')
    this.#seed = seed
  }

  /** The message's headers end where its body begins. */
  read(id: JsonValue, source: Buffer, headers: number, body: number, end: number): void {
    murmurHash(id.bytes, id.start, id.end, this.#seed, this.#hashes, 0)
    const key = this.#key.value
    if (this.#key.find(source, headers, body, end))
      murmurHash(key.bytes, key.start, key.end, this.#seed, this.#hashes, HASH_WORDS)
    else this.#hashes.fill(0, HASH_WORDS)
  }
}

/**
 * The pairs of an id and a key that are in the deduplication window. A partition sees only some of
 * its topic's keys. If it compared ids alone, it would depend on the hashes of two keys whether a
 * message is discarded.
 */
export class KeyedIds {
  readonly pairs: PublishedIds
  /** Must have read a message before {@link find}. */
  readonly pair: PairReader
  /**
   * Links a message to the last one that had its id under another key. Links that have left the
   * window are dropped whenever the map has doubled.
   */
  readonly #previous = new Map<number, number>()
  #sweepSize = MIN_SWEEP_SIZE
  /** What the message of the last lookup will be linked to, or 0. */
  #link = 0
  /** The keys of earlier messages are unknown, because they were stored under other settings. */
  #firstSequence = Infinity

  constructor(orderBy: string, pairs: PublishedIds, seed: number) {
    this.pairs = pairs
    this.pair = new PairReader(orderBy, seed)
  }

  /**
   * The earlier message with the same id and key, or 0. {@link add} may follow.
   *
   * @param latest the latest message with the id under any key, or 0.
   */
  find(latest: number, nowMs: number): number {
    const found = this.pairs.find(this.pair.bytes, 0, this.pair.end, nowMs)
    this.#link = latest > 0 && latest === found ? this.previousOf(latest) : latest
    return latest > 0 && latest < this.#firstSequence ? latest : found
  }

  /** @param isLinked whether {@link previousOf} must lead to the id's messages under other keys. */
  add(sequence: number, nowMs: number, isLinked: boolean): void {
    if (sequence < this.#firstSequence) this.#firstSequence = sequence
    this.pairs.add(sequence, nowMs)
    if (!isLinked || this.#link === 0 || this.#link >= sequence) return
    const previous = this.#previous.set(sequence, this.#link)
    if (previous.size < this.#sweepSize) return
    for (const [later, earlier] of previous)
      if (earlier < this.pairs.oldestSequence) previous.delete(later)
    this.#sweepSize = Math.max(MIN_SWEEP_SIZE, 2 * previous.size)
  }

  /** The last message before this one that had its id under another key, or 0. It may have expired. */
  previousOf(sequence: number): number {
    return this.#previous.get(sequence) ?? 0
  }

  /** Removes a message's link, and returns it as {@link previousOf} would have. */
  unlink(sequence: number): number {
    const previous = this.previousOf(sequence)
    this.#previous.delete(sequence)
    return previous
  }
}
