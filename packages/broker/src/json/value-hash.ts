// Hot: hashes the body of every message that has an id of its publisher's. It allocates nothing.
//
// Libraries spell one JSON value differently: Python adds spaces and escapes other alphabets, Go sorts
// a map's keys and escapes `<`, and PostgreSQL reorders members. The hash is that of the value.
// A parent's header stores it, so it is part of the format on disk.

import { murmurHash } from '../base/murmur-hash.ts'

const TAB = 0x09
const LF = 0x0a
const CR = 0x0d
const SP = 0x20
const QUOTE = 0x22
const PLUS = 0x2b
const COMMA = 0x2c
const MINUS = 0x2d
const POINT = 0x2e
const DIGIT_0 = 0x30
const DIGIT_9 = 0x39
const COLON = 0x3a
const OPENING_BRACKET = 0x5b
const BACKSLASH = 0x5c
const CLOSING_BRACKET = 0x5d
const SMALL_E = 0x65
const SMALL_U = 0x75
const OPENING_BRACE = 0x7b
const CLOSING_BRACE = 0x7d
const LOWER_CASE = 0x20

/** A deeper value is hashed as bytes, which bounds the recursion. */
const MAX_LEVELS = 128
/** A number with a longer exponent is hashed as bytes, so that every exponent fits in 32 bits. */
const MAX_EXPONENT_DIGITS = 8
const LITERALS = ['true', 'false', 'null'].map((word) => Buffer.from(word))
/** 0 for a character that cannot follow a backslash. */
const UNESCAPED = new Uint8Array(256)
for (const pair of ['""', '\\\\', '//', 'b\b', 'f\f', 'n\n', 'r\r', 't\t'])
  UNESCAPED[pair.charCodeAt(0)] = pair.charCodeAt(1)

/** Adds a 32-bit word to a hash. The order of the words matters. */
export function mixHash(hash: number, word: number): number {
  const product = Math.imul(hash ^ word, 0x9e3779b1)
  return (((product << 15) | (product >>> 17)) + 0x7f4a7c15) | 0
}

/** Makes every bit of the result depend on every bit of the hash. */
function spread(hash: number): number {
  const once = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2ae35)
  return twice ^ (twice >>> 16)
}

function isDigit(byte: number): boolean {
  return byte >= DIGIT_0 && byte <= DIGIT_9
}

/** Each method reads one value, moves past it and returns its hash, or else clears {@link #isJson}. */
class ValueHasher {
  #source: Uint8Array = Buffer.alloc(0)
  #at = 0
  #end = 0
  #isJson = true
  readonly #bytesHash = new Int32Array(4)

  hash(source: Uint8Array, start: number, end: number): number {
    this.#source = source
    this.#at = start
    this.#end = end
    this.#isJson = true
    const hash = this.#value(0)
    if (this.#isJson && this.#peekToken() === -1) return hash
    murmurHash(source, start, end, 0, this.#bytesHash)
    return this.#bytesHash[0]!
  }

  #fail(): number {
    this.#isJson = false
    this.#at = this.#end
    return 0
  }

  /** The byte at `at`; -1 beyond the end. */
  #byteAt(at: number): number {
    return at < this.#end ? this.#source[at]! : -1
  }

  /** Skips white space, and returns the next byte. */
  #peekToken(): number {
    let byte = this.#byteAt(this.#at)
    while (byte === SP || byte === LF || byte === CR || byte === TAB)
      byte = this.#byteAt(++this.#at)
    return byte
  }

  #takeToken(byte: number): boolean {
    if (this.#peekToken() !== byte) return false
    this.#at += 1
    return true
  }

  #value(level: number): number {
    const byte = this.#peekToken()
    if (byte === QUOTE) return this.#string()
    if (byte === MINUS || isDigit(byte)) return this.#number()
    if (level === MAX_LEVELS) return this.#fail()
    if (this.#takeToken(OPENING_BRACE)) return this.#object(level + 1)
    return this.#takeToken(OPENING_BRACKET) ? this.#array(level + 1) : this.#literal()
  }

  /** The members' hashes are added up, so their order does not matter. */
  #object(level: number): number {
    let sum = OPENING_BRACE
    if (this.#takeToken(CLOSING_BRACE)) return spread(sum)
    do {
      const name = this.#peekToken() === QUOTE ? this.#string() : this.#fail()
      if (!this.#takeToken(COLON)) return this.#fail()
      sum = (sum + spread(mixHash(mixHash(COLON, name), this.#value(level)))) | 0
    } while (this.#takeToken(COMMA))
    return this.#takeToken(CLOSING_BRACE) ? spread(sum) : this.#fail()
  }

  #array(level: number): number {
    let hash = OPENING_BRACKET
    if (this.#takeToken(CLOSING_BRACKET)) return spread(hash)
    do hash = mixHash(hash, this.#value(level))
    while (this.#takeToken(COMMA))
    return this.#takeToken(CLOSING_BRACKET) ? spread(hash) : this.#fail()
  }

  #literal(): number {
    for (let i = 0; i < LITERALS.length; i++) {
      const word = LITERALS[i]!
      let length = 0
      while (length < word.length && this.#byteAt(this.#at + length) === word[length]) length += 1
      if (length < word.length) continue
      this.#at += length
      return spread(word[0]!)
    }
    return this.#fail()
  }

  /** Hashes the string's characters in UTF-8. */
  #string(): number {
    const source = this.#source
    const end = this.#end
    let hash = spread(QUOTE)
    for (let at = this.#at + 1; at < end;) {
      const byte = source[at++]!
      if (byte === QUOTE) {
        this.#at = at
        return spread(hash)
      }
      if (byte < SP) break
      if (byte !== BACKSLASH) {
        hash = mixHash(hash, byte)
      } else if (this.#byteAt(at) === SMALL_U) {
        let code = this.#codeUnitAt(at - 1)
        if (code === -1) break
        at += 5
        const low = (code & 0xfc00) === 0xd800 ? this.#codeUnitAt(at) : 0
        if ((low & 0xfc00) === 0xdc00) {
          code = 0x10000 + ((code & 0x3ff) << 10) + (low & 0x3ff)
          at += 6
        }
        hash = mixCharacter(hash, code)
      } else {
        const character = at < end ? UNESCAPED[source[at++]!]! : 0
        if (character === 0) break
        hash = mixHash(hash, character)
      }
    }
    return this.#fail()
  }

  /** The value of the `\uXXXX` at `at`; -1 if there is none. */
  #codeUnitAt(at: number): number {
    if (this.#byteAt(at) !== BACKSLASH || this.#byteAt(at + 1) !== SMALL_U) return -1
    let unit = 0
    for (let i = at + 2; i < at + 6; i++) {
      const byte = this.#byteAt(i)
      const letter = (byte | LOWER_CASE) - 0x61
      if (isDigit(byte)) unit = 16 * unit + byte - DIGIT_0
      else if (letter >= 0 && letter < 6) unit = 16 * unit + 10 + letter
      else return -1
    }
    return unit
  }

  #skipDigits(from: number): number {
    let at = from
    while (isDigit(this.#byteAt(at))) at += 1
    return at
  }

  /** Hashes the significant digits and their power of ten, so `1`, `1.0` and `10e-1` are equal, and nothing is rounded. */
  #number(): number {
    const source = this.#source
    const isNegative = source[this.#at] === MINUS
    let first = isNegative ? this.#at + 1 : this.#at
    const point = this.#skipDigits(first)
    if (point === first || (source[first] === DIGIT_0 && point > first + 1)) return this.#fail()
    let last = this.#byteAt(point) === POINT ? this.#skipDigits(point + 1) : point
    if (last === point + 1) return this.#fail()
    this.#at = last
    const exponent = (this.#byteAt(last) | LOWER_CASE) === SMALL_E ? this.#exponent() : 0
    while (first < last && (source[first] === DIGIT_0 || first === point)) first += 1
    if (first === last) return spread(DIGIT_0)
    while (source[last - 1] === DIGIT_0 || last - 1 === point) last -= 1
    let hash = spread(isNegative ? MINUS : PLUS)
    for (let at = first; at < last; at++) if (at !== point) hash = mixHash(hash, source[at]!)
    return spread(mixHash(hash, exponent + point - (last > point ? last - 1 : last)))
  }

  #exponent(): number {
    const sign = this.#byteAt(this.#at + 1)
    const first = this.#at + (sign === MINUS || sign === PLUS ? 2 : 1)
    const end = this.#skipDigits(first)
    if (end === first || end - first > MAX_EXPONENT_DIGITS) return this.#fail()
    let exponent = 0
    for (let at = first; at < end; at++) exponent = 10 * exponent + this.#source[at]! - DIGIT_0
    this.#at = end
    return sign === MINUS ? 0 - exponent : exponent
  }
}

/** Adds a character's bytes in UTF-8. */
function mixCharacter(hash: number, code: number): number {
  const more = Number(code >= 0x80) + Number(code >= 0x800) + Number(code >= 0x10000)
  let mixed = mixHash(hash, more === 0 ? code : ((0xff80 >> more) & 0xff) | (code >> (6 * more)))
  for (let i = more - 1; i >= 0; i--) mixed = mixHash(mixed, 0x80 | ((code >> (6 * i)) & 0x3f))
  return mixed
}

const hasher = new ValueHasher()

/** A 32-bit hash that is equal for all spellings of one JSON value. Anything but JSON is hashed as bytes. */
export function valueHashOf(source: Uint8Array, start: number, end: number): number {
  return hasher.hash(source, start, end)
}
