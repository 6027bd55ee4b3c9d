/** A reader's position in its stream. Offsets count captured bytes, after decompression. */
export class Cursor {
  /** Bytes consumed by earlier reads. */
  offset = 0
  /** Where the current command or frame begins. Equals `offset` between two of them. */
  start = 0
  /** Where decoding stopped; -1 while the reader knows where commands or frames begin. */
  lostAt: number
  #skippedBytes = 0

  constructor(isLost: boolean) {
    this.lostAt = isLost ? 0 : -1
  }

  get skippedBytes(): number {
    return this.#skippedBytes + (this.lostAt < 0 ? 0 : this.offset - this.lostAt)
  }

  /** The bytes of an unfinished command or frame. */
  get pendingBytes(): number {
    return this.lostAt < 0 ? this.offset - this.start : 0
  }

  lose(): void {
    if (this.lostAt < 0) this.lostAt = this.start
  }

  /** Decoding continues at this offset. Returns how many bytes were skipped before it. */
  resume(offset: number): number {
    const skipped = this.lostAt < 0 ? 0 : Math.max(0, offset - this.lostAt)
    this.#skippedBytes += skipped
    this.lostAt = -1
    return skipped
  }
}
