// Hot: reads the body of every message that has its id or its key there.

const SPACE = 0x20
const QUOTE = 0x22
const PLUS = 0x2b
const COMMA = 0x2c
const MINUS = 0x2d
const POINT = 0x2e
const DIGIT_0 = 0x30
const DIGIT_9 = 0x39
const COLON = 0x3a
const OPEN_ARRAY = 0x5b
const BACKSLASH = 0x5c
const CLOSE_ARRAY = 0x5d
const SMALL_E = 0x65
const SMALL_U = 0x75
const OPEN_OBJECT = 0x7b
const CLOSE_OBJECT = 0x7d
/** The ASCII bit that makes a letter lower case. */
const SMALL = 0x20

/** Python's encoder writes the last three by default. They must not hide an id elsewhere in the body. */
const WORDS = ['true', 'false', 'null', 'NaN', 'Infinity', '-Infinity'].map((word) =>
  Buffer.from(word),
)
/** .NET and PowerShell write one. RFC 8259 allows parsers to ignore it. */
const BOM = Buffer.from('\uFEFF')
const SPACES = new Set(Buffer.from(' \t\n\r'))
const ESCAPED = new Set(Buffer.from('"\\/bfnrt'))
/** Documents nested more deeply are treated as invalid. */
const MAX_LEVELS = 512
/** The closing bracket of each level that is open. Shared, since nothing else runs during a search. */
const closers = new Uint8Array(MAX_LEVELS)
/** The index of the next element in each open array. */
const positions = new Uint32Array(MAX_LEVELS)

/**
 * Finds the string or number that a JSON pointer (RFC 6901) leads to. It finds nothing in
 * bytes that are not valid JSON. It copies and decodes nothing, so it takes half the time of `JSON.parse`.
 */
export class JsonPointer {
  /** Where the value that was found last begins, with its quotes if it is a string. */
  start = 0
  /** Where it ends, exclusive. */
  end = 0
  /** Whether the bytes that were searched last are valid JSON. */
  wasJson = false
  readonly #names: readonly Buffer[]
  /** Each name as an array index; -1 if it is not one. */
  readonly #indexes: readonly number[]
  readonly #findsWords: boolean

  /**
   * @param text such as `/customer/id`.
   * @param findsWords whether it also finds words such as `true` and `null`, and the opening bracket of an object or array.
   */
  constructor(text: string, findsWords = false) {
    this.#findsWords = findsWords
    const names = text.split('/').slice(1)
    this.#indexes = names.map((name) => (/^(?:0|[1-9]\d*)$/.test(name) ? Number(name) : -1))
    this.#names = names.map((name) => Buffer.from(name.replaceAll('~1', '/').replaceAll('~0', '~')))
  }

  /** Sets `start` and `end` to the value in the JSON document `from`…`to` (exclusive). Returns false if it has none. */
  find(bytes: Uint8Array, from: number, to: number): boolean {
    if (bytes !== viewed) {
      viewed = bytes
      view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    }
    this.wasJson = false
    const names = this.#names
    let start = 0
    let end = 0
    /** How many objects and arrays are open. */
    let level = 0
    /** How many of them, from the outermost, match the pointer. */
    let matched = 0
    /** Whether the next value is the pointer's target or contains it. */
    let isOnPath = true
    const hasBom = bytes[from] === BOM[0] && isWord(bytes, from, to, BOM)
    let at = skipSpace(bytes, hasBom ? from + BOM.length : from, to)
    for (;;) {
      if (level > 0 && closers[level - 1] === CLOSE_OBJECT) {
        const keyEnd = at < to && bytes[at] === QUOTE ? endOfString(bytes, at + 1, to) : -1
        if (keyEnd === -1) return false
        isOnPath = matched === level && isName(bytes, at + 1, keyEnd - 1, names[level - 1]!)
        // With duplicate member names the last one wins, as in JSON.parse.
        if (isOnPath) end = 0
        at = skipSpace(bytes, keyEnd, to)
        if (at >= to || bytes[at] !== COLON) return false
        at = skipSpace(bytes, at + 1, to)
      } else if (level > 0) {
        isOnPath = matched === level && positions[level - 1]!++ === this.#indexes[level - 1]
      }
      if (at >= to) return false
      const first = bytes[at]!
      if (first === OPEN_OBJECT || first === OPEN_ARRAY) {
        if (level === MAX_LEVELS) return false
        const closer = first === OPEN_OBJECT ? CLOSE_OBJECT : CLOSE_ARRAY
        closers[level] = closer
        positions[level] = 0
        if (isOnPath && level < names.length) matched = level + 1
        else if (isOnPath && this.#findsWords) {
          start = at
          end = at + 1
        }
        level += 1
        at = skipSpace(bytes, at + 1, to)
        if (at < to && bytes[at] !== closer) continue
      } else {
        const valueEnd =
          first === QUOTE ? endOfString(bytes, at + 1, to) : endOfLiteral(bytes, at, to)
        if (valueEnd === -1) return false
        if (
          isOnPath &&
          level === names.length &&
          (first === QUOTE || isDigit(bytes[valueEnd - 1]) || this.#findsWords)
        ) {
          start = at
          end = valueEnd
        }
        at = valueEnd
      }
      // The value may be the last one of several levels.
      for (;;) {
        at = skipSpace(bytes, at, to)
        if (level === 0 || at >= to) break
        const next = bytes[at++]
        if (next === COMMA) break
        if (next !== closers[level - 1]) return false
        level -= 1
        if (matched > level) matched = level
      }
      if (level === 0) {
        this.wasJson = at >= to
        if (at < to || end === 0) return false
        this.start = start
        this.end = end
        return true
      }
      at = skipSpace(bytes, at, to)
    }
  }
}

function isDigit(byte: number | undefined): boolean {
  return byte !== undefined && byte >= DIGIT_0 && byte <= DIGIT_9
}

/** Most documents have no spaces. This is small enough to be inlined everywhere, unlike the loop. */
function skipSpace(bytes: Uint8Array, at: number, to: number): number {
  return at < to && bytes[at]! <= SPACE ? endOfSpace(bytes, at, to) : at
}

function endOfSpace(bytes: Uint8Array, from: number, to: number): number {
  let at = from
  while (at < to && SPACES.has(bytes[at]!)) at += 1
  return at
}

/** The end of a number or a word such as `true`; -1 if it is invalid. */
function endOfLiteral(bytes: Uint8Array, at: number, to: number): number {
  const first = bytes[at]!
  if (isDigit(first === MINUS ? bytes[at + 1] : first)) return endOfNumber(bytes, at, to)
  for (const word of WORDS) if (isWord(bytes, at, to, word)) return at + word.length
  return -1
}

function isWord(bytes: Uint8Array, at: number, to: number, word: Uint8Array): boolean {
  if (to - at < word.length) return false
  for (let i = 0; i < word.length; i++) if (bytes[at + i] !== word[i]) return false
  return true
}

/** Whether the string that was read last has an escape. */
let hasEscape = false
/** The bytes that are being searched, for reading them as words. Consecutive messages are mostly in the same chunk. */
let viewed: Uint8Array | undefined
let view: DataView = new DataView(new ArrayBuffer(0))

/** Where a string ends, closing quote included, whose first character is at `from`; -1 if it is not valid. */
function endOfString(bytes: Uint8Array, from: number, to: number): number {
  hasEscape = false
  const at = skipPlainWords(from, to)
  return at < to && bytes[at] === QUOTE ? at + 1 : endOfRest(bytes, at, to)
}

/** For the few strings that have an escape or are near the end. Without it, {@link endOfString} is small enough to be inlined. */
function endOfRest(bytes: Uint8Array, from: number, to: number): number {
  for (let at = from; at < to;) {
    const byte = bytes[at]!
    at += 1
    if (byte === QUOTE) return at
    if (byte < SPACE) return -1
    if (byte !== BACKSLASH) continue
    hasEscape = true
    if (at < to && ESCAPED.has(bytes[at]!)) at += 1
    else if (at + 4 < to && bytes[at] === SMALL_U && isHex(bytes, at + 1, at + 5)) at += 5
    else return -1
    at = skipPlainWords(at, to)
  }
  return -1
}

/**
 * Finds the next quote, backslash or control character in {@link view}, eight bytes at a time. May stop in the last seven.
 *
 * For each word it sets the high bit of the first such byte. Later bytes may be marked too. For bytes below 0x80, subtracting n sets
 * the high bit of the first one that is below n. XOR with 2 turns a quote into 0x20 and keeps control characters below that, so one
 * subtraction finds both. XOR with a backslash turns that into 0. The expression is written out twice, since a function for it
 * would use up V8's budget for inlining.
 */
function skipPlainWords(from: number, to: number): number {
  const words = view
  let at = from
  // `| 0` spares the checks for overflow.
  for (const last = to - 8; at <= last; at = (at + 8) | 0) {
    const a = words.getInt32(at, true)
    const b = words.getInt32((at + 4) | 0, true)
    const inA = (((a ^ 0x02020202) - 0x21212121) | ((a ^ 0x5c5c5c5c) - 0x01010101)) & ~a
    const inB = (((b ^ 0x02020202) - 0x21212121) | ((b ^ 0x5c5c5c5c) - 0x01010101)) & ~b
    if (((inA | inB) & 0x80808080) === 0) continue
    const first = inA & 0x80808080
    const found = first === 0 ? inB & 0x80808080 : first
    return at + (first === 0 ? 4 : 0) + ((31 - Math.clz32(found & -found)) >> 3)
  }
  return at
}

function isHex(bytes: Uint8Array, from: number, to: number): boolean {
  for (let at = from; at < to; at++) {
    const letter = bytes[at]! | SMALL
    if (!isDigit(bytes[at]) && (letter < 0x61 || letter > 0x66)) return false
  }
  return true
}

function endOfNumber(bytes: Uint8Array, from: number, to: number): number {
  let at = bytes[from] === MINUS ? from + 1 : from
  const first = at
  at = skipDigits(bytes, at, to)
  if (at === first || (bytes[first] === DIGIT_0 && at > first + 1)) return -1
  if (at < to && bytes[at] === POINT) {
    const fraction = at + 1
    at = skipDigits(bytes, fraction, to)
    if (at === fraction) return -1
  }
  if (at < to && (bytes[at]! | SMALL) === SMALL_E) {
    const sign = at + 1
    const exponent = sign < to && (bytes[sign] === PLUS || bytes[sign] === MINUS) ? sign + 1 : sign
    at = skipDigits(bytes, exponent, to)
    if (at === exponent) return -1
  }
  return at
}

function skipDigits(bytes: Uint8Array, from: number, to: number): number {
  let at = from
  while (at < to && isDigit(bytes[at])) at += 1
  return at
}

/** Whether the member name that was read last, at `from`…`to` without its quotes, equals `name`. */
function isName(bytes: Uint8Array, from: number, to: number, name: Buffer): boolean {
  if (hasEscape) return decoded(bytes, from, to) === name.toString()
  return to - from === name.length && isWord(bytes, from, to, name)
}

/** Names with escapes are rare, and have been checked. */
function decoded(bytes: Uint8Array, from: number, to: number): unknown {
  return JSON.parse(Buffer.from(bytes.subarray(from - 1, to + 1)).toString())
}
