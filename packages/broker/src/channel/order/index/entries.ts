// Hot: every message of a channel that schedules by key has an entry, from when it is indexed until it is settled.

import { assert } from '../../../base/assert.ts'
import { PageMap } from '../../../window/page-map.ts'
import { countBits, PAGE_SPAN, PAGE_WORDS, pageStartOf } from '../../../window/sequence-set.ts'
import { ABSENT, AWAY, isTransition } from './states.ts'

const VALID_TRANSITION = "an entry changes its state as the key index's transition table says"

/** The message is in `Window.held`. */
export const FRESH = 8
export const HAS_HEADERS = 16
/** It has a due time, from which its TTL counts, or is for this channel only, so that no filter applies. */
export const IS_DELAYED = 32
/** The queue of its lane that it was put in, unless that is the main one. */
export const IN_FIRST = 64
export const IN_RETRIES = 128

const STATE_MASK = 7
const KEY_SHIFT = 8

// The words of an entry.
/** The state, the flags and the key. */
const INFO = 0
/** The low 32 bits of the distance to the next message in its queue; 0 for none. */
const NEXT = 1
/** The frame's size, or for a requeued message its turn, and the high 8 bits of that distance. */
const SIZE = 2
/** The message's position in its queue, or if negative, in the frame cache. */
const PLACE = 3
/** Only if there are two keys. */
const SECOND_KEY = 4
// The words that follow for `KeyUsage`, counted from the first of them.
/** The low 32 bits of the distances to the message's neighbors in its key's list; 0 for none. */
export const OLDER = 0
export const NEWER = 1
/** The high 16 bits of both. */
const HIGH_BITS = 2
/** How much of `max_depth` it uses. */
const USAGE = 3
const USAGE_WORDS = 4

type Side = typeof OLDER | typeof NEWER

/** A page begins with a bit for each of its sequence numbers, then the number of bits set before each word. */
const HEADER_WORDS = 2 * PAGE_WORDS
const MIN_CAPACITY = 64
/** A page is repacked when less than this is in use, which keeps a message under 24 bytes. */
const MIN_LOAD = 0.7
const MAX_SIZE = 2 ** 24 - 1
/** Cached frames that are this far behind the newest one have been overwritten. */
const CACHE_REACH = 2 ** 30

interface Page {
  readonly first: number
  words: Int32Array
  capacity: number
  /** The slots in use, including those of deleted entries. */
  length: number
  count: number
  /** The bit counts are valid for the words below. */
  countedWords: number
  /** Cache positions are stored relative to this. */
  cacheBase: number
}

/**
 * The scheduler's record of each message, by sequence number. A page stores only the entries that exist, in order, and
 * finds one by counting bits. Memory therefore follows the number of messages, however they are spread over the log.
 *
 * Every change of an entry's state is checked against the table in `states.ts`.
 */
export class Entries {
  count = 0
  /** How many are `REMOVED`. Kept by the users. */
  removedCount = 0
  /** Whether each entry ends in a word for its priority. */
  readonly hasPriority: boolean
  readonly #stride: number
  readonly #usageStart: number
  #pages = new PageMap<Page>(PAGE_SPAN)
  /** Is not repacked or deleted, since more entries will follow. */
  #newest: Page | undefined
  /** The entry that was located last. */
  #page: Page | undefined
  #sequence = -1
  #words: Int32Array = new Int32Array(0)
  #at = 0

  constructor(hasTwoKeys: boolean, hasUsage = false, hasPriority = false) {
    this.hasPriority = hasPriority
    this.#usageStart = hasTwoKeys ? 5 : 4
    this.#stride = this.#usageStart + (hasUsage ? USAGE_WORDS : 0) + (hasPriority ? 1 : 0)
  }

  add(
    sequence: number,
    key: number,
    secondKey: number,
    flags: number,
    frameBytes: number,
    state = AWAY,
  ): void {
    assert(isTransition(ABSENT, state), VALID_TRANSITION)
    const page = this.#pages.get(sequence) ?? this.#addPage(sequence)
    if (this.#locate(sequence)) {
      assert(this.#words[this.#at + INFO] === ABSENT, VALID_TRANSITION)
    } else {
      this.#insert(page, sequence - page.first)
      this.#locate(sequence)
    }
    const words = this.#words
    const at = this.#at
    words[at + INFO] = (key << KEY_SHIFT) | flags | state
    words[at + NEXT] = 0
    words[at + SIZE] = Math.min(frameBytes, MAX_SIZE) << 8
    words[at + PLACE] = 0
    if (this.#usageStart > SECOND_KEY) words[at + SECOND_KEY] = secondKey
    page.count += 1
    this.count += 1
  }

  delete(sequence: number): void {
    assert(isTransition(this.stateOf(sequence), ABSENT), VALID_TRANSITION)
    this.#words[this.#at + INFO] = ABSENT
    const page = this.#page!
    page.count -= 1
    this.count -= 1
    if (page !== this.#newest) this.#shrink(page)
  }

  clear(): void {
    this.count = 0
    this.removedCount = 0
    this.#pages = new PageMap(PAGE_SPAN)
    this.#newest = undefined
    this.#page = undefined
    this.#sequence = -1
    this.#words = new Int32Array(0)
  }

  /** The only accessor that may be called for a message without an entry. */
  stateOf(sequence: number): number {
    return this.#locate(sequence) ? this.#words[this.#at + INFO]! & STATE_MASK : ABSENT
  }

  setState(sequence: number, state: number): void {
    const info = this.#locate(sequence) ? this.#words[this.#at + INFO]! : ABSENT
    assert(info !== ABSENT && isTransition(info & STATE_MASK, state), VALID_TRANSITION)
    this.#words[this.#at + INFO] = (info & ~STATE_MASK) | state
  }

  has(sequence: number, flag: number): boolean {
    return (this.#read(sequence, INFO) & flag) !== 0
  }

  set(sequence: number, flag: number): void {
    this.#write(sequence, INFO, this.#read(sequence, INFO) | flag)
  }

  unset(sequence: number, flag: number): void {
    this.#write(sequence, INFO, this.#read(sequence, INFO) & ~flag)
  }

  keyOf(sequence: number): number {
    return this.#read(sequence, INFO) >>> KEY_SHIFT
  }

  secondKeyOf(sequence: number): number {
    return this.#read(sequence, SECOND_KEY)
  }

  priorityOf(sequence: number): number {
    return this.hasPriority ? this.#read(sequence, this.#stride - 1) : 0
  }

  /** Must follow {@link add} if the entries have a priority. */
  setPriority(sequence: number, priority: number): void {
    this.#write(sequence, this.#stride - 1, priority)
  }

  /** The size of its frame. Undefined unless it is {@link FRESH}, or if the size did not fit in the entry. */
  sizeOf(sequence: number): number | undefined {
    const size =
      this.stateOf(sequence) === ABSENT || !this.has(sequence, FRESH)
        ? MAX_SIZE
        : this.#read(sequence, SIZE) >>> 8
    return size === MAX_SIZE ? undefined : size
  }

  /** For a requeued message. @param taken how many must have left the main queue of its lane before it may go. */
  setTurn(sequence: number, taken: number): void {
    this.#write(sequence, SIZE, (taken << 8) | (this.#read(sequence, SIZE) & 0xff))
  }

  /** Compares modulo 2^24, which is far more than a turn is ever ahead or behind. */
  hasTurn(sequence: number, taken: number): boolean {
    return (((this.#read(sequence, SIZE) >> 8) - taken) << 8) >> 8 <= 0
  }

  /** The next message in its queue; 0 for none. */
  nextOf(sequence: number): number {
    const low = this.#read(sequence, NEXT)
    const high = (this.#words[this.#at + SIZE]! << 24) >> 24
    const distance = high === 0 ? low : low + high * 2 ** 32
    return distance === 0 ? 0 : sequence + distance
  }

  setNext(sequence: number, next: number): void {
    const distance = next === 0 ? 0 : next - sequence
    const high = distance === (distance | 0) ? 0 : (distance - (distance | 0)) / 2 ** 32
    this.#write(sequence, NEXT, distance)
    this.#words[this.#at + SIZE] = (this.#words[this.#at + SIZE]! & ~0xff) | (high & 0xff)
  }

  /** Must follow {@link add} if the entries have usage. */
  initUsage(sequence: number, usage: number): void {
    for (let word = 0; word < USAGE; word++) this.#write(sequence, this.#usageStart + word, 0)
    this.#write(sequence, this.#usageStart + USAGE, usage)
  }

  usageOf(sequence: number): number {
    return this.#read(sequence, this.#usageStart + USAGE)
  }

  /** 0 for none. */
  neighborOf(sequence: number, side: Side): number {
    const high = (this.#read(sequence, this.#usageStart + HIGH_BITS) << (16 * side)) >> 16
    const distance = this.#read(sequence, this.#usageStart + side) + high * 2 ** 32
    return distance === 0 ? 0 : sequence + distance
  }

  setNeighbor(sequence: number, side: Side, neighbor: number): void {
    const distance = neighbor === 0 ? 0 : neighbor - sequence
    const high = (distance - (distance | 0)) / 2 ** 32
    const others = this.#read(sequence, this.#usageStart + HIGH_BITS) & (0xffff << (16 * side))
    this.#write(sequence, this.#usageStart + side, distance)
    this.#write(sequence, this.#usageStart + HIGH_BITS, others | ((high << 16) >>> (16 * side)))
  }

  /** @param rank how many messages were added to its queue before it. It may have overflowed. */
  setRank(sequence: number, rank: number): void {
    this.#write(sequence, PLACE, rank & 0x7fffffff)
  }

  /** How many messages are ahead of it in a queue that `taken` have left. 0 once it has been cached. */
  aheadOf(sequence: number, taken: number): number {
    const rank = this.#read(sequence, PLACE)
    return rank < 0 ? 0 : ((rank - taken) << 1) >> 1
  }

  /** Where its frame was put in the frame cache; -1 if it never was. */
  cachedAt(sequence: number): number {
    const place = this.#read(sequence, PLACE)
    return place >= 0 ? -1 : this.#page!.cacheBase + ~place
  }

  /** @param position no lower than any before. */
  setCachedAt(sequence: number, position: number): void {
    this.#locate(sequence)
    const page = this.#page!
    if (position - page.cacheBase >= 2 * CACHE_REACH) this.#rebase(page, position - CACHE_REACH)
    this.#write(sequence, PLACE, ~(position - page.cacheBase))
  }

  #rebase(page: Page, base: number): void {
    const { words, length, cacheBase } = page
    for (let slot = 0, at = HEADER_WORDS + PLACE; slot < length; slot++, at += this.#stride) {
      if (words[at]! < 0) words[at] = ~Math.max(0, cacheBase + ~words[at]! - base)
    }
    page.cacheBase = base
  }

  #read(sequence: number, word: number): number {
    if (sequence !== this.#sequence) this.#locate(sequence)
    return this.#words[this.#at + word]!
  }

  #write(sequence: number, word: number, value: number): void {
    if (sequence !== this.#sequence) this.#locate(sequence)
    this.#words[this.#at + word] = value
  }

  /** Returns whether the message has a slot. */
  #locate(sequence: number): boolean {
    if (sequence === this.#sequence) return true
    this.#sequence = -1
    const page = this.#pages.get(sequence)
    if (page === undefined) return false
    const { words } = page
    const bit = sequence & (PAGE_SPAN - 1)
    if ((words[bit >> 5]! & (1 << bit)) === 0) return false
    this.#sequence = sequence
    this.#page = page
    this.#words = words
    this.#at = HEADER_WORDS + slotOf(words, bit) * this.#stride
    return true
  }

  #addPage(sequence: number): Page {
    const before = this.#newest
    const isNewest = before === undefined || sequence > before.first
    const capacity = Math.max(MIN_CAPACITY, isNewest ? (before?.length ?? 0) : 0)
    const words = new Int32Array(HEADER_WORDS + capacity * this.#stride)
    const first = pageStartOf(sequence)
    const page = { first, words, capacity, length: 0, count: 0, countedWords: 0, cacheBase: 0 }
    this.#pages.add(first, page)
    if (isNewest) this.#newest = page
    if (isNewest && before !== undefined) this.#shrink(before)
    return page
  }

  /** Makes a slot for a sequence number. */
  #insert(page: Page, bit: number): void {
    if (page.length === page.capacity) {
      this.#repack(page, Math.min(PAGE_SPAN, Math.max(MIN_CAPACITY, page.count * 2)))
    }
    const { words } = page
    const index = bit >> 5
    for (; page.countedWords <= index; page.countedWords++) {
      words[PAGE_WORDS + page.countedWords] = page.length
    }
    for (let i = index + 1; i < page.countedWords; i++) words[PAGE_WORDS + i]! += 1
    const at = HEADER_WORDS + slotOf(words, bit) * this.#stride
    const end = HEADER_WORDS + page.length * this.#stride
    if (at < end) words.copyWithin(at + this.#stride, at, end)
    words[index]! |= 1 << bit
    page.length += 1
  }

  #shrink(page: Page): void {
    if (page.count === 0) {
      this.#pages.delete(page.first)
      this.#page = undefined
      this.#sequence = -1
    } else if (page.count < page.capacity * MIN_LOAD && page.capacity > MIN_CAPACITY) {
      this.#repack(page, Math.max(page.count, MIN_CAPACITY))
    }
  }

  /** Copies the entries that exist into new storage. */
  #repack(page: Page, capacity: number): void {
    const stride = this.#stride
    const old = page.words
    const words = new Int32Array(HEADER_WORDS + capacity * stride)
    let from = HEADER_WORDS
    let to = HEADER_WORDS
    for (let i = 0; i < page.countedWords; i++) {
      words[PAGE_WORDS + i] = (to - HEADER_WORDS) / stride
      for (let bits = old[i]!; bits !== 0; bits &= bits - 1, from += stride) {
        if (old[from + INFO] === ABSENT) continue
        words[i]! |= bits & -bits
        for (let word = 0; word < stride; word++) words[to++] = old[from + word]!
      }
    }
    page.words = words
    page.capacity = capacity
    page.length = page.count
    this.#sequence = -1
  }
}

function slotOf(words: Int32Array, bit: number): number {
  return words[PAGE_WORDS + (bit >> 5)]! + countBits(words[bit >> 5]! & ~(-1 << bit))
}
