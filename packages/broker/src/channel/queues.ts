// Queues over typed arrays, without an object per message.

import { assert } from '../base/assert.ts'

const NOTHING = new Float64Array(0)
const MIN_CAPACITY = 16
const NOT_EMPTY = 'the queue is not empty'

/** A queue of numbers, first in, first out. */
export class NumberQueue {
  #items = NOTHING
  #head = 0
  length = 0

  push(item: number): void {
    if (this.length === this.#items.length) this.#grow()
    this.#items[(this.#head + this.length) & (this.#items.length - 1)] = item
    this.length += 1
  }

  /** The oldest item. */
  peek(): number {
    assert(this.length > 0, NOT_EMPTY)
    return this.#items[this.#head]!
  }

  /** The item at `index`, counted from the oldest. */
  at(index: number): number {
    assert(index < this.length, NOT_EMPTY)
    return this.#items[(this.#head + index) & (this.#items.length - 1)]!
  }

  /** The smallest of the oldest `max` items, or Infinity. */
  least(max: number): number {
    let least = Infinity
    for (let i = 0; i < this.length && i < max; i++) {
      least = Math.min(least, this.#items[(this.#head + i) & (this.#items.length - 1)]!)
    }
    return least
  }

  shift(): number {
    assert(this.length > 0, NOT_EMPTY)
    const item = this.#items[this.#head]!
    this.#head = (this.#head + 1) & (this.#items.length - 1)
    this.length -= 1
    if (this.length === 0 && this.#items.length > 1024) this.clear()
    return item
  }

  clear(): void {
    if (this.#items.length > 1024) this.#items = NOTHING
    this.#head = 0
    this.length = 0
  }

  #grow(): void {
    const items = new Float64Array(Math.max(MIN_CAPACITY, this.#items.length * 2))
    for (let i = 0; i < this.length; i++) {
      items[i] = this.#items[(this.#head + i) & (this.#items.length - 1)]!
    }
    this.#items = items
    this.#head = 0
  }
}

/** A binary heap of sequence numbers, ordered by a time, and on a tie by their number. A sequence number may be in it more than once. */
export class TimeHeap {
  #times = NOTHING
  #sequences: Float64Array | Uint32Array = NOTHING
  /** To add to each stored sequence number. 0 unless it is packed. */
  #base = 0
  length = 0

  push(time: number, sequence: number): void {
    if (this.length === this.#times.length) this.#resize(Math.max(MIN_CAPACITY, this.length * 2))
    let at = this.length++
    while (at > 0) {
      const parent = (at - 1) >> 1
      if (!this.#isAfter(parent, time, sequence)) break
      this.#times[at] = this.#times[parent]!
      this.#sequences[at] = this.#sequences[parent]!
      at = parent
    }
    this.#times[at] = time
    this.#sequences[at] = sequence
  }

  /** The earliest time, or Infinity. */
  peekTime(): number {
    return this.length === 0 ? Infinity : this.#times[0]!
  }

  /** The sequence number of the earliest entry, of which there must be one. */
  peekSequence(): number {
    return this.#base + this.#sequences[0]!
  }

  /** Whether the entry at an index comes after the given one. */
  #isAfter(index: number, time: number, sequence: number): boolean {
    const own = this.#times[index]!
    return own > time || (own === time && this.#sequences[index]! > sequence)
  }

  /** Removes the earliest entry and returns its sequence number. */
  pop(): number {
    assert(this.length > 0, NOT_EMPTY)
    const result = this.#base + this.#sequences[0]!
    const last = --this.length
    const time = this.#times[last]!
    const sequence = this.#sequences[last]!
    let at = 0
    for (;;) {
      let child = at * 2 + 1
      if (child >= last) break
      if (
        child + 1 < last &&
        this.#isAfter(child, this.#times[child + 1]!, this.#sequences[child + 1]!)
      )
        child += 1
      if (this.#isAfter(child, time, sequence)) break
      this.#times[at] = this.#times[child]!
      this.#sequences[at] = this.#sequences[child]!
      at = child
    }
    this.#times[at] = time
    this.#sequences[at] = sequence
    if (this.#times.length > 1024 && last * 4 < this.#times.length)
      this.#resize(this.#times.length / 2)
    return result
  }

  /**
   * Moves all entries to a new heap, to which nothing may be pushed. Its sequence numbers take half the space if they are
   * close enough. This heap keeps its arrays, so that filling it again leaves no garbage.
   */
  takePacked(): TimeHeap {
    const heap = new TimeHeap()
    const { length } = this
    const base = Math.max(this.#sequences[0]! - 2 ** 31, 0)
    const packed = new Uint32Array(length)
    let fits = true
    for (let i = 0; i < length && fits; i++) {
      packed[i] = this.#sequences[i]! - base
      fits = packed[i]! + base === this.#sequences[i]
    }
    heap.#times = this.#times.slice(0, length)
    heap.#sequences = fits ? packed : this.#sequences.slice(0, length)
    heap.#base = fits ? base : 0
    heap.length = length
    this.length = 0
    return heap
  }

  copy(): TimeHeap {
    const copy = new TimeHeap()
    copy.#times = this.#times.slice(0, this.length)
    copy.#sequences = this.#sequences.slice(0, this.length)
    copy.#base = this.#base
    copy.length = this.length
    return copy
  }

  /**
   * Visits entries, roughly the earliest first. If `visit` returns false, some entries that are no
   * earlier than that one are skipped.
   */
  search(visit: (time: number, sequence: number) => boolean): void {
    const indexes = [0]
    for (const at of indexes) {
      if (at < this.length && visit(this.#times[at]!, this.#base + this.#sequences[at]!))
        indexes.push(2 * at + 1, 2 * at + 2)
    }
  }

  /** The sequence numbers by time, at a cost per entry that is read. The heap must not change meanwhile. */
  *inOrder(): Generator<number, void> {
    const indexes = new TimeHeap()
    if (this.length > 0) indexes.push(this.#times[0]!, 0)
    while (indexes.length > 0) {
      const at = indexes.pop()
      yield this.#base + this.#sequences[at]!
      const end = Math.min(2 * at + 3, this.length)
      for (let child = 2 * at + 1; child < end; child++) indexes.push(this.#times[child]!, child)
    }
  }

  /** Visits each entry, in no order. */
  forEach(visit: (time: number, sequence: number) => void): void {
    for (let i = 0; i < this.length; i++) visit(this.#times[i]!, this.#base + this.#sequences[i]!)
  }

  clear(): void {
    this.length = 0
    if (this.#times.length > 1024) this.#resize(MIN_CAPACITY)
  }

  #resize(capacity: number): void {
    const times = new Float64Array(capacity)
    const sequences = new Float64Array(capacity)
    times.set(this.#times.subarray(0, this.length))
    sequences.set(this.#sequences.subarray(0, this.length))
    this.#times = times
    this.#sequences = sequences
  }
}

/** How many entries each part of a {@link LargeTimeHeap} takes. */
const PART_ENTRIES = 65_536

/** A {@link TimeHeap} for millions of entries. It grows by adding parts, and so never copies them all. */
export class LargeTimeHeap {
  /** The part that takes new entries. */
  #open = new TimeHeap()
  readonly #closed = new Map<number, TimeHeap>()
  /** The keys of the closed parts, by the earliest time in each. */
  #order = new TimeHeap()
  #lastKey = 0

  push(time: number, sequence: number): void {
    if (this.#open.length === PART_ENTRIES) {
      const part = this.#open.takePacked()
      this.#closed.set(++this.#lastKey, part)
      this.#order.push(part.peekTime(), this.#lastKey)
    }
    this.#open.push(time, sequence)
  }

  /** The earliest time, or Infinity. */
  peekTime(): number {
    return Math.min(this.#open.peekTime(), this.#order.peekTime())
  }

  /** Removes the earliest entry and returns its sequence number. */
  pop(): number {
    if (this.#open.peekTime() < this.#order.peekTime()) return this.#open.pop()
    const key = this.#order.pop()
    const part = this.#closed.get(key)!
    const sequence = part.pop()
    if (part.length === 0) this.#closed.delete(key)
    else this.#order.push(part.peekTime(), key)
    return sequence
  }

  /** As {@link TimeHeap.search}. */
  search(visit: (time: number, sequence: number) => boolean): void {
    const parts = [...this.#closed.values(), this.#open].filter(({ length }) => length > 0)
    for (const part of parts.toSorted((a, b) => a.peekTime() - b.peekTime())) part.search(visit)
  }

  copy(): LargeTimeHeap {
    const copy = new LargeTimeHeap()
    copy.#open = this.#open.copy()
    for (const [key, part] of this.#closed) copy.#closed.set(key, part.copy())
    copy.#order = this.#order.copy()
    copy.#lastKey = this.#lastKey
    return copy
  }

  clear(): void {
    this.#open.clear()
    this.#closed.clear()
    this.#order.clear()
  }
}

/** Deliveries within this time share a record, so a timeout may fire up to this much late. */
const SAME_DEADLINE_MS = 10
const RECORD_CELLS = 3
const COMPACT_FROM = 4_096

/**
 * Deadlines of deliveries with the same timeout, which therefore come due in order. A record covers any number of
 * consecutive messages that were delivered within a few milliseconds of each other. It fires when the last of them is
 * due.
 */
export class DeadlineQueue {
  /** For each record: when it fires, its first sequence number, and its end. */
  #records = new Float64Array(MIN_CAPACITY * RECORD_CELLS)
  #mask = MIN_CAPACITY - 1
  #head = 0
  #compactAt = COMPACT_FROM
  length = 0

  push(deadline: number, from: number, to: number): void {
    if (this.length > 0) {
      const last = this.#at(this.length - 1)
      if (this.#records[last + 2] === from && deadline <= this.#records[last]!) {
        this.#records[last + 2] = to
        return
      }
    }
    if (this.length * RECORD_CELLS === this.#records.length) this.#grow()
    this.#set(this.length, deadline + SAME_DEADLINE_MS, from, to)
    this.length += 1
  }

  /** When the next record fires, or Infinity. */
  peekTime(): number {
    return this.length === 0 ? Infinity : this.#records[this.#at(0)]!
  }

  peekFrom(): number {
    return this.#records[this.#at(0) + 1]!
  }

  peekTo(): number {
    return this.#records[this.#at(0) + 2]!
  }

  /** Removes the messages below `sequence` from the first record. */
  cutTo(sequence: number): void {
    this.#records[this.#at(0) + 1] = sequence
  }

  shift(): void {
    this.#head = (this.#head + 1) & this.#mask
    this.length -= 1
  }

  /** Whether there are so many records that it pays to drop those whose messages are all settled. */
  wantsCompaction(): boolean {
    return this.length >= this.#compactAt
  }

  /** Drops the records for which `isLive` returns false. */
  compact(isLive: (fires: number, from: number, to: number) => boolean): void {
    let kept = 0
    for (let i = 0; i < this.length; i++) {
      const at = this.#at(i)
      const fires = this.#records[at]!
      const from = this.#records[at + 1]!
      const to = this.#records[at + 2]!
      if (isLive(fires, from, to)) this.#set(kept++, fires, from, to)
    }
    this.length = kept
    this.#compactAt = Math.max(COMPACT_FROM, kept * 2)
  }

  #set(index: number, fires: number, from: number, to: number): void {
    const at = this.#at(index)
    this.#records[at] = fires
    this.#records[at + 1] = from
    this.#records[at + 2] = to
  }

  #at(index: number): number {
    return ((this.#head + index) & this.#mask) * RECORD_CELLS
  }

  #grow(): void {
    const records = new Float64Array(this.#records.length * 2)
    for (let i = 0; i < this.length; i++) {
      const at = this.#at(i)
      records.set(this.#records.subarray(at, at + RECORD_CELLS), i * RECORD_CELLS)
    }
    this.#records = records
    this.#mask = this.#mask * 2 + 1
    this.#head = 0
  }
}
