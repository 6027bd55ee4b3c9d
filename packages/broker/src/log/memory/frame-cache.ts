/** Positions in the cache must fit in 30 bits (see `channel/order/index/entries.ts`). */
const MAX_BYTES = 512 * 1024 * 1024
const DUE_BYTES = 8

/**
 * Copies of single frames from blocks that were read from disk, for channels that deliver from many positions in their logs
 * at once. It is a ring, so new frames overwrite the oldest. It takes memory only while it has users.
 *
 * A position counts all bytes ever stored, so it shows whether its frame is still there.
 */
export class FrameCache {
  bytes = Buffer.alloc(0)
  readonly #size: number
  readonly #users = new Set<object>()
  #end = 0

  constructor(size: number) {
    this.#size = Math.min(size, MAX_BYTES)
  }

  /** Registers a user. Returns how many bytes it may count on. */
  join(user: object): number {
    if (this.#users.size === 0) this.bytes = Buffer.allocUnsafeSlow(this.#size)
    this.#users.add(user)
    return this.#size / this.#users.size
  }

  leave(user: object): void {
    if (!this.#users.delete(user) || this.#users.size > 0) return
    this.bytes = Buffer.alloc(0)
    this.#end += this.#size
  }

  /**
   * Copies whole frames, which must fit in the cache. Returns the position of the first.
   *
   * @param dueMs for a single frame that was published with a delay. See {@link dueMsAt}.
   */
  store(source: Buffer, start: number, end: number, dueMs = 0): number {
    const length = end - start + (dueMs === 0 ? 0 : DUE_BYTES)
    const room = this.#size - (this.#end % this.#size)
    if (length > room) this.#end += room
    const position = this.#end
    const offset = position % this.#size
    source.copy(this.bytes, offset, start, end)
    if (dueMs !== 0) this.bytes.writeDoubleLE(dueMs, offset + end - start)
    this.#end += length
    return position
  }

  /** The due time that was stored with the frame that ends at `offset`. */
  dueMsAt(offset: number): number {
    return this.bytes.readDoubleLE(offset)
  }

  /** Where a position is in {@link bytes}; -1 if it has been overwritten. */
  offsetOf(position: number): number {
    return position >= 0 && this.#end - position <= this.#size ? position % this.#size : -1
  }
}
