// Hot with `when_full=drop_largest`: runs for every message that is indexed, and again when it is delivered.

import { type Entries, NEWER, OLDER } from './entries.ts'

// The fields of a key.
const USED = 0
const OLDEST = 1
const NEWEST = 2
/** Its place in the heap. */
const PLACE = 3
/** The heap's element with the row's number. */
const HEAP = 4
const FIELDS = 5

export const USAGE_BYTES_PER_KEY = FIELDS * Float64Array.BYTES_PER_ELEMENT

const NO_ROWS = new Float64Array(0)

/**
 * How much of `max_depth` each key uses, for `drop_largest`. It covers the held messages of the index, which are those that can be
 * dropped. Each key has a list of them, and the keys form a binary heap, so the largest is always known.
 *
 * A key is the id of its record, or 0 for the messages without one.
 */
export class KeyUsage {
  count = 0
  /** What all keys use together, in the limit's unit. */
  total = 0
  /** How many keys have messages. */
  keyCount = 0
  readonly #entries: Entries
  #rows = NO_ROWS

  constructor(entries: Entries) {
    this.#entries = entries
  }

  /** The oldest message of the key that uses most. Among equals, the oldest message decides. Requires a {@link count}. */
  get nextToDrop(): number {
    return this.#get(this.#get(0, HEAP), OLDEST)
  }

  /** Does nothing for a message that is listed. @param isOldest whether it goes to the front of its key's list. */
  add(key: number, sequence: number, isOldest: boolean): void {
    if (this.#has(key, sequence)) return
    if (key * FIELDS >= this.#rows.length) this.#grow(key)
    if (this.#get(key, OLDEST) === 0) this.#place(key, this.keyCount++)
    const older = isOldest ? 0 : this.#get(key, NEWEST)
    const newer = isOldest ? this.#get(key, OLDEST) : 0
    this.#link(key, older, sequence)
    this.#link(key, sequence, newer)
    this.#count(key, sequence, 1)
    this.#sift(key)
  }

  /** Does nothing for a message that is not listed. It must still have its entry. */
  delete(key: number, sequence: number): void {
    if (!this.#has(key, sequence)) return
    const entries = this.#entries
    this.#link(key, entries.neighborOf(sequence, OLDER), entries.neighborOf(sequence, NEWER))
    entries.setNeighbor(sequence, OLDER, 0)
    this.#count(key, sequence, -1)
    if (this.#get(key, OLDEST) !== 0) {
      this.#sift(key)
      return
    }
    const last = this.#get(--this.keyCount, HEAP)
    if (last === key) return
    this.#place(last, this.#get(key, PLACE))
    this.#sift(last)
  }

  clear(): void {
    this.count = 0
    this.total = 0
    this.keyCount = 0
    this.#rows = NO_ROWS
  }

  #has(key: number, sequence: number): boolean {
    if (key * FIELDS >= this.#rows.length) return false
    return this.#get(key, OLDEST) === sequence || this.#entries.neighborOf(sequence, OLDER) !== 0
  }

  /** Makes two messages neighbors. 0 stands for an end of the list. */
  #link(key: number, older: number, newer: number): void {
    if (older === 0) this.#set(key, OLDEST, newer)
    else this.#entries.setNeighbor(older, NEWER, newer)
    if (newer === 0) this.#set(key, NEWEST, older)
    else this.#entries.setNeighbor(newer, OLDER, older)
  }

  #count(key: number, sequence: number, sign: 1 | -1): void {
    const change = sign * this.#entries.usageOf(sequence)
    this.count += sign
    this.total += change
    this.#set(key, USED, this.#get(key, USED) + change)
  }

  /** Moves a key up or down to its place in the heap. */
  #sift(key: number): void {
    let at = this.#get(key, PLACE)
    for (; at > 0; at = (at - 1) >> 1) {
      const parent = this.#get((at - 1) >> 1, HEAP)
      if (!this.#losesBefore(key, parent)) break
      this.#place(parent, at)
    }
    for (let below = 2 * at + 1; below < this.keyCount; below = 2 * at + 1) {
      let child = this.#get(below, HEAP)
      if (below + 1 < this.keyCount && this.#losesBefore(this.#get(below + 1, HEAP), child)) {
        child = this.#get(++below, HEAP)
      }
      if (!this.#losesBefore(child, key)) break
      this.#place(child, at)
      at = below
    }
    this.#place(key, at)
  }

  #losesBefore(key: number, other: number): boolean {
    const lead = this.#get(key, USED) - this.#get(other, USED)
    return lead === 0 ? this.#get(key, OLDEST) < this.#get(other, OLDEST) : lead > 0
  }

  #place(key: number, at: number): void {
    this.#set(at, HEAP, key)
    this.#set(key, PLACE, at)
  }

  #get(row: number, field: number): number {
    return this.#rows[row * FIELDS + field]!
  }

  #set(row: number, field: number, value: number): void {
    this.#rows[row * FIELDS + field] = value
  }

  #grow(key: number): void {
    const rows = new Float64Array((key + (key >> 1) + 16) * FIELDS)
    rows.set(this.#rows)
    this.#rows = rows
  }
}
