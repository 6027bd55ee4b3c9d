// Hot: runs for every publish with an id to a topic with `track_ids`.

import { murmurHash } from '../base/murmur-hash.ts'

/** The table is split by hash, so that growing it never copies more than one part. */
const PARTS = 256
const WORDS = 3
const MIN_SLOTS = 64
const MAX_LOAD = 0.8
/** After a rebuild. A slot has 20 bytes, so an id takes 25 to 35. */
const MIN_LOAD = 0.58
/** Keeps the slot of a deleted id occupied until the next rebuild. */
const DELETED = -1

/** Open addressing, with linear probing. */
class Part {
  count = 0
  readonly hashes: Uint32Array
  /** 0 for an empty slot. */
  readonly sequences: Float64Array
  /** In an ordered partition, the hashes of the messages' keys; 0 where none is stored. */
  keys: Float64Array | undefined

  constructor(slots: number) {
    this.hashes = new Uint32Array(slots * WORDS)
    this.sequences = new Float64Array(slots)
  }

  /** The slot of the hash at `at` in `source`, or the empty one in which it belongs. */
  slotOf(source: Uint32Array, at: number): number {
    const { hashes, sequences } = this
    let slot = source[at]! % sequences.length
    while (sequences[slot] !== 0) {
      const own = slot * WORDS
      if (
        hashes[own] === source[at] &&
        hashes[own + 1] === source[at + 1] &&
        hashes[own + 2] === source[at + 2]
      )
        break
      slot = slot + 1 === sequences.length ? 0 : slot + 1
    }
    return slot
  }

  set(source: Uint32Array, at: number, sequence: number, key: number): void {
    const slot = this.slotOf(source, at)
    if (this.sequences[slot] === 0) this.count += 1
    for (let word = 0; word < WORDS; word++) this.hashes[slot * WORDS + word] = source[at + word]!
    this.sequences[slot] = sequence
    if (key !== 0) this.keys ??= new Float64Array(this.sequences.length)
    if (this.keys !== undefined) this.keys[slot] = key
  }
}

/**
 * Maps ids, by 104 bits of their hash, to the sequence number of their latest message. It is not told when a message is settled,
 * so that responses cost nothing more. Such entries are dropped when their part is rebuilt.
 */
export class IdTable {
  /** Includes entries whose message is settled. */
  count = 0
  /** The hash of the id that was looked up last. */
  readonly hash = new Uint32Array(WORDS + 1)
  readonly #parts = Array.from<Part | undefined>({ length: PARTS })
  #seed: number
  readonly #isPending: (sequence: number) => boolean
  #swept = 0

  constructor(seed: number, isPending: (sequence: number) => boolean) {
    this.#seed = seed
    this.#isPending = isPending
  }

  get bytes(): number {
    return this.#parts.reduce(
      (sum, part) =>
        sum +
        (part
          ? part.hashes.byteLength + part.sequences.byteLength + (part.keys?.byteLength ?? 0)
          : 0),
      0,
    )
  }

  /** Returns 0 for an unknown id. The message may be settled. */
  find(bytes: Uint8Array, from: number, to: number): number {
    murmurHash(bytes, from, to, this.#seed, this.hash)
    return this.findAgain()
  }

  /** Repeats the last lookup. */
  findAgain(): number {
    const { hash } = this
    const part = this.#parts[hash[WORDS]! % PARTS]
    return part === undefined ? 0 : Math.max(part.sequences[part.slotOf(hash, 0)]!, 0)
  }

  /** The key that was set with the message that the last lookup has found, or 0. */
  get foundKey(): number {
    const part = this.#parts[this.hash[WORDS]! % PARTS]
    return part?.keys?.[part.slotOf(this.hash, 0)] ?? 0
  }

  /** For the id of the last lookup, or a copy of its {@link hash}. @param sequence 0 deletes it. */
  set(sequence: number, hash: Uint32Array = this.hash, key = 0): void {
    const index = hash[WORDS]! % PARTS
    const full = this.#parts[index]
    if (full !== undefined && full.count >= full.sequences.length * MAX_LOAD) this.#rebuild(index)
    const part = (this.#parts[index] ??= new Part(MIN_SLOTS))
    this.count -= part.count
    part.set(hash, 0, sequence || DELETED, key)
    this.count += part.count
  }

  /** Deletes the ids of the messages `from`…`to` (exclusive). It reads the whole table. */
  forget(from: number, to: number): void {
    for (const part of this.#parts) {
      if (part === undefined) continue
      const { sequences } = part
      for (let slot = 0; slot < sequences.length; slot++)
        if (sequences[slot]! >= from && sequences[slot]! < to) sequences[slot] = DELETED
    }
  }

  /** Replaces all entries with those of a table that stores no keys. */
  copyFrom(other: IdTable): void {
    this.#seed = other.#seed
    this.count = other.count
    for (const [index, original] of other.#parts.entries()) {
      const part = original && new Part(original.sequences.length)
      this.#parts[index] = part
      if (part === undefined) continue
      part.count = original!.count
      part.hashes.set(original!.hashes)
      part.sequences.set(original!.sequences)
    }
  }

  /** Rebuilds the next part, so that an idle table shrinks too. */
  sweep(): void {
    this.#swept = (this.#swept + 1) % PARTS
    this.#rebuild(this.#swept)
  }

  #rebuild(index: number): void {
    const old = this.#parts[index]
    if (old === undefined) return
    const { hashes, sequences, keys } = old
    let live = 0
    for (let slot = 0; slot < sequences.length; slot++) {
      if (sequences[slot]! <= 0) continue
      if (this.#isPending(sequences[slot]!)) live += 1
      else sequences[slot] = DELETED
    }
    const part = live === 0 ? undefined : new Part(Math.max(MIN_SLOTS, Math.ceil(live / MIN_LOAD)))
    for (let slot = 0; slot < sequences.length; slot++) {
      if (sequences[slot]! > 0) part!.set(hashes, slot * WORDS, sequences[slot]!, keys?.[slot] ?? 0)
    }
    this.#parts[index] = part
    this.count += live - old.count
  }
}
