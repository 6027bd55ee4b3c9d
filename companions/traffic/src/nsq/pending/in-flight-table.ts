// Hot: every delivery adds a message here, and every FIN removes one.
//
// An open-addressing hash table. An id is stored as four 32-bit words, so it is never parsed or turned into a string.
// Slots hold positions in the columns. A removal moves only slots, so positions are stable.

import { readUint32 } from '@tsq/protocol'

const FIRST_CAPACITY = 16
/** Messages in flight on one connection. nsqd's own default for RDY is 2,500. */
const MAX_CAPACITY = 1 << 20

/** One consumer's in-flight messages, by id. */
export class InFlightTable {
  /** Columns, by the position that `find` and `put` return. Times are capture times. */
  deliveredAt = new Float64Array(0)
  /** When it times out. */
  dueAt = new Float64Array(0)
  attempts = new Uint16Array(0)
  touches = new Uint32Array(0)
  bytes = new Float64Array(0)
  /** Defined by the owner of the table. */
  state = new Uint8Array(0)
  size = 0
  /** Four words each. */
  #ids = new Uint32Array(0)
  /** Positions plus one; 0 is free. At most half of them are taken. */
  #slots = new Int32Array(0)
  /** A stack of free positions, in its first `capacity - size` entries. */
  #free = new Int32Array(0)

  /** The position of an id, or -1. `source` is borrowed for the call. */
  find(source: Uint8Array, idAt: number): number {
    if (this.size === 0) return -1
    const slot = this.#slotOf(source, idAt)
    return this.#slots[slot]! - 1
  }

  /** The position of an id, which is added if it is new; -1 where there are too many. */
  put(source: Uint8Array, idAt: number): number {
    if (this.size === this.dueAt.length && !this.#grow()) return -1
    const slot = this.#slotOf(source, idAt)
    const known = this.#slots[slot]!
    if (known !== 0) return known - 1
    const position = this.#free[this.dueAt.length - this.size - 1]!
    this.size += 1
    this.#slots[slot] = position + 1
    for (let word = 0; word < 4; word++) {
      this.#ids[4 * position + word] = readUint32(source, idAt + 4 * word)
    }
    return position
  }

  remove(position: number): void {
    const slots = this.#slots
    const mask = slots.length - 1
    let hole = this.#hashAt(position) & mask
    while (slots[hole] !== position + 1) hole = (hole + 1) & mask
    // Backward-shift deletion: later entries move into the hole, unless that would put them before their hash slot.
    for (let next = (hole + 1) & mask; slots[next] !== 0; next = (next + 1) & mask) {
      const first = this.#hashAt(slots[next]! - 1) & mask
      if (((next - first) & mask) < ((next - hole) & mask)) continue
      slots[hole] = slots[next]!
      hole = next
    }
    slots[hole] = 0
    this.size -= 1
    this.#free[this.dueAt.length - this.size - 1] = position
  }

  /** The callback may remove the message that it visits. */
  forEach(visit: (position: number) => void): void {
    const positions = this.#slots.filter((slot) => slot !== 0)
    for (const slot of positions) visit(slot - 1)
  }

  copyId(position: number, target: Uint32Array): void {
    for (let word = 0; word < 4; word++) target[word] = this.#ids[4 * position + word]!
  }

  #slotOf(source: Uint8Array, idAt: number): number {
    const a = readUint32(source, idAt)
    const b = readUint32(source, idAt + 4)
    const c = readUint32(source, idAt + 8)
    const d = readUint32(source, idAt + 12)
    const ids = this.#ids
    const slots = this.#slots
    const mask = slots.length - 1
    let slot = hashOf(a, b, c, d) & mask
    for (;;) {
      const at = 4 * (slots[slot]! - 1)
      if (at < 0) return slot
      if (ids[at + 3] === d && ids[at + 2] === c && ids[at + 1] === b && ids[at] === a) return slot
      slot = (slot + 1) & mask
    }
  }

  #hashAt(position: number): number {
    const ids = this.#ids
    const at = 4 * position
    return hashOf(ids[at]!, ids[at + 1]!, ids[at + 2]!, ids[at + 3]!)
  }

  #grow(): boolean {
    const before = this.dueAt.length
    const capacity = before === 0 ? FIRST_CAPACITY : 2 * before
    if (capacity > MAX_CAPACITY) return false
    this.deliveredAt = grown(this.deliveredAt, new Float64Array(capacity))
    this.dueAt = grown(this.dueAt, new Float64Array(capacity))
    this.attempts = grown(this.attempts, new Uint16Array(capacity))
    this.touches = grown(this.touches, new Uint32Array(capacity))
    this.bytes = grown(this.bytes, new Float64Array(capacity))
    this.state = grown(this.state, new Uint8Array(capacity))
    this.#ids = grown(this.#ids, new Uint32Array(4 * capacity))
    // It grows only when every position is taken.
    this.#free = Int32Array.from({ length: capacity }, (_, index) => capacity - 1 - index)
    this.#slots = new Int32Array(2 * capacity)
    const mask = this.#slots.length - 1
    for (let position = 0; position < before; position++) {
      let slot = this.#hashAt(position) & mask
      while (this.#slots[slot] !== 0) slot = (slot + 1) & mask
      this.#slots[slot] = position + 1
    }
    return true
  }
}

function grown<T extends Float64Array | Uint32Array | Uint16Array | Uint8Array>(
  old: T,
  larger: T,
): T {
  larger.set(old)
  return larger
}

function hashOf(a: number, b: number, c: number, d: number): number {
  const mixed =
    Math.imul(a ^ Math.imul(b, 0x9e37_79b1), 0x85eb_ca6b) ^ Math.imul(c, 0xc2b2_ae35) ^ d
  const spread = Math.imul(mixed ^ (mixed >>> 15), 0x27d4_eb2f)
  return spread ^ (spread >>> 13)
}
