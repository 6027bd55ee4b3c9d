// Hot: runs for every id and ordering key. Strings without escapes and plain integers are not copied.

const QUOTE = 0x22
const MINUS = 0x2d
const POINT = 0x2e
const DIGIT_0 = 0x30
const DIGIT_9 = 0x39
const BACKSLASH = 0x5c
const SMALL_U = 0x75

const UNESCAPED = new Uint8Array(128)
for (const pair of ['""', '\\\\', '//', 'b\b', 'f\f', 'n\n', 'r\r', 't\t']) {
  UNESCAPED[pair.charCodeAt(0)] = pair.charCodeAt(1)
}

/** Enough to write out every double as an integer. Bounds what `1e999999999` costs. */
const MAX_ZEROS = 400
/** Shared, since a value is compared or hashed before the next one is read. */
const scratch = new Uint8Array(4_096)

/**
 * A JSON string or number in canonical form: two values are equal by RFC 8259 exactly if their bytes here are equal.
 * A string keeps its quotes, so `"7"` differs from `7`. Numbers are never rounded.
 */
export class JsonValue {
  /** Holds the value from `start` to `end`. Valid until any instance reads another value. */
  bytes: Uint8Array = scratch
  start = 0
  end = 0

  /** Reads a valid JSON string, with its quotes, or a valid number. */
  read(source: Uint8Array, start: number, end: number): void {
    const isString = source[start] === QUOTE
    if (isString ? !hasEscape(source, start, end) : isPlainInteger(source, start, end)) {
      this.set(source, start, end)
    } else if (isString) {
      const target = end - start <= scratch.length ? scratch : new Uint8Array(end - start)
      this.set(target, 0, unescapeInto(target, source, start, end))
    } else {
      const number = Buffer.from(
        canonicalNumber(Buffer.from(source.subarray(start, end)).toString()),
      )
      this.set(number, 0, number.length)
    }
  }

  /** Uses the bytes without canonicalising them. */
  set(bytes: Uint8Array, start: number, end: number): void {
    this.bytes = bytes
    this.start = start
    this.end = end
  }

  get isString(): boolean {
    return this.bytes[this.start] === QUOTE
  }

  get isEmptyString(): boolean {
    return this.end - this.start === 2 && this.isString
  }

  /** Whether it is a string such as `"7"` or `"-0.5"`. `"007"`, `"7.0"` and `"1e3"` are only text. */
  get spellsNumber(): boolean {
    return this.isString && isShortestDecimal(this.bytes, this.start + 1, this.end - 1)
  }

  /** Replaces a string that {@link spellsNumber} by that number. */
  unquoteNumber(): void {
    if (this.spellsNumber) this.read(this.bytes, this.start + 1, this.end - 1)
  }
}

/** Each number has exactly one such spelling, so two different strings never become the same number. */
function isShortestDecimal(source: Uint8Array, start: number, end: number): boolean {
  const first = source[start] === MINUS ? start + 1 : start
  const point = skipDigits(source, first, end)
  if (point === first || (source[first] === DIGIT_0 && point > first + 1)) return false
  if (point === end) return first === start || source[first] !== DIGIT_0
  if (source[point] !== POINT || point + 1 === end) return false
  return skipDigits(source, point + 1, end) === end && source[end - 1] !== DIGIT_0
}

function skipDigits(source: Uint8Array, start: number, end: number): number {
  let at = start
  while (at < end && source[at]! >= DIGIT_0 && source[at]! <= DIGIT_9) at++
  return at
}

function hasEscape(source: Uint8Array, start: number, end: number): boolean {
  for (let at = start; at < end; at++) if (source[at] === BACKSLASH) return true
  return false
}

function isPlainInteger(source: Uint8Array, start: number, end: number): boolean {
  if (source[start] === MINUS && source[start + 1] === DIGIT_0) return false
  for (let at = start + 1; at < end; at++) {
    if (source[at]! < DIGIT_0 || source[at]! > DIGIT_9) return false
  }
  return true
}

/** `1.0`, `10e-1` and `1` all give `1`; `0.250` gives `25e-2`. */
function canonicalNumber(text: string): string {
  const [mantissa = '', power = '0'] = text.toLowerCase().split('e')
  const [whole = '', fraction = ''] = mantissa.split('.')
  const digits = (whole + fraction).replace(/^-?0*/, '')
  if (digits === '') return '0'
  if (Math.abs(Number(power)) > 2 ** 32) return text
  let length = digits.length
  while (digits[length - 1] === '0') length -= 1
  const exponent = Number(power) - fraction.length + digits.length - length
  const scale = exponent >= 0 && exponent <= MAX_ZEROS ? '0'.repeat(exponent) : `e${exponent}`
  return (text.startsWith('-') ? '-' : '') + digits.slice(0, length) + scale
}

/** Returns the length written. Unlike `JSON.parse` it keeps invalid UTF-8, so distinct ids never become equal. */
function unescapeInto(target: Uint8Array, source: Uint8Array, start: number, end: number): number {
  let length = 0
  for (let at = start; at < end;) {
    if (source[at] !== BACKSLASH) {
      target[length++] = source[at++]!
    } else if (source[at + 1] === SMALL_U) {
      let code = codeUnitAt(source, at)
      at += 6
      const low = (code & 0xfc00) === 0xd800 ? codeUnitAt(source, at) : 0
      if ((low & 0xfc00) === 0xdc00) {
        code = 0x10000 + ((code & 0x3ff) << 10) + (low & 0x3ff)
        at += 6
      }
      length = writeUtf8(target, length, code)
    } else {
      target[length++] = UNESCAPED[source[at + 1]!]!
      at += 2
    }
  }
  return length
}

/** The value of the `\uXXXX` at `at`; 0 if there is none. */
function codeUnitAt(source: Uint8Array, at: number): number {
  if (source[at] !== BACKSLASH || source[at + 1] !== SMALL_U) return 0
  let unit = 0
  for (let i = at + 2; i < at + 6; i++) {
    const digit = source[i]!
    unit = unit * 16 + (digit & 0x0f) + (digit > DIGIT_9 ? 9 : 0)
  }
  return unit
}

/** Encodes lone surrogates too. Returns the offset after the character. */
function writeUtf8(target: Uint8Array, offset: number, code: number): number {
  const more = Number(code >= 0x80) + Number(code >= 0x800) + Number(code >= 0x10000)
  target[offset] = more === 0 ? code : (0xff80 >> more) | (code >> (6 * more))
  for (let i = 1; i <= more; i++) target[offset + i] = 0x80 | ((code >> (6 * (more - i))) & 0x3f)
  return offset + more + 1
}
