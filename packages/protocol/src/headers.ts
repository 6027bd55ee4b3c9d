// Hot: runs for every message with headers.
//
// A client that requests headers in IDENTIFY receives messages in the format of youzan's NSQ extension. The headers
// follow the message id, and the log stores them in the same format:
//
// extended => 0(uint8) body
//           | 4(uint8) length(uint16) JSON body
//
// The JSON is an object. It is scanned in place, without allocating one.

import { ByteSearch } from './byte-search.ts'
import { MESSAGE_BODY_OFFSET } from './constants.ts'

/** What follows the id of an extended message: no headers, or JSON. */
export const NO_HEADERS = 0
export const JSON_HEADERS = 4
export const HEADERS_KIND_BYTES = 1
export const HEADERS_LENGTH_BYTES = 2
/** Offset of the JSON from the kind byte. */
export const HEADERS_AT = HEADERS_KIND_BYTES + HEADERS_LENGTH_BYTES

export const MAX_HEADERS_BYTES = 32 * 1024
export const MAX_HEADERS = 64
/** `##priority` is an integer from minus this to this. */
export const MAX_PRIORITY = 2 ** 21
/** The limit of `##key` and `##id`, as they are written in the JSON. */
export const MAX_KEY_BYTES = 256
const MIN_TTL_MS = 10
const MAX_TTL_MS = 3_650 * 24 * 3_600_000
const MAX_DIGITS = 15
const MAX_UINT64 = 2n ** 64n - 1n

const TAB = 0x09
const LF = 0x0a
const CR = 0x0d
const SP = 0x20
const QUOTE = 0x22
const COMMA = 0x2c
const DIGIT_0 = 0x30
const COLON = 0x3a
const BACKSLASH = 0x5c
const HASH = 0x23
const OPENING_BRACKET = 0x5b
const CLOSING_BRACKET = 0x5d
const OPENING_BRACE = 0x7b
const CLOSING_BRACE = 0x7d

/** The bytes allowed in a header name. */
const NAME_BYTES = new Uint8Array(256)
for (const character of '0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_#-') {
  NAME_BYTES[character.charCodeAt(0)] = 1
}

/** Invalid message headers. The error message is worded to follow a command name. */
export class HeaderError extends Error {
  override readonly name = 'HeaderError'
  readonly code = 'E_BAD_HEADERS'
}

function malformed(): never {
  throw new HeaderError('headers are not a JSON object')
}

/** Iterates over the members of a JSON object. */
class HeaderScanner {
  nameStart = 0
  nameEnd = 0
  /** A string's quotes are included. */
  valueStart = 0
  valueEnd = 0
  /** Whether the value is a string that needs no unescaping. */
  isPlain = false
  /** The deepest nesting of arrays and objects in the values so far. */
  levels = 0
  #source: Uint8Array = Buffer.alloc(0)
  #at = 0
  #end = 0

  /** @param source borrowed until the last member. */
  begin(source: Uint8Array, start: number, end: number): void {
    this.#source = source
    this.#end = end
    this.#at = start
    this.levels = 0
    this.#skipSpace()
    if (this.#next() !== OPENING_BRACE) malformed()
    this.#skipSpace()
    if (this.#at === end) malformed()
    if (source[this.#at] === CLOSING_BRACE) this.#finish()
  }

  /** Moves to the next member. Returns false after the last. */
  next(): boolean {
    if (this.#at === this.#end) return false
    this.#readName()
    this.#skipSpace()
    if (this.#next() !== COLON) malformed()
    this.#skipSpace()
    this.valueStart = this.#at
    this.isPlain = false
    if (this.#at < this.#end && this.#source[this.#at] === QUOTE) this.isPlain = this.#skipString()
    else this.#skipValue()
    this.valueEnd = this.#at
    this.#skipSpace()
    if (this.#at === this.#end) malformed()
    if (this.#source[this.#at] === CLOSING_BRACE) {
      this.#finish()
      return true
    }
    if (this.#next() !== COMMA) malformed()
    this.#skipSpace()
    if (this.#at === this.#end) malformed()
    return true
  }

  /** Whether the current member has this name. */
  isNamed(name: Uint8Array): boolean {
    const source = this.#source
    const from = this.nameStart
    if (this.nameEnd - from !== name.length) return false
    for (let i = 0; i < name.length; i++) if (source[from + i] !== name[i]) return false
    return true
  }

  #next(): number {
    return this.#at < this.#end ? this.#source[this.#at++]! : malformed()
  }

  /** Nothing may follow the closing brace. */
  #finish(): void {
    this.#at += 1
    this.#skipSpace()
    if (this.#at !== this.#end) malformed()
  }

  #skipSpace(): void {
    const source = this.#source
    let at = this.#at
    while (at < this.#end) {
      const byte = source[at]!
      if (byte !== SP && byte !== LF && byte !== CR && byte !== TAB) break
      at += 1
    }
    this.#at = at
  }

  #readName(): void {
    const source = this.#source
    if (this.#next() !== QUOTE) malformed()
    let at = this.#at
    this.nameStart = at
    while (at < this.#end && NAME_BYTES[source[at]!] === 1) at += 1
    if (at === this.#end) malformed()
    if (source[at] !== QUOTE || at === this.nameStart) {
      throw new HeaderError('header names may only have letters, digits, "_", "-" and "#"')
    }
    this.nameEnd = at
    this.#at = at + 1
  }

  /** Returns whether the string has neither escapes nor bytes that need one. */
  #skipString(): boolean {
    const source = this.#source
    const end = this.#end
    let at = this.#at + 1
    let isPlain = true
    while (at < end) {
      const byte = source[at]!
      if (byte === QUOTE) {
        this.#at = at + 1
        return isPlain
      }
      if (byte === BACKSLASH) at += 1
      if (byte === BACKSLASH || byte < SP) isPlain = false
      at += 1
    }
    return malformed()
  }

  /** Skips a non-string value, assuming that it is valid JSON. */
  #skipValue(): void {
    const source = this.#source
    let depth = 0
    while (this.#at < this.#end) {
      const byte = source[this.#at]!
      if (byte === QUOTE) {
        this.#skipString()
        continue
      }
      if (depth === 0 && (byte === COMMA || byte === CLOSING_BRACE || byte <= SP)) return
      this.#at += 1
      if (byte === OPENING_BRACKET || byte === OPENING_BRACE) depth += 1
      if (depth > this.levels) this.levels = depth
      if (byte !== CLOSING_BRACKET && byte !== CLOSING_BRACE) continue
      depth -= 1
      if (depth <= 0) return
    }
    malformed()
  }
}

/** A consumer's JSON parser may recurse, and could never read a much deeper value. */
const MAX_LEVELS = 512

const scanner = new HeaderScanner()
/** The value of `##defer` in the headers that were checked last; 0 if they have none. */
let checkedDelayMs = 0

/**
 * Validates a publisher's headers: a JSON object of up to 64 members in 32 KiB, each at most 512 levels deep.
 * Returns the number of headers.
 *
 * @param source borrowed for the call.
 * @throws {HeaderError}
 */
export function checkHeaders(source: Buffer, start: number, end: number): number {
  const count = checkStoredHeaders(source, start, end)
  if (scanner.levels > MAX_LEVELS) throw new HeaderError('headers nested too deeply')
  return count
}

/** Like {@link checkHeaders}, but for a message in a log, where releases up to 0.8.0 stored any depth. */
export function checkStoredHeaders(source: Buffer, start: number, end: number): number {
  if (end - start > MAX_HEADERS_BYTES) {
    throw new HeaderError(`headers too big ${end - start} > ${MAX_HEADERS_BYTES}`)
  }
  let count = 0
  let seen = 0
  checkedDelayMs = 0
  scanner.begin(source, start, end)
  while (scanner.next()) {
    count += 1
    if (!scanner.isPlain) checkValue(source)
    if (source[scanner.nameStart] === HASH && source[scanner.nameStart + 1] === HASH) {
      seen = checkKnown(source, seen)
    }
  }
  if (count > MAX_HEADERS) throw new HeaderError(`headers too many ${count} > ${MAX_HEADERS}`)
  return count
}

/** Like {@link checkHeaders}, but returns the delay that `##defer` asks for, or 0. */
export function checkHeadersForDelay(source: Buffer, start: number, end: number): number {
  checkHeaders(source, start, end)
  return checkedDelayMs
}

function checkValue(source: Buffer): void {
  try {
    JSON.parse(source.toString('utf8', scanner.valueStart, scanner.valueEnd))
  } catch {
    malformed()
  }
}

interface KnownHeader {
  readonly name: Buffer
  readonly rule: string
  /** Gets the raw bytes of the string value. Without it, the value is a key of any bytes. */
  readonly isValid: ((source: Buffer, start: number, end: number) => boolean) | undefined
}

function known(name: string, rule: string, isValid?: KnownHeader['isValid']): KnownHeader {
  return { name: Buffer.from(name), rule, isValid }
}

const DEFER = known('##defer', 'a string of milliseconds', isDelay)
/** The headers that nsqd interprets. */
const KNOWN = [
  known('##key', `a string of 1 to ${MAX_KEY_BYTES} bytes`),
  known('##id', `a string of 1 to ${MAX_KEY_BYTES} bytes`),
  known('##ttl', `a string of ${MIN_TTL_MS} to ${MAX_TTL_MS} ms`, isTtl),
  DEFER,
  known('##trace_id', 'a 64-bit decimal string', isUint64),
]

/** @param seen bit set of the known names so far. Duplicates are rejected, because JSON parsers disagree on which wins. */
function checkKnown(source: Buffer, seen: number): number {
  let i = 0
  while (i < KNOWN.length && !scanner.isNamed(KNOWN[i]!.name)) i += 1
  if (i === KNOWN.length) return seen
  const { name, rule, isValid } = KNOWN[i]!
  const start = scanner.valueStart + 1
  const end = scanner.valueEnd - 1
  const isAllowed = isValid?.(source, start, end) ?? (end > start && end - start <= MAX_KEY_BYTES)
  if (source[start - 1] !== QUOTE || !isAllowed) {
    throw new HeaderError(`header ${name.toString()} must be ${rule}`)
  }
  if ((seen & (1 << i)) !== 0) throw new HeaderError(`header ${name.toString()} appears twice`)
  if (KNOWN[i] === DEFER) checkedDelayMs = readDigits(source, start, end)
  return seen | (1 << i)
}

function isDigits(text: string): boolean {
  return /^\d{1,15}$/.test(text)
}

/** The number that 1 to 15 decimal digits spell; NaN for any other bytes. */
export function readDigits(source: Uint8Array, start: number, end: number): number {
  if (end <= start || end - start > MAX_DIGITS) return NaN
  let number = 0
  for (let at = start; at < end; at++) {
    const digit = source[at]! - DIGIT_0
    if (digit < 0 || digit > 9) return NaN
    number = 10 * number + digit
  }
  return number
}

function isDelay(source: Buffer, start: number, end: number): boolean {
  return readDigits(source, start, end) >= 0
}

function isTtl(source: Buffer, start: number, end: number): boolean {
  const ttlMs = readDigits(source, start, end)
  return ttlMs >= MIN_TTL_MS && ttlMs <= MAX_TTL_MS
}

function isUint64(source: Buffer, start: number, end: number): boolean {
  const text = source.toString('latin1', start, end)
  return /^\d{1,20}$/.test(text) && BigInt(text) <= MAX_UINT64
}

/**
 * Finds the value of one header in validated headers. Create one per name and reuse it: a search does not allocate.
 */
export class HeaderFinder {
  /** Range of the last value found. A string's quotes are excluded; its escapes are not decoded. */
  start = 0
  end = 0
  readonly #name: Buffer
  readonly #search: ByteSearch | undefined

  /** @param options `isRare` makes {@link find} faster if the header is absent, and slower if it is present. */
  constructor(name: string, options?: { readonly isRare: boolean }) {
    this.#name = Buffer.from(name, 'latin1')
    this.#search = options?.isRare === true ? new ByteSearch(this.#name) : undefined
  }

  /** Searches the JSON from `start` to `end`. Returns whether the header is present. */
  find(source: Uint8Array, start: number, end: number): boolean {
    // Names have no escapes, so a header whose name occurs nowhere is absent.
    if (this.#search?.occursIn(source, start, end) === false) return false
    scanner.begin(source, start, end)
    while (scanner.next()) {
      if (!scanner.isNamed(this.#name)) continue
      this.#takeValue(source)
      return true
    }
    return false
  }

  /** The first of `finders` for which {@link find} would succeed. It reads the JSON only once. */
  static firstOf(
    finders: readonly HeaderFinder[],
    source: Uint8Array,
    start: number,
    end: number,
  ): HeaderFinder | undefined {
    let best = finders.length
    scanner.begin(source, start, end)
    while (best > 0 && scanner.next()) {
      for (let i = 0; i < best; i++) {
        if (!scanner.isNamed(finders[i]!.#name)) continue
        finders[i]!.#takeValue(source)
        best = i
      }
    }
    return best < finders.length ? finders[best] : undefined
  }

  /** Searches the extended message whose frame begins at `frameOffset`. */
  findInFrame(frames: Uint8Array, frameOffset: number): boolean {
    const at = frameOffset + MESSAGE_BODY_OFFSET
    if (frames[at] !== JSON_HEADERS) return false
    return this.find(frames, at + HEADERS_AT, at + extensionBytesAt(frames, at))
  }

  #takeValue(source: Uint8Array): void {
    const quote = source[scanner.valueStart] === QUOTE ? 1 : 0
    this.start = scanner.valueStart + quote
    this.end = scanner.valueEnd - quote
  }
}

/** The entries of validated headers: each name with its value as JSON text. */
export function headerEntries(source: Buffer, start: number, end: number): [string, string][] {
  const entries: [string, string][] = []
  scanner.begin(source, start, end)
  while (scanner.next()) {
    const name = source.toString('latin1', scanner.nameStart, scanner.nameEnd)
    entries.push([name, source.toString('utf8', scanner.valueStart, scanner.valueEnd)])
  }
  return entries
}

/** How many bytes an extended message has between its id, which ends at `offset`, and its body. */
export function extensionBytesAt(source: Uint8Array, offset: number): number {
  if (source[offset] !== JSON_HEADERS) return HEADERS_KIND_BYTES
  return HEADERS_AT + ((source[offset + 1]! << 8) | source[offset + 2]!)
}

/** Encodes one message of a PUB_EXT or MPUB_EXT: length(uint16) JSON body. */
export function withHeaders(headers: Uint8Array, body: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(HEADERS_LENGTH_BYTES + headers.length + body.length)
  bytes.writeUInt16BE(headers.length, 0)
  bytes.set(headers, HEADERS_LENGTH_BYTES)
  bytes.set(body, HEADERS_LENGTH_BYTES + headers.length)
  return bytes
}

/**
 * When a job was added, in Unix ms. That is before its publish if it has waited in an outbox.
 *
 * @param header the value of `##added`, which comes from another clock and may be anything.
 */
export function addedMsOf<T extends number | undefined>(
  header: unknown,
  publishedMs: T,
): T | number {
  if (typeof header !== 'string' || !isDigits(header) || publishedMs === undefined)
    return publishedMs
  return Math.min(Number(header), publishedMs)
}
