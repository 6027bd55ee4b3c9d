// Hot: runs twice for every message that an ordered channel delivers from its cursor.

const MIN_CAPACITY = 64
const NO_SEQUENCES = new Float64Array(0)
const NO_VALUES = new Int32Array(0)

/**
 * A number for each message that went from the cursor straight into flight. Such messages are nearly consecutive, so this is a
 * ring indexed by sequence number. One that stays in flight until the ring comes round is handed to `onEvicted`.
 */
export class DirectKeys {
  count = 0
  /** 0 in a free slot. */
  #sequences = NO_SEQUENCES
  #values = NO_VALUES
  readonly #onEvicted: (sequence: number, value: number) => void

  constructor(onEvicted: (sequence: number, value: number) => void) {
    this.#onEvicted = onEvicted
  }

  /** @param value not negative. */
  add(sequence: number, value: number): void {
    if (this.count * 4 >= this.#sequences.length) this.#grow()
    const slot = sequence & (this.#sequences.length - 1)
    const occupant = this.#sequences[slot]!
    if (occupant === 0) this.count += 1
    else this.#onEvicted(occupant, this.#values[slot]!)
    this.#sequences[slot] = sequence
    this.#values[slot] = value
  }

  has(sequence: number): boolean {
    return this.count > 0 && this.#sequences[sequence & (this.#sequences.length - 1)] === sequence
  }

  /** Removes a message that is there, and returns its number. */
  take(sequence: number): number {
    const slot = sequence & (this.#sequences.length - 1)
    this.#sequences[slot] = 0
    this.count -= 1
    return this.#values[slot]!
  }

  clear(): void {
    this.count = 0
    this.#sequences = NO_SEQUENCES
    this.#values = NO_VALUES
  }

  #grow(): void {
    const sequences = this.#sequences
    const values = this.#values
    const capacity = Math.max(MIN_CAPACITY, sequences.length * 2)
    this.#sequences = new Float64Array(capacity)
    this.#values = new Int32Array(capacity)
    for (const [slot, sequence] of sequences.entries()) {
      if (sequence === 0) continue
      this.#sequences[sequence & (capacity - 1)] = sequence
      this.#values[sequence & (capacity - 1)] = values[slot]!
    }
  }
}
