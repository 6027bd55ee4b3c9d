// Hot: runs for every publish with an id to an ordered partition. See docs/dev/partitions.md#ids-across-keys.

import type { JsonValue } from '../json/json-value.ts'
import { IdTable } from './id-table.ts'
import { PairReader } from './pair-reader.ts'
import type { PublishedIds } from './published-ids.ts'

const MIN_SWEEP_SIZE = 64

/**
 * The pairs of an id and a key that are in the deduplication window. A partition sees only some of
 * its topic's keys. If it compared ids alone, it would depend on the hashes of two keys whether a
 * message is discarded.
 *
 * Most ids have one key, which the window stores beside the id. A message gets an entry here only
 * when a later one with another key takes its place there.
 */
export class KeyedIds {
  /** Must have read a message before {@link find}. */
  readonly pair: PairReader
  readonly #ids: PublishedIds
  readonly #displaced: IdTable
  /**
   * Links a message to the last one that had its id under another key. Links that have left the
   * window are dropped whenever the map has doubled.
   */
  readonly #previous = new Map<number, number>()
  #sweepSize = MIN_SWEEP_SIZE
  /** What the message of the last lookup will be linked to, or 0. */
  #link = 0
  /** The key of the message that the one of the last lookup will displace, or 0. */
  #displacedKey = 0
  /** The keys of earlier messages are unknown, because they were stored under other settings. */
  #firstSequence = Infinity

  constructor(orderBy: string, ids: PublishedIds, seed: number) {
    this.#ids = ids
    this.#displaced = new IdTable(seed, (sequence) => sequence >= ids.oldestSequence)
    this.pair = new PairReader(orderBy, seed)
  }

  /**
   * The earlier message with the same id and key, or 0. {@link add} may follow.
   *
   * @param latest the result of the window's last lookup, which was for this id.
   */
  find(id: JsonValue, latest: number): number {
    const { pair } = this
    this.#link = latest
    this.#displacedKey = 0
    if (latest > 0) {
      if (latest < this.#firstSequence) return latest
      if (this.#ids.foundKey === pair.key) {
        this.#link = this.previousOf(latest)
        return latest
      }
      this.#displacedKey = this.#ids.foundKey
    }
    if (this.#displaced.count === 0) return 0
    const found = pair.findIn(this.#displaced, id, pair.key)
    return found >= this.#ids.validFromSequence ? found : 0
  }

  /**
   * Follows the window's own `add`.
   *
   * @param isLinked whether {@link previousOf} must lead to the id's messages under other keys.
   */
  add(id: JsonValue, sequence: number, isLinked: boolean): void {
    if (sequence < this.#firstSequence) this.#firstSequence = sequence
    this.#ids.setLastKey(this.pair.key)
    if (this.#displacedKey !== 0) {
      this.pair.findIn(this.#displaced, id, this.#displacedKey)
      this.#displaced.set(this.#link)
    }
    if (!isLinked || this.#link === 0 || this.#link >= sequence) return
    const previous = this.#previous.set(sequence, this.#link)
    if (previous.size < this.#sweepSize) return
    for (const [later, earlier] of previous)
      if (earlier < this.#ids.oldestSequence) previous.delete(later)
    this.#sweepSize = Math.max(MIN_SWEEP_SIZE, 2 * previous.size)
  }

  /** Forgets the messages `from`…`to` (exclusive). */
  forget(from: number, to: number): void {
    this.#displaced.forget(from, to)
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
