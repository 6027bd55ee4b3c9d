// Hot: holds every deferred message, and every message that a keyed channel delivers out of order.

import { type Cells, copyCells, makeCells, SETTLED } from './cells.ts'

/** How many sequence numbers a page covers. No operation on one page takes more than about a millisecond. */
export const PAGE_SPAN = 16_384
const MIN_CAPACITY = 8
/** Smaller pages never shrink. */
const MIN_TRIMMED = 256
/**
 * Smaller pages shrink only when they are trimmed. A keyed channel fills and empties them with every
 * round of deliveries.
 */
const MIN_SHRINKING = 8_192
const NO_OFFSETS = new Uint16Array(0)

/**
 * The stragglers of {@link PAGE_SPAN} consecutive sequence numbers. A sparse page is a hash table with open addressing,
 * and a dense one has a slot for each number. A free slot has the state `SETTLED`.
 */
export class StragglerPage {
  /** A multiple of {@link PAGE_SPAN}. */
  first = 0
  count = 0
  cells: Cells
  /** For each slot, its sequence number minus `first`. Empty in a dense page. */
  #offsets: Uint16Array
  #capacity: number
  readonly #tracksPublishTime: boolean

  /** @param capacity {@link PAGE_SPAN} for a dense page. */
  constructor(tracksPublishTime: boolean, capacity = MIN_CAPACITY) {
    this.#tracksPublishTime = tracksPublishTime
    this.#capacity = capacity
    this.cells = makeCells(this.#capacity, tracksPublishTime)
    this.#offsets = this.isDense ? NO_OFFSETS : new Uint16Array(capacity)
  }

  get isDense(): boolean {
    return this.#capacity === PAGE_SPAN
  }

  /** A copy without the owners and publish times, which only messages in flight need. */
  copy(): StragglerPage {
    const copy = new StragglerPage(this.#tracksPublishTime, this.#capacity)
    const { state, attempts, deadline, deliveredAt } = this.cells
    copy.first = this.first
    copy.count = this.count
    copy.#offsets.set(this.#offsets)
    copy.cells.state.set(state)
    copy.cells.attempts.set(attempts)
    copy.cells.deadline.set(deadline)
    for (let slot = 0; slot < deliveredAt.length; slot++) {
      if (deliveredAt[slot] !== 0) copy.cells.deliveredAt[slot] = -1
    }
    return copy
  }

  /** The slot of a message, or -1. */
  find(sequence: number): number {
    const slot = this.#slotFor(sequence - this.first)
    return this.cells.state[slot] === SETTLED ? -1 : slot
  }

  /** The slot for a message. The caller must set its state. */
  insert(sequence: number): number {
    if (!this.isDense && (this.count + 1) * 4 > this.#capacity * 3) this.#resize(this.#capacity * 2)
    const offset = sequence - this.first
    const slot = this.#slotFor(offset)
    if (this.cells.state[slot] === SETTLED) this.count += 1
    if (!this.isDense) this.#offsets[slot] = offset
    return slot
  }

  remove(slot: number): void {
    this.count -= 1
    this.cells.state[this.isDense ? slot : this.#closeGap(slot)] = SETTLED
    if (this.#capacity >= MIN_SHRINKING && this.count > 0) this.trim()
  }

  /** Shrinks a page that is nearly empty. */
  trim(): void {
    let capacity = this.#capacity
    while (this.count * 16 < capacity && capacity >= MIN_TRIMMED) capacity >>= 2
    if (capacity < this.#capacity) this.#resize(capacity)
  }

  sequenceAt(slot: number): number {
    return this.first + (this.isDense ? slot : this.#offsets[slot]!)
  }

  /** How many messages of the range, end exclusive, it has. */
  countIn(from: number, to: number): number {
    if (from <= this.first && to >= this.first + PAGE_SPAN) return this.count
    let count = 0
    if (to - from < this.#capacity) {
      const end = Math.min(to, this.first + PAGE_SPAN)
      for (let at = Math.max(from, this.first); at < end; at++) if (this.find(at) !== -1) count += 1
      return count
    }
    return this.copySequences(undefined, 0, from, to)
  }

  /** Writes the sequence numbers of the range into `target` from index `start` on, ascending. Returns the next index. */
  copySequences(target: Float64Array | undefined, start: number, from: number, to: number): number {
    const { state } = this.cells
    let at = start
    for (let slot = 0; slot < state.length; slot++) {
      if (state[slot] === SETTLED) continue
      const sequence = this.sequenceAt(slot)
      if (sequence < from || sequence >= to) continue
      if (target !== undefined) target[at] = sequence
      at += 1
    }
    if (!this.isDense) target?.subarray(start, at).sort()
    return at
  }

  /** Where a message is, or would be. */
  #slotFor(offset: number): number {
    if (this.isDense) return offset
    const { state } = this.cells
    const offsets = this.#offsets
    const mask = this.#capacity - 1
    let slot = hash(offset) & mask
    while (state[slot] !== SETTLED && offsets[slot] !== offset) slot = (slot + 1) & mask
    return slot
  }

  /** Backward-shift deletion, so that no probe sequence ends at the freed slot. Returns the slot that is free then. */
  #closeGap(freed: number): number {
    const { cells } = this
    const offsets = this.#offsets
    const mask = this.#capacity - 1
    let hole = freed
    for (let slot = (hole + 1) & mask; cells.state[slot] !== SETTLED; slot = (slot + 1) & mask) {
      if (((slot - hash(offsets[slot]!)) & mask) < ((slot - hole) & mask)) continue
      offsets[hole] = offsets[slot]!
      copyCells(cells, slot, cells, hole)
      hole = slot
    }
    return hole
  }

  #resize(capacity: number): void {
    const { cells, isDense: wasDense } = this
    const offsets = this.#offsets
    this.#capacity = capacity
    this.cells = makeCells(capacity, this.#tracksPublishTime)
    this.#offsets = this.isDense ? NO_OFFSETS : new Uint16Array(capacity)
    for (let from = 0; from < cells.state.length; from++) {
      if (cells.state[from] === SETTLED) continue
      const offset = wasDense ? from : offsets[from]!
      const to = this.#slotFor(offset)
      if (!this.isDense) this.#offsets[to] = offset
      copyCells(cells, from, this.cells, to)
    }
  }
}

/** Sequence numbers are mostly consecutive, so they are mixed to avoid clustering. */
function hash(offset: number): number {
  return Math.imul(offset, 0x9e3779b1) >>> 16
}
