// Hot: runs for every message with headers.

const MAX_SHIFT = 255

/**
 * Searches for a short pattern by Horspool's algorithm, which reads only a fraction of the bytes.
 * Unlike `Buffer.indexOf`, it takes a range and makes no native call.
 */
export class ByteSearch {
  readonly #pattern: Uint8Array
  /** How far the pattern can move on, by the byte that is under its end. */
  readonly #shifts = new Uint8Array(256)

  constructor(pattern: Uint8Array) {
    this.#pattern = pattern
    const last = pattern.length - 1
    this.#shifts.fill(Math.min(pattern.length, MAX_SHIFT))
    for (let i = 0; i < last; i++) this.#shifts[pattern[i]!] = Math.min(last - i, MAX_SHIFT)
  }

  /** Whether the bytes from `start` to `end`, exclusive, contain the pattern. */
  occursIn(source: Uint8Array, start: number, end: number): boolean {
    const pattern = this.#pattern
    const shifts = this.#shifts
    const last = pattern.length - 1
    for (let at = start + last; at < end; at += shifts[source[at]!]!) {
      let matched = 0
      while (matched <= last && source[at - matched] === pattern[last - matched]) matched += 1
      if (matched > last) return true
    }
    return false
  }
}
