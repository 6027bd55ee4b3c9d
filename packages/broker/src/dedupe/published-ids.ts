// Hot: runs for every message that has an id.

import { assert } from '../base/assert.ts'
import { murmurHash } from '../base/murmur-hash.ts'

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
/** How many ids can be staged. Enough to keep a processor's memory requests overlapping. */
export const MAX_STAGED = 64

// A table entry is 0, or has these fields. The last two spare most reads of the ring, each of which would miss the cache.
//
// bits 0-23   the ring index plus 1
// bits 24-27  the distance of its slot from its home slot, or FAR for any from FAR on
// bits 28-31  four bits of the hash
const INDEX_MASK = 0x00ff_ffff
const DISTANCE_SHIFT = 24
const FAR = 15
const TAG_MASK = 0xf000_0000 | 0

/** Ids that arrived close together. */
interface Slice {
  readonly firstNumber: number
  /** Later ids begin a new slice. The lifetime counts from here. */
  untilMs: number
  /** When its last id arrived. */
  lastMs: number
}

/**
 * Maps recently published ids to the sequence number of their first message, in 28 bytes per id. A ring holds 128-bit
 * hashes and sequence numbers in arrival order, and a hash table indexes the ring. Both start small and then grow to
 * full size in one step: untouched pages are not resident, and little has to be copied.
 *
 * A lookup in a large table mostly waits for memory. So the ids of a batch are first staged and prefetched, which lets the
 * processor wait for all of them at once, and then looked up one by one.
 *
 * The later messages of a numbered batch are **followers**. They take their places in the ring, so they are evicted and
 * forgotten like any id, but have no entry in the table. In place of a hash, a follower has three zeros and its index.
 */
export class PublishedIds {
  /** How long an id is remembered, in ms. */
  #lifetimeMs: number
  #max: number
  readonly #seed: number
  #capacity = 0
  #hashes = new Int32Array(0)
  /** The low 32 bits of the sequence numbers. */
  #sequences = new Uint32Array(0)
  /** In an ordered partition, the hashes of the messages' keys, which take 8 more bytes per id. */
  #keys: Float64Array | undefined
  /** The hashes of the messages' contents, which take 4 more bytes per id. Created for the first one. */
  #contents: Int32Array | undefined
  /** Open addressing, with linear probing. */
  #table = new Int32Array(0)
  /** Ids are numbered in arrival order. The ring holds those from `oldest` to `next`, exclusive. */
  #oldest = 0
  #next = 0
  /** Their positions in the ring. */
  #oldestIndex = 0
  #nextIndex = 0
  /** Ids below have expired. */
  #expired = 0
  readonly #slices: Slice[] = []
  /** The highest sequence number seen. The numbers of a rejected batch are reused. */
  #lastSequence = 0
  /** The hashes of the staged ids. */
  readonly #staged = new Int32Array(MAX_STAGED * HASH_WORDS)
  /**
   * The result of the last lookup: where its hash is in `staged`, its slot in the table, and that
   * slot's distance from home.
   */
  #hashAt = 0
  #slot = 0
  #slotDistance = 0
  /** What prefetching has read. If nothing depended on the reads, the compiler would remove them. */
  prefetched = 0
  /** Whether {@link addFollowers} has ever been called. */
  hasFollowers = false

  /**
   * @param count the maximum number of ids. Beyond it, each new id evicts the oldest.
   * @param seed a 32-bit hash seed, so that id collisions cannot be predicted.
   */
  constructor(count: number, lifetimeMs: number, seed: number) {
    // One extra, because the oldest id is evicted before the new one is looked up.
    this.#max = count + 1
    assert(this.#max <= INDEX_MASK, 'a table entry holds any ring index')
    this.#lifetimeMs = lifetimeMs
    this.#seed = seed
    this.#resize(Math.min(this.#max, FIRST_CAPACITY))
  }

  /** Applies new limits, which are as in the constructor. An id that has expired stays expired. */
  change(count: number, lifetimeMs: number, nowMs: number): void {
    this.#expire(nowMs)
    // A slice of the old lifetime may be longer than all of the new one.
    if (lifetimeMs < this.#lifetimeMs)
      for (const slice of this.#slices) slice.untilMs = slice.lastMs
    this.#lifetimeMs = lifetimeMs
    if (count + 1 === this.#max) return
    this.#max = count + 1
    assert(this.#max <= INDEX_MASK, 'a table entry holds any ring index')
    while (this.#next - this.#oldest > count) this.#removeOldest()
    if (this.#capacity > Math.min(this.#max, FIRST_CAPACITY)) this.#resize(this.#max)
  }

  #resize(capacity: number): void {
    const isKnown = new Uint8Array(this.#capacity)
    for (const entry of this.#table) if (entry !== 0) isKnown[indexOf(entry)] = 1
    const [hashes, sequences, before] = [this.#hashes, this.#sequences, this.#capacity]
    const keys = this.#keys
    this.#keys &&= new Float64Array(capacity)
    const contents = this.#contents
    this.#contents &&= new Int32Array(capacity)
    this.#capacity = capacity
    this.#hashes = new Int32Array(capacity * HASH_WORDS)
    this.#sequences = new Uint32Array(capacity)
    this.#table = new Int32Array(capacity * TABLE_FACTOR)
    this.#oldestIndex = this.#oldest % capacity
    this.#nextIndex = this.#next % capacity
    for (let number = this.#oldest; number < this.#next; number++) {
      const from = number % before
      const index = number % capacity
      const hash = hashes.subarray(from * HASH_WORDS, (from + 1) * HASH_WORDS)
      this.#hashes.set(hash, index * HASH_WORDS)
      this.#sequences[index] = sequences[from]!
      if (keys !== undefined) this.#keys![index] = keys[from]!
      if (contents !== undefined) this.#contents![index] = contents[from]!
      if (isKnown[from] === 0) continue
      const home = this.#homeOf(hash[0]!)
      let slot = home
      while (this.#table[slot] !== 0) slot = this.#after(slot)
      this.#table[slot] = entryOf(index, this.#distance(home, slot), hash[1]!)
    }
  }

  /**
   * Looks up the id in the bytes `from`…`to` (exclusive). Returns the sequence number of its first message, or 0, in
   * which case {@link add} may follow.
   */
  find(bytes: Uint8Array, from: number, to: number, nowMs: number): number {
    this.stage(0, bytes, from, to)
    return this.findStaged(0, nowMs)
  }

  /** Hashes an id for {@link findStaged}. @param position below {@link MAX_STAGED}; {@link find} overwrites the first. */
  stage(position: number, bytes: Uint8Array, from: number, to: number): void {
    murmurHash(bytes, from, to, this.#seed, this.#staged, position * HASH_WORDS)
  }

  /** Brings into the processor's cache the slots of the first `count` staged ids, and of the ids that they would evict. */
  prefetch(count: number): void {
    const table = this.#table
    const staged = this.#staged
    let read = 0
    for (let i = 0; i < count; i++) read |= table[this.#homeOf(staged[i * HASH_WORDS]!)]!
    if (this.#next - this.#oldest + count > this.#max) {
      const end = Math.min(this.#oldestIndex + count, this.#capacity)
      for (let index = this.#oldestIndex; index < end; index++) {
        read |= table[this.#homeOf(this.#hashes[index * HASH_WORDS]!)]!
      }
    }
    this.prefetched = read & 1
  }

  /** Like {@link find}, for a staged id. */
  findStaged(position: number, nowMs: number): number {
    this.#expire(nowMs)
    this.#hashAt = position * HASH_WORDS
    const index = this.#probe()
    return index === -1 || this.#numberOf(index) < this.#expired ? 0 : this.#sequenceAt(index)
  }

  /**
   * Adds the id of the last lookup. Sequence numbers must increase, except after {@link forget}.
   *
   * @param content the hash of the message's content, or 0.
   */
  add(sequence: number, nowMs: number, content = 0): void {
    const index = this.#nextIndex
    if (content !== 0) this.#contents ??= new Int32Array(this.#capacity)
    if (this.#contents !== undefined) this.#contents[index] = content
    const hashes = this.#hashes
    const staged = this.#staged
    const from = this.#hashAt
    const to = index * HASH_WORDS
    hashes[to] = staged[from]!
    hashes[to + 1] = staged[from + 1]!
    hashes[to + 2] = staged[from + 2]!
    hashes[to + 3] = staged[from + 3]!
    this.#sequences[index] = sequence
    if (sequence > this.#lastSequence) this.#lastSequence = sequence
    // Overwrites the table entry of an expired occurrence of the same id.
    this.#table[this.#slot] = entryOf(index, this.#slotDistance, staged[from + 1]!)
    const slices = this.#slices
    if (slices.length === 0 || nowMs >= slices[slices.length - 1]!.untilMs) {
      slices.push({
        firstNumber: this.#next,
        untilMs: nowMs + this.#lifetimeMs / SLICES,
        lastMs: nowMs,
      })
    }
    const slice = slices[slices.length - 1]!
    if (nowMs > slice.lastMs) slice.lastMs = nowMs
    this.#next += 1
    this.#nextIndex = index + 1 === this.#capacity ? 0 : index + 1
  }

  /** Adds the other messages of a numbered batch of `count`, after {@link add} for its first message. */
  addFollowers(firstSequence: number, count: number): void {
    this.hasFollowers = true
    for (let i = 1; i < count;) {
      const isShort = this.#next - this.#oldest + count - i > this.#capacity
      if (isShort && this.#capacity < this.#max) this.#resize(this.#max)
      // As many as fit before the ring wraps around.
      const some = Math.min(count - i, this.#capacity - this.#nextIndex)
      this.#evictFor(some)
      this.#writeFollowers(firstSequence, i, some)
      i += some
    }
    this.#lastSequence = Math.max(this.#lastSequence, firstSequence + count - 1)
  }

  /** Frees the next `count` places of the ring, which lie before its end. */
  #evictFor(count: number): void {
    const excess = this.#next - this.#oldest + count - this.#capacity
    if (excess <= 0) return
    const first = this.#oldestIndex
    const end = first + excess
    for (let index = first; index < end; index++)
      if (!this.#isFollower(index)) this.#removeFromTable(index)
    this.#oldest += excess
    this.#oldestIndex = end === this.#capacity ? 0 : end
  }

  #writeFollowers(firstSequence: number, firstPosition: number, count: number): void {
    const hashes = this.#hashes
    const sequences = this.#sequences
    const first = this.#nextIndex
    const end = first + count
    hashes.fill(0, first * HASH_WORDS, end * HASH_WORDS)
    for (let index = first, i = firstPosition; index < end; index++, i++) {
      hashes[index * HASH_WORDS + 3] = i
      sequences[index] = firstSequence + i
    }
    this.#next += count
    this.#nextIndex = end === this.#capacity ? 0 : end
  }

  /** The sequence number of the message at `index` in the batch whose first id the last lookup has found, or 0. */
  followerAt(index: number): number {
    const number = this.#numberOf(indexOf(this.#table[this.#slot]!)) + index
    const at = number % this.#capacity
    if (number >= this.#next || !this.#isFollower(at)) return 0
    return this.#hashes[at * HASH_WORDS + 3] === index ? this.#sequenceAt(at) : 0
  }

  #isFollower(index: number): boolean {
    const hashes = this.#hashes
    const at = index * HASH_WORDS
    return (hashes[at]! | hashes[at + 1]! | hashes[at + 2]!) === 0
  }

  /** Stores a key with the id that was added last. */
  setLastKey(key: number): void {
    this.#keys ??= new Float64Array(this.#capacity)
    this.#keys[(this.#nextIndex || this.#capacity) - 1] = key
  }

  /** The key that was stored with the id that the last lookup has found. */
  get foundKey(): number {
    return this.#keys![indexOf(this.#table[this.#slot]!)]!
  }

  /** The content that was added with the id that the last lookup has found, or 0. */
  get foundContent(): number {
    return this.#contents?.[indexOf(this.#table[this.#slot]!)] ?? 0
  }

  /** No id belongs to a message below. */
  get oldestSequence(): number {
    return this.#oldest === this.#next ? Infinity : this.#sequenceAt(this.#oldestIndex)
  }

  /** The first message whose id has neither expired nor been evicted; Infinity if there is none. */
  firstValidSequence(nowMs: number): number {
    this.#expire(nowMs)
    return this.validFromSequence
  }

  /** {@link firstValidSequence} as of the last lookup. It changes nothing, so {@link add} may still follow. */
  get validFromSequence(): number {
    const number = Math.max(this.#oldest, this.#expired)
    return number === this.#next ? Infinity : this.#sequenceAt(number % this.#capacity)
  }

  /** Forgets the ids of the messages `from`…`to` (exclusive). */
  forget(from: number, to: number): void {
    for (let number = this.#next - 1; number >= this.#oldest; number--) {
      const index = number % this.#capacity
      const sequence = this.#sequenceAt(index)
      if (sequence < from) return
      if (sequence >= to) continue
      if (this.#isFollower(index)) this.#hashes[index * HASH_WORDS + 3] = 0
      else this.#removeFromTable(index)
    }
  }

  #expire(nowMs: number): void {
    const slices = this.#slices
    while (slices.length > 0 && slices[0]!.untilMs + this.#lifetimeMs <= nowMs) {
      slices.shift()
      this.#expired = slices[0]?.firstNumber ?? this.#next
    }
    this.#makeRoom()
    for (let i = 0; i < MAX_REMOVED && this.#oldest < this.#expired; i++) this.#removeOldest()
  }

  #makeRoom(): void {
    if (this.#next - this.#oldest < this.#capacity) return
    if (this.#capacity < this.#max) this.#resize(this.#max)
    else this.#removeOldest()
  }

  #removeOldest(): void {
    const index = this.#oldestIndex
    if (!this.#isFollower(index)) this.#removeFromTable(index)
    this.#oldest += 1
    this.#oldestIndex = index + 1 === this.#capacity ? 0 : index + 1
  }

  #numberOf(index: number): number {
    const behind = index - this.#oldestIndex
    return this.#oldest + (behind < 0 ? behind + this.#capacity : behind)
  }

  #sequenceAt(index: number): number {
    const behind = (this.#lastSequence - this.#sequences[index]!) % TWO_32
    return this.#lastSequence - (behind < 0 ? behind + TWO_32 : behind)
  }

  // ---- The table ------------------------------------------------------------------------------------------------

  /** The ring index of the hash at `hashAt`, or -1. Sets `slot` and `slotDistance`. */
  #probe(): number {
    const table = this.#table
    const tag = this.#staged[this.#hashAt + 1]! & TAG_MASK
    let slot = this.#homeOf(this.#staged[this.#hashAt]!)
    let distance = 0
    let entry = table[slot]!
    while (entry !== 0 && ((entry & TAG_MASK) !== tag || !this.#hasHashAt(indexOf(entry)))) {
      slot = this.#after(slot)
      distance += 1
      entry = table[slot]!
    }
    this.#slot = slot
    this.#slotDistance = distance
    return indexOf(entry)
  }

  /** Whether the ring has the hash of the last lookup at this index. */
  #hasHashAt(index: number): boolean {
    for (let word = 0; word < HASH_WORDS; word++) {
      if (this.#hashes[index * HASH_WORDS + word] !== this.#staged[this.#hashAt + word])
        return false
    }
    return true
  }

  #homeOf(hash: number): number {
    return (((hash >>> 0) / TWO_32) * this.#table.length) | 0
  }

  #after(slot: number): number {
    return slot + 1 === this.#table.length ? 0 : slot + 1
  }

  /** Removes the table entry for a ring index, if any, by backward-shift deletion. */
  #removeFromTable(index: number): void {
    const table = this.#table
    let gap = this.#homeOf(this.#hashes[index * HASH_WORDS]!)
    while (indexOf(table[gap]!) !== index) {
      if (table[gap] === 0) return
      gap = this.#after(gap)
    }
    let slot = this.#after(gap)
    for (let entry = table[slot]!; entry !== 0; entry = table[slot]!) {
      const distance = this.#distanceOf(entry, slot) - this.#distance(gap, slot)
      if (distance >= 0) {
        table[gap] = entryOf(indexOf(entry), distance, entry)
        gap = slot
      }
      slot = this.#after(slot)
    }
    table[gap] = 0
  }

  /** How far the entry in a slot is from its home. */
  #distanceOf(entry: number, slot: number): number {
    const distance = (entry >> DISTANCE_SHIFT) & FAR
    if (distance < FAR) return distance
    return this.#distance(this.#homeOf(this.#hashes[indexOf(entry) * HASH_WORDS]!), slot)
  }

  /** The number of slots from `from` forward to `to`, wrapping around. */
  #distance(from: number, to: number): number {
    return to >= from ? to - from : to - from + this.#table.length
  }
}

/** @param tagged the second word of the hash, or an entry that has its bits. */
function entryOf(index: number, distance: number, tagged: number): number {
  return (index + 1) | (Math.min(distance, FAR) << DISTANCE_SHIFT) | (tagged & TAG_MASK)
}

/** -1 for an empty slot. */
function indexOf(entry: number): number {
  return (entry & INDEX_MASK) - 1
}
