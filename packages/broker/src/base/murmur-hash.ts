// Hot: every id is hashed.

const C1 = 0x239b961b
const C2 = 0xab0e9789 | 0
const C3 = 0x38b34ae5
const C4 = 0xa1e38b93 | 0
const BLOCK_BYTES = 16

/** MurmurHash3 for x86, 128 bits. Writes the hash of the bytes `from`…`to` (exclusive) into `target`, at `offset`. */
export function murmurHash(
  bytes: Uint8Array,
  from: number,
  to: number,
  seed: number,
  target: Uint32Array | Int32Array,
  offset = 0,
): void {
  let h1 = seed | 0
  let h2 = h1
  let h3 = h1
  let h4 = h1
  const blocksEnd = to - ((to - from) % BLOCK_BYTES)
  for (let at = from; at < blocksEnd; at += BLOCK_BYTES) {
    h1 ^= mixed(wordAt(bytes, at), C1, 15, C2)
    h1 = (Math.imul((rotated(h1, 19) + h2) | 0, 5) + 0x561ccd1b) | 0
    h2 ^= mixed(wordAt(bytes, at + 4), C2, 16, C3)
    h2 = (Math.imul((rotated(h2, 17) + h3) | 0, 5) + 0x0bcaa747) | 0
    h3 ^= mixed(wordAt(bytes, at + 8), C3, 17, C4)
    h3 = (Math.imul((rotated(h3, 15) + h4) | 0, 5) + 0x96cd1c35) | 0
    h4 ^= mixed(wordAt(bytes, at + 12), C4, 18, C1)
    h4 = (Math.imul((rotated(h4, 13) + h1) | 0, 5) + 0x32ac3b17) | 0
  }
  h1 ^= mixed(lastWord(bytes, blocksEnd, to), C1, 15, C2)
  h2 ^= mixed(lastWord(bytes, blocksEnd + 4, to), C2, 16, C3)
  h3 ^= mixed(lastWord(bytes, blocksEnd + 8, to), C3, 17, C4)
  h4 ^= mixed(lastWord(bytes, blocksEnd + 12, to), C4, 18, C1)
  const length = to - from
  h2 ^= length
  h3 ^= length
  h4 ^= length
  h1 = ((h1 ^ length) + h2 + h3 + h4) | 0
  const f1 = finished(h1)
  const f2 = finished((h2 + h1) | 0)
  const f3 = finished((h3 + h1) | 0)
  const f4 = finished((h4 + h1) | 0)
  const sum = (f1 + f2 + f3 + f4) | 0
  target[offset] = sum
  target[offset + 1] = f2 + sum
  target[offset + 2] = f3 + sum
  target[offset + 3] = f4 + sum
}

function rotated(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits))
}

function mixed(word: number, first: number, bits: number, second: number): number {
  return Math.imul(rotated(Math.imul(word, first), bits), second)
}

function finished(hash: number): number {
  const once = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2ae35)
  return twice ^ (twice >>> 16)
}

function wordAt(bytes: Uint8Array, at: number): number {
  return bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)
}

/** Reads a word that may be cut off at `to`, padded with zeros. */
function lastWord(bytes: Uint8Array, at: number, to: number): number {
  if (at + 4 <= to) return wordAt(bytes, at)
  let word = 0
  for (let i = to - 1; i >= at; i--) word = (word << 8) | bytes[i]!
  return word
}
