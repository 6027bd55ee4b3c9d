// LZW as in Go's compress/lzw: least significant bit first, 8-bit literals, codes of 9 to 12 bits.

import { WireError } from '../wire-error.ts'

const CLEAR = 256
const END = 257
const FIRST_WIDTH = 9
const MAX_WIDTH = 12
const MAX_CODE = (1 << MAX_WIDTH) - 1
/** Four slots per code keep the probe sequences short. */
const HASH_SIZE = 4 << MAX_WIDTH
const HASH_MASK = HASH_SIZE - 1

/**
 * Cells of `match << 20 | byte << 12 | code`, plus one so that 0 is free. Cleared before each use.
 */
const hashed = new Uint32Array(HASH_SIZE)
/** The offset and length of each code's text in the output so far. */
const starts = new Uint32Array(MAX_CODE + 1)
const lengths = new Uint32Array(MAX_CODE + 1)

/** Collects codes as bits. */
class BitWriter {
  readonly #bytes: Buffer
  #length = 0
  #bits = 0
  #count = 0

  constructor(max: number) {
    this.#bytes = Buffer.allocUnsafe(max)
  }

  write(code: number, width: number): void {
    this.#bits |= code << this.#count
    this.#count += width
    while (this.#count >= 8) {
      this.#bytes[this.#length++] = this.#bits & 0xff
      this.#bits >>>= 8
      this.#count -= 8
    }
  }

  take(): Buffer {
    if (this.#count > 0) this.#bytes[this.#length++] = this.#bits & 0xff
    return this.#bytes.subarray(0, this.#length)
  }
}

export function deflateLzw(input: Uint8Array): Buffer {
  // Each byte costs at most one 12-bit code, plus a clear code about every 3,800 codes.
  const output = new BitWriter(Math.ceil(input.length * 1.6) + 16)
  output.write(CLEAR, FIRST_WIDTH)
  let width = FIRST_WIDTH
  let highest = END
  const countCode = (): boolean => {
    highest++
    if (highest === 1 << width) width++
    if (highest < MAX_CODE) return true
    output.write(CLEAR, width)
    width = FIRST_WIDTH
    highest = END
    hashed.fill(0)
    return false
  }
  hashed.fill(0)
  if (input.length > 0) {
    let match = input[0]!
    for (let i = 1; i < input.length; i++) {
      const byte = input[i]!
      const key = (match << 8) | byte
      let cell = (key ^ (key >>> MAX_WIDTH)) & HASH_MASK
      let found = hashed[cell]!
      while (found !== 0 && found >>> MAX_WIDTH !== key) {
        cell = (cell + 1) & HASH_MASK
        found = hashed[cell]!
      }
      if (found !== 0) {
        match = found & MAX_CODE
        continue
      }
      output.write(match, width)
      match = byte
      // A cell is never 0, since no entry has a code under 258.
      if (countCode()) hashed[cell] = ((key << MAX_WIDTH) | highest) >>> 0
    }
    output.write(match, width)
    countCode()
  }
  output.write(END, width)
  return output.take()
}

/**
 * @param max the maximum size of the output
 * @throws {WireError}
 */
export function inflateLzw(input: Uint8Array, max: number): Buffer {
  let output: Buffer = Buffer.allocUnsafe(Math.min(max, Math.max(256, 4 * input.length)))
  let size = 0
  let width = FIRST_WIDTH
  let highest = END
  // Where the text of the last code was put. The next code's entry is that text and the byte after
  // it.
  let lastAt = -1
  let lastLength = 0
  let bits = 0
  let count = 0
  let at = 0
  for (;;) {
    while (count < width) {
      if (at === input.length) throw new WireError('compressed bytes are truncated')
      bits |= input[at++]! << count
      count += 8
    }
    const code = bits & ((1 << width) - 1)
    bits >>>= width
    count -= width
    if (code === END) return output.subarray(0, size)
    if (code === CLEAR) {
      width = FIRST_WIDTH
      highest = END
      lastAt = -1
      continue
    }
    if (code > highest) throw new WireError(`invalid LZW code ${code}`)
    if (lastAt !== -1) {
      starts[highest] = lastAt
      lengths[highest] = lastLength + 1
    }
    const length = code < CLEAR ? 1 : lengths[code]!
    if (size + length > max) throw new WireError(`more than ${max} bytes when inflated`)
    if (size + length > output.length) output = grown(output, size, size + length, max)
    if (code < CLEAR) {
      output[size] = code
    } else {
      // Byte by byte: the newest entry ends with the first byte that is written here.
      for (let to = size, from = starts[code]!; to < size + length; to++, from++) {
        output[to] = output[from]!
      }
    }
    lastAt = size
    lastLength = length
    size += length
    highest++
    if (highest < 1 << width) continue
    if (width < MAX_WIDTH) {
      width++
    } else {
      lastAt = -1
      highest--
    }
  }
}

function grown(output: Buffer, size: number, needed: number, max: number): Buffer {
  const larger = Buffer.allocUnsafe(Math.min(max, Math.max(needed, 2 * output.length)))
  larger.set(output.subarray(0, size))
  return larger
}
