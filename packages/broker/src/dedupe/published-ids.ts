// Hot: runs for every message that has an id.

import { murmurHash } from './murmur-hash.ts'

const TWO_32 = 2 ** 32
const HASH_WORDS = 4
/** Starts small: large arrays trigger garbage collection, and there may be thousands of idle topics. */
const FIRST_CAPACITY = 2_048
/** Table slots per id. */
const TABLE_FACTOR = 2
/** The lifetime is divided into this many slices. The ids of one slice expire together. */
const SLICES = 1_024
/** The maximum number of expired ids removed per lookup. */
const MAX_REMOVED = 64

/** Ids that arrived close together. */
interface Slice {
  readonly firstNumber: number
  readonly untilMs: number
}

/**
 * Maps recently published ids to the sequence number of their first message, in 28 bytes per id. A ring holds 128-bit
 * hashes and sequence numbers in arrival order, and a hash table indexes the ring. Both start small and then grow to
 * full size in one step: untouched pages are not resident, and little has to be copied.
 */
export class PublishedIds {
  /** How long an id is remembered, in ms. */
  lifetimeMs: number
  readonly #max: number
  readonly #seed: number
  #capacity = 0
  #hashes = new Uint32Array(0)
  /** The low 32 bits of the sequence numbers. */
  #sequences = new Uint32Array(0)
  /** Open addressing. Each slot holds a ring index plus 1, or 0 if it is empty. */
  #table = new Uint32Array(0)
  /** Ids are numbered in arrival order. The ring holds those from `oldest` to `next`, exclusive. */
  #oldest = 0
  #next = 0
  /** Ids below have expired. */
  #expired = 0
  readonly #slices: Slice[] = []
  /** The highest sequence number seen. The numbers of a rejected batch are reused. */
  #lastSequence = 0
  /** The hash of the last lookup, and its slot in the table. */
  readonly #hash = new Uint32Array(HASH_WORDS)
  #slot = 0

  /**
   * @param count the maximum number of ids. Beyond it, each new id evicts the oldest.
   * @param seed a 32-bit hash seed, so that id collisions cannot be predicted.
   */
  constructor(count: number, lifetimeMs: number, seed: number) {
    // One extra, because the oldest id is evicted before the new one is looked up.
    this.#max = count + 1
    this.lifetimeMs = lifetimeMs
    this.#seed = seed
    this.#growTo(Math.min(this.#max, FIRST_CAPACITY))
  }

  #growTo(capacity: number): void {
    const known = new Set<number>()
    for (const entry of this.#table) if (entry !== 0) known.add(this.#numberOf(entry - 1))
    const [hashes, sequences, before] = [this.#hashes, this.#sequences, this.#capacity]
    this.#capacity = capacity
    this.#hashes = new Uint32Array(capacity * HASH_WORDS)
    this.#sequences = new Uint32Array(capacity)
    this.#table = new Uint32Array(capacity * TABLE_FACTOR)
    for (let number = this.#oldest; number < this.#next; number++) {
      const from = number % before
      const index = number % capacity
      const hash = hashes.subarray(from * HASH_WORDS, (from + 1) * HASH_WORDS)
      this.#hashes.set(hash, index * HASH_WORDS)
      this.#sequences[index] = sequences[from]!
      if (!known.has(number)) continue
      let slot = this.#homeOf(hash[0]!)
      while (this.#table[slot] !== 0) slot = this.#after(slot)
      this.#table[slot] = index + 1
    }
  }

  /**
   * Looks up the id in the bytes `from`…`to` (exclusive). Returns the sequence number of its first message, or 0, in
   * which case {@link add} may follow.
   */
  find(bytes: Uint8Array, from: number, to: number, nowMs: number): number {
    this.#expire(nowMs)
    murmurHash(bytes, from, to, this.#seed, this.#hash)
    const index = this.#probe()
    return index === -1 || this.#numberOf(index) < this.#expired ? 0 : this.#sequenceAt(index)
  }

  /** Adds the id of the last lookup. Sequence numbers must increase, except after {@link forget}. */
  add(sequence: number, nowMs: number): void {
    const index = this.#next % this.#capacity
    this.#hashes.set(this.#hash, index * HASH_WORDS)
    this.#sequences[index] = sequence
    if (sequence > this.#lastSequence) this.#lastSequence = sequence
    // Overwrites the table entry of an expired occurrence of the same id.
    this.#table[this.#slot] = index + 1
    const slice = this.#slices.at(-1)
    if (slice === undefined || nowMs >= slice.untilMs) {
      this.#slices.push({ firstNumber: this.#next, untilMs: nowMs + this.lifetimeMs / SLICES })
    }
    this.#next += 1
  }

  /** Forgets the ids of the messages `from`…`to` (exclusive). */
  forget(from: number, to: number): void {
    for (let number = this.#next - 1; number >= this.#oldest; number--) {
      const index = number % this.#capacity
      const sequence = this.#sequenceAt(index)
      if (sequence < from) return
      if (sequence < to) this.#removeFromTable(index)
    }
  }

  #expire(nowMs: number): void {
    const slices = this.#slices
    while (slices.length > 0 && slices[0]!.untilMs + this.lifetimeMs <= nowMs) {
      slices.shift()
      this.#expired = slices[0]?.firstNumber ?? this.#next
    }
    if (this.#next - this.#oldest === this.#capacity) {
      if (this.#capacity < this.#max) this.#growTo(this.#max)
      else this.#removeOldest()
    }
    for (let i = 0; i < MAX_REMOVED && this.#oldest < this.#expired; i++) this.#removeOldest()
  }

  #removeOldest(): void {
    this.#removeFromTable(this.#oldest % this.#capacity)
    this.#oldest += 1
  }

  #numberOf(index: number): number {
    const behind = index - (this.#oldest % this.#capacity)
    return this.#oldest + (behind < 0 ? behind + this.#capacity : behind)
  }

  #sequenceAt(index: number): number {
    const behind = (this.#lastSequence - this.#sequences[index]!) % TWO_32
    return this.#lastSequence - (behind < 0 ? behind + TWO_32 : behind)
  }

  // ---- The table ------------------------------------------------------------------------------------------------

  /** The ring index of the hash, or -1. Sets `slot`. */
  #probe(): number {
    const table = this.#table
    const hashes = this.#hashes
    const hash = this.#hash
    const h0 = hash[0]!
    let slot = this.#homeOf(h0)
    let entry = table[slot]!
    while (entry !== 0) {
      const at = (entry - 1) * HASH_WORDS
      if (hashes[at] === h0 && hashes[at + 1] === hash[1]) {
        if (hashes[at + 2] === hash[2] && hashes[at + 3] === hash[3]) break
      }
      slot = this.#after(slot)
      entry = table[slot]!
    }
    this.#slot = slot
    return entry - 1
  }

  #homeOf(hash: number): number {
    return Math.floor((hash / TWO_32) * this.#table.length)
  }

  #after(slot: number): number {
    return slot + 1 === this.#table.length ? 0 : slot + 1
  }

  /** Removes the table entry for a ring index, if any, by backward-shift deletion. */
  #removeFromTable(index: number): void {
    const table = this.#table
    let gap = this.#homeOf(this.#hashes[index * HASH_WORDS]!)
    while (table[gap] !== index + 1) {
      if (table[gap] === 0) return
      gap = this.#after(gap)
    }
    let slot = this.#after(gap)
    for (let entry = table[slot]!; entry !== 0; entry = table[slot]!) {
      const home = this.#homeOf(this.#hashes[(entry - 1) * HASH_WORDS]!)
      if (this.#distance(home, slot) >= this.#distance(gap, slot)) {
        table[gap] = entry
        gap = slot
      }
      slot = this.#after(slot)
    }
    table[gap] = 0
  }

  /** The number of slots from `from` forward to `to`, wrapping around. */
  #distance(from: number, to: number): number {
    return to >= from ? to - from : to - from + this.#table.length
  }
}
