// Hot: every body and every response goes through here.

const NO_BYTES = new Uint8Array(0)
const MIN_BUFFER_BYTES = 256

/**
 * Collects a body of known size. A body that arrives in one read is not copied. Otherwise only a prefix is kept, since
 * most listeners need just sizes and times.
 */
export class Body {
  /** Holds the available prefix, which ends at the limit or at the first missing byte. Borrowed until the next body. */
  source: Uint8Array = NO_BYTES
  start = 0
  end = 0
  /** The full size, including bytes that are not available. */
  size = 0
  /** Bytes still to come. */
  left = 0
  /** Whether the capture has all bytes so far. */
  isWhole = true
  /** Whether the time of its last byte is known. */
  isTimed = true
  #own = NO_BYTES
  #kept = 0

  /** @param kept how many bytes to keep if the body spans several reads */
  begin(size: number, kept: number): void {
    this.source = NO_BYTES
    this.start = 0
    this.end = 0
    this.size = size
    this.left = size
    this.isWhole = true
    this.isTimed = true
    this.#kept = Math.min(size, kept)
  }

  /** Sets a complete body without copying. `source` is borrowed until the next body. */
  set(source: Uint8Array, start: number, size: number): void {
    this.source = source
    this.start = start
    this.end = start + size
    this.size = size
    this.left = 0
    this.isWhole = true
    this.isTimed = true
  }

  /** Consumes the bytes that belong to this body, and returns their number. */
  take(view: Uint8Array, at: number): number {
    const taken = Math.min(this.left, view.length - at)
    if (taken === this.size) this.set(view, at, taken)
    else {
      this.left -= taken
      this.isTimed = true
      if (this.isWhole && this.end < this.#kept) this.#copy(view, at, taken)
    }
    return taken
  }

  /** Skips a hole of at most `left` bytes. @param isTimed whether the time of those bytes is known */
  miss(length: number, isTimed: boolean): void {
    this.left -= length
    this.isWhole = false
    this.isTimed = isTimed
  }

  /** A finished body that owns its bytes, of which it keeps at most `kept`. */
  clone(kept: number): Body {
    const copy = new Body()
    const end = Math.min(this.end, this.start + kept)
    copy.source = new Uint8Array(this.source.subarray(this.start, end))
    copy.end = copy.source.length
    copy.size = this.size
    copy.isWhole = this.isWhole
    copy.isTimed = this.isTimed
    return copy
  }

  #copy(view: Uint8Array, at: number, taken: number): void {
    const added = Math.min(taken, this.#kept - this.end)
    const needed = this.end + added
    if (needed > this.#own.length) {
      const grown = new Uint8Array(Math.max(MIN_BUFFER_BYTES, Math.min(2 * needed, this.#kept)))
      grown.set(this.#own.subarray(0, this.end))
      this.#own = grown
    }
    this.#own.set(view.subarray(at, at + added), this.end)
    this.source = this.#own
    this.end = needed
  }
}
