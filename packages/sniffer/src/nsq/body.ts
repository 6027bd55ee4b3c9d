// Hot: every body and every answer goes through here.

const NO_BYTES = new Uint8Array(0)
const SMALLEST_OWN_BYTES = 256

/**
 * Bytes of a known number as they come in. What lies in one read is left where it is. The rest is copied, up to a limit, since
 * most of those who look on want only sizes and times.
 */
export class Body {
  /** What is at hand: the beginning, up to the limit or to the first missing byte. Borrowed until the next body. */
  source: Uint8Array = NO_BYTES
  start = 0
  end = 0
  /** All of its bytes, whether they are at hand or not. */
  size = 0
  /** How many are still to come. */
  left = 0
  /** Whether the capture has all bytes so far. */
  isWhole = true
  /** Whether it is known when its last byte passed. */
  isTimed = true
  #own = NO_BYTES
  #kept = 0

  /** @param kept how many bytes are kept if they don't come in one read. */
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

  /** All of it is here. `source` is borrowed until the next body. */
  place(source: Uint8Array, start: number, size: number): void {
    this.source = source
    this.start = start
    this.end = start + size
    this.size = size
    this.left = 0
    this.isWhole = true
    this.isTimed = true
  }

  /** Takes what belongs to it. Returns how many bytes those are. */
  take(view: Uint8Array, at: number): number {
    const taken = Math.min(this.left, view.length - at)
    if (taken === this.size) this.place(view, at, taken)
    else {
      this.left -= taken
      this.isTimed = true
      if (this.isWhole && this.end < this.#kept) this.#copy(view, at, taken)
    }
    return taken
  }

  /** Bytes are missing. There can't be more of them than are left. @param isTimed whether it is known when they passed. */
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
      const grown = new Uint8Array(Math.max(SMALLEST_OWN_BYTES, Math.min(2 * needed, this.#kept)))
      grown.set(this.#own.subarray(0, this.end))
      this.#own = grown
    }
    this.#own.set(view.subarray(at, at + added), this.end)
    this.source = this.#own
    this.end = needed
  }
}
