const MIN_CAPACITY = 16

/**
 * The unsettled messages of a channel, ascending by sequence number, with one array for each property. There may be a
 * million of them, and as objects they would stop the event loop for seconds.
 */
export class UnsettledMessages {
  length = 0
  /** Only the first `length` elements of each array are used. */
  sequence: Float64Array
  /** Unix ms; 0 if the message may be delivered at once. */
  dueMs: Float64Array
  /** Deliveries so far. */
  attempts: Uint16Array
  /** `attempts` alone does not show this, because some requeues do not count as attempts. */
  wasDelivered: Uint8Array

  /** @param capacity how many messages there will be, if known. */
  constructor(capacity = 0) {
    this.sequence = new Float64Array(capacity)
    this.dueMs = new Float64Array(capacity)
    this.attempts = new Uint16Array(capacity)
    this.wasDelivered = new Uint8Array(capacity)
  }

  /** @param sequence larger than all before. */
  push(sequence: number, dueMs: number, attempts: number, wasDelivered = attempts > 0): void {
    const at = this.length
    if (at === this.sequence.length) this.#grow()
    this.sequence[at] = sequence
    this.dueMs[at] = dueMs
    this.attempts[at] = attempts
    this.wasDelivered[at] = wasDelivered ? 1 : 0
    this.length = at + 1
  }

  #grow(): void {
    const { sequence, dueMs, attempts, wasDelivered } = this
    const capacity = Math.max(MIN_CAPACITY, this.length * 2)
    this.sequence = new Float64Array(capacity)
    this.dueMs = new Float64Array(capacity)
    this.attempts = new Uint16Array(capacity)
    this.wasDelivered = new Uint8Array(capacity)
    this.sequence.set(sequence)
    this.dueMs.set(dueMs)
    this.attempts.set(attempts)
    this.wasDelivered.set(wasDelivered)
  }
}
