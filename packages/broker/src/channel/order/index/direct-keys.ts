// Hot: runs twice for every message that an ordered channel delivers from its cursor.

import type { KeyHash } from './key-records.ts'

const MIN_CAPACITY = 64
const NO_SEQUENCES = new Float64Array(0)
const NO_WORDS = new Int32Array(0)

// The words of a slot. The first three are the hash of the key.
/** The next slot in the same bucket, plus 1. */
const CHAIN = 3
const FLAGS = 4
/** The id of the key's record; 0 while it has none. */
const RECORD = 5
const STRIDE = 6

const HAS_KEY = 1
const HAS_HEADERS = 2

/**
 * The keys of the messages that went from the cursor straight into flight. Most are settled before another message with their
 * key is read, and so never need a record in `OrderedKeys`.
 *
 * These messages are nearly consecutive, so their slots form a ring, indexed by sequence number. The slots are also chained
 * into a hash table by key. A message that is still in flight when the ring comes round is handed to `evict`.
 */
export class DirectKeys {
  count = 0
  /** 0 in a free slot. */
  #sequences = NO_SEQUENCES
  #words = NO_WORDS
  /** The first slot of each bucket, plus 1. */
  #buckets = NO_WORDS
  #mask = 0
  readonly #evict: (sequence: number) => void

  /** @param evict must {@link delete} the message. */
  constructor(evict: (sequence: number) => void) {
    this.#evict = evict
  }

  /** @param hash undefined if the message has no key. */
  add(sequence: number, hash: KeyHash | undefined, hasHeaders: boolean): void {
    if (this.count * 3 >= this.#sequences.length) this.#grow()
    const slot = sequence & this.#mask
    if (this.#sequences[slot] !== 0) this.#evict(this.#sequences[slot]!)
    const words = this.#words
    const at = slot * STRIDE
    this.#sequences[slot] = sequence
    this.count += 1
    words[at + FLAGS] = (hash === undefined ? 0 : HAS_KEY) | (hasHeaders ? HAS_HEADERS : 0)
    words[at + RECORD] = 0
    if (hash === undefined) return
    words[at] = hash[0]!
    words[at + 1] = hash[1]!
    words[at + 2] = hash[2]!
    this.#link(slot)
  }

  has(sequence: number): boolean {
    return this.count > 0 && this.#sequences[sequence & this.#mask] === sequence
  }

  /** The message with a key, or 0. */
  find(hash: KeyHash): number {
    if (this.count === 0) return 0
    const words = this.#words
    for (let link = this.#buckets[hash[0]! & this.#mask]!; link !== 0;) {
      const at = (link - 1) * STRIDE
      const isSame = words[at] === hash[0] && words[at + 1] === hash[1] && words[at + 2] === hash[2]
      if (isSame) return this.#sequences[link - 1]!
      link = words[at + CHAIN]!
    }
    return 0
  }

  // The following require a message that is there.

  hasHeaders(sequence: number): boolean {
    return (this.#words[(sequence & this.#mask) * STRIDE + FLAGS]! & HAS_HEADERS) !== 0
  }

  /** Copies the hash of its key into `target`. Returns false if it has no key. */
  readHash(sequence: number, target: KeyHash): boolean {
    const at = (sequence & this.#mask) * STRIDE
    for (let i = 0; i < 3; i++) target[i] = this.#words[at + i]!
    return (this.#words[at + FLAGS]! & HAS_KEY) !== 0
  }

  recordOf(sequence: number): number {
    return this.#words[(sequence & this.#mask) * STRIDE + RECORD]!
  }

  setRecord(sequence: number, id: number): void {
    this.#words[(sequence & this.#mask) * STRIDE + RECORD] = id
  }

  delete(sequence: number): void {
    const words = this.#words
    const slot = sequence & this.#mask
    const at = slot * STRIDE
    this.#sequences[slot] = 0
    this.count -= 1
    if ((words[at + FLAGS]! & HAS_KEY) === 0) return
    const bucket = words[at]! & this.#mask
    let link = this.#buckets[bucket]!
    if (link === slot + 1) {
      this.#buckets[bucket] = words[at + CHAIN]!
      return
    }
    while (words[(link - 1) * STRIDE + CHAIN] !== slot + 1)
      link = words[(link - 1) * STRIDE + CHAIN]!
    words[(link - 1) * STRIDE + CHAIN] = words[at + CHAIN]!
  }

  clear(): void {
    this.count = 0
    this.#sequences = NO_SEQUENCES
    this.#words = NO_WORDS
    this.#buckets = NO_WORDS
    this.#mask = 0
  }

  #link(slot: number): void {
    const bucket = this.#words[slot * STRIDE]! & this.#mask
    this.#words[slot * STRIDE + CHAIN] = this.#buckets[bucket]!
    this.#buckets[bucket] = slot + 1
  }

  #grow(): void {
    const sequences = this.#sequences
    const words = this.#words
    const capacity = Math.max(MIN_CAPACITY, sequences.length * 2)
    this.#sequences = new Float64Array(capacity)
    this.#words = new Int32Array(capacity * STRIDE)
    this.#buckets = new Int32Array(capacity)
    this.#mask = capacity - 1
    for (let from = 0; from < sequences.length; from++) {
      if (sequences[from] === 0) continue
      const slot = sequences[from]! & this.#mask
      this.#sequences[slot] = sequences[from]!
      for (let i = 0; i < STRIDE; i++) this.#words[slot * STRIDE + i] = words[from * STRIDE + i]!
      if ((words[from * STRIDE + FLAGS]! & HAS_KEY) !== 0) this.#link(slot)
    }
  }
}
