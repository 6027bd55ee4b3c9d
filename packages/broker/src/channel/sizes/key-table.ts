// Hot while `max_depth` is a size.

const MIN_CAPACITY = 64
const NO_KEYS = new Uint32Array(0)
const NO_SEQUENCES = new Float64Array(0)

/** An open-addressing table from a 32-bit hash, which is never 0, to a number. */
export class KeyTable {
  count = 0
  #keys = NO_KEYS
  #last = NO_SEQUENCES
  #mask = 0

  /** 0 if there is none. */
  get(key: number): number {
    return this.count === 0 ? 0 : this.#last[this.#slotOf(key)]!
  }

  /** @param sequence not 0. */
  set(key: number, sequence: number): void {
    if ((this.count + 1) * 2 > this.#keys.length) this.#grow()
    const slot = this.#slotOf(key)
    if (this.#keys[slot] === 0) this.count += 1
    this.#keys[slot] = key
    this.#last[slot] = sequence
  }

  delete(key: number): void {
    if (this.count === 0) return
    const keys = this.#keys
    const mask = this.#mask
    let hole = this.#slotOf(key)
    if (keys[hole] === 0) return
    this.count -= 1
    // Backward-shift deletion, so that no probe sequence ends at the freed slot.
    for (let slot = (hole + 1) & mask; keys[slot] !== 0; slot = (slot + 1) & mask) {
      if (((slot - keys[slot]!) & mask) < ((slot - hole) & mask)) continue
      keys[hole] = keys[slot]!
      this.#last[hole] = this.#last[slot]!
      hole = slot
    }
    keys[hole] = 0
    this.#last[hole] = 0
    if (this.count === 0 && keys.length > 1024) this.clear()
  }

  /** A copy, in no particular order. */
  keys(): Uint32Array {
    return this.#keys.filter((key) => key !== 0)
  }

  clear(): void {
    this.count = 0
    this.#keys = NO_KEYS
    this.#last = NO_SEQUENCES
    this.#mask = 0
  }

  /** Where a key is, or would be. */
  #slotOf(key: number): number {
    const keys = this.#keys
    const mask = this.#mask
    let slot = key & mask
    while (keys[slot] !== 0 && keys[slot] !== key) slot = (slot + 1) & mask
    return slot
  }

  #grow(): void {
    const keys = this.#keys
    const last = this.#last
    const capacity = Math.max(MIN_CAPACITY, keys.length * 2)
    this.#keys = new Uint32Array(capacity)
    this.#last = new Float64Array(capacity)
    this.#mask = capacity - 1
    for (let i = 0; i < keys.length; i++) {
      if (keys[i] === 0) continue
      const slot = this.#slotOf(keys[i]!)
      this.#keys[slot] = keys[i]!
      this.#last[slot] = last[i]!
    }
  }
}
