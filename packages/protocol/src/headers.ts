// Hot: runs for every message with headers.
//
// Who asks for it in IDENTIFY gets messages with their headers, in the format of youzan's extension of NSQ. It follows the
// message's id, and stands in the log like that:
//
// extended => 0(uint8) body
//           | 4(uint8) length(uint16) JSON body
//
// The JSON is an object. It is read in place, without making one.

import { MESSAGE_BODY_OFFSET } from './constants.ts'

/** What follows the id of an extended message: no headers, or JSON. */
export const NO_HEADERS = 0
export const JSON_HEADERS = 4
export const HEADERS_KIND_BYTES = 1
export const HEADERS_LENGTH_BYTES = 2
/** Where the JSON begins, counted from the kind. */
export const HEADERS_AT = HEADERS_KIND_BYTES + HEADERS_LENGTH_BYTES

export const MAX_HEADERS_BYTES = 32 * 1024
export const MAX_HEADERS = 64
const MAX_KEY_BYTES = 256
const MIN_TTL_MS = 10
const MAX_TTL_MS = 3_650 * 24 * 3_600_000
const MAX_UINT64 = 2n ** 64n - 1n

const TAB = 0x09
const LF = 0x0a
const CR = 0x0d
const SP = 0x20
const QUOTE = 0x22
const COMMA = 0x2c
const COLON = 0x3a
const BACKSLASH = 0x5c
const HASH = 0x23
const OPENING_BRACKET = 0x5b
const CLOSING_BRACKET = 0x5d
const OPENING_BRACE = 0x7b
const CLOSING_BRACE = 0x7d

/** The bytes that a header's name may have. */
const NAME_BYTES = new Uint8Array(256)
for (const letter of '0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_#-') {
  NAME_BYTES[letter.charCodeAt(0)] = 1
}

/** Headers that a message can't have. The text says why, and fits behind the name of a command. */
export class HeaderError extends Error {
  override readonly name = 'HeaderError'
  readonly code = 'E_BAD_HEADERS'
}

function malformed(): never {
  throw new HeaderError('headers are not a JSON object')
}

/** Goes through the members of a JSON object. */
class HeaderWalk {
  nameStart = 0
  nameEnd = 0
  /** A string's quotes are included. */
  valueStart = 0
  valueEnd = 0
  /** Whether the value is a string whose bytes stand for themselves. */
  isPlain = false
  #source: Uint8Array = new Uint8Array(0)
  #at = 0
  #end = 0

  /** @param source borrowed until the last member. */
  begin(source: Uint8Array, start: number, end: number): void {
    this.#source = source
    this.#end = end
    this.#at = start
    this.#skipSpace()
    if (this.#next() !== OPENING_BRACE) malformed()
    this.#skipSpace()
    if (this.#at === end) malformed()
    if (source[this.#at] === CLOSING_BRACE) this.#finish()
  }

  /** Moves to the next member. Returns false behind the last. */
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

  /** Skips what is no string, up to where it ends if it is right. */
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
      if (byte !== CLOSING_BRACKET && byte !== CLOSING_BRACE) continue
      depth -= 1
      if (depth <= 0) return
    }
    malformed()
  }
}

const walk = new HeaderWalk()

/**
 * Checks headers that a publisher sent: a JSON object of up to 64 names in 32 KiB. Returns how many there are.
 *
 * @param source borrowed for the call.
 * @throws {HeaderError}
 */
export function checkHeaders(source: Buffer, start: number, end: number): number {
  if (end - start > MAX_HEADERS_BYTES) {
    throw new HeaderError(`headers too big ${end - start} > ${MAX_HEADERS_BYTES}`)
  }
  let count = 0
  let seen = 0
  walk.begin(source, start, end)
  while (walk.next()) {
    count += 1
    if (!walk.isPlain) checkValue(source)
    if (source[walk.nameStart] === HASH && source[walk.nameStart + 1] === HASH) {
      seen = checkKnown(source, seen)
    }
  }
  if (count > MAX_HEADERS) throw new HeaderError(`headers too many ${count} > ${MAX_HEADERS}`)
  return count
}

function checkValue(source: Buffer): void {
  try {
    JSON.parse(source.toString('utf8', walk.valueStart, walk.valueEnd))
  } catch {
    malformed()
  }
}

/** What nsqd itself reads: the check of each, as a string's bytes. */
const KNOWN: readonly (readonly [
  name: string,
  isRight: (text: string) => boolean,
  rule: string,
])[] = [
  ['##key', isKey, `a string of 1 to ${MAX_KEY_BYTES} bytes`],
  ['##id', isKey, `a string of 1 to ${MAX_KEY_BYTES} bytes`],
  ['##ttl', isTtl, `a string of ${MIN_TTL_MS} to ${MAX_TTL_MS} ms`],
  ['##defer', isDigits, 'a string of milliseconds'],
  ['##trace_id', isUint64, 'a 64-bit decimal string'],
]

/** @param seen the known names so far, as bits. Which of two would count is not the same for every reader. */
function checkKnown(source: Buffer, seen: number): number {
  const name = source.toString('latin1', walk.nameStart, walk.nameEnd)
  const i = KNOWN.findIndex(([known]) => known === name)
  if (i === -1) return seen
  const [, isRight, rule] = KNOWN[i]!
  const isString = source[walk.valueStart] === QUOTE
  const text = source.toString('latin1', walk.valueStart + 1, walk.valueEnd - 1)
  if (!isString || !isRight(text)) throw new HeaderError(`header ${name} must be ${rule}`)
  if ((seen & (1 << i)) !== 0) throw new HeaderError(`header ${name} appears twice`)
  return seen | (1 << i)
}

function isKey(text: string): boolean {
  return text.length >= 1 && text.length <= MAX_KEY_BYTES
}

function isDigits(text: string): boolean {
  return /^\d{1,15}$/.test(text)
}

function isTtl(text: string): boolean {
  return isDigits(text) && Number(text) >= MIN_TTL_MS && Number(text) <= MAX_TTL_MS
}

function isUint64(text: string): boolean {
  return /^\d{1,20}$/.test(text) && BigInt(text) <= MAX_UINT64
}

/**
 * Finds the value of one header, in headers that have been checked. Make one for each name and keep it: looking costs
 * neither an object nor a string.
 */
export class HeaderFinder {
  /** Where the value is that was found last. A string's quotes are left out; its escapes stand as they came. */
  start = 0
  end = 0
  readonly #name: Buffer

  constructor(name: string) {
    this.#name = Buffer.from(name, 'latin1')
  }

  /** Looks at the JSON from `start` to `end`. Returns whether the header is there. */
  find(source: Uint8Array, start: number, end: number): boolean {
    walk.begin(source, start, end)
    while (walk.next()) {
      if (!this.#isNamed(source)) continue
      const quote = source[walk.valueStart] === QUOTE ? 1 : 0
      this.start = walk.valueStart + quote
      this.end = walk.valueEnd - quote
      return true
    }
    return false
  }

  /** Looks at the extended message whose frame begins at `frameOffset`. */
  findInFrame(frames: Uint8Array, frameOffset: number): boolean {
    const at = frameOffset + MESSAGE_BODY_OFFSET
    if (frames[at] !== JSON_HEADERS) return false
    return this.find(frames, at + HEADERS_AT, at + extensionBytesAt(frames, at))
  }

  #isNamed(source: Uint8Array): boolean {
    const name = this.#name
    const from = walk.nameStart
    if (walk.nameEnd - from !== name.length) return false
    for (let i = 0; i < name.length; i++) if (source[from + i] !== name[i]) return false
    return true
  }
}

/** The headers of a JSON object that has been checked: the name of each, and its value as JSON. */
export function headerEntries(source: Buffer, start: number, end: number): [string, string][] {
  const entries: [string, string][] = []
  walk.begin(source, start, end)
  while (walk.next()) {
    const name = source.toString('latin1', walk.nameStart, walk.nameEnd)
    entries.push([name, source.toString('utf8', walk.valueStart, walk.valueEnd)])
  }
  return entries
}

/** How many bytes an extended message has between its id, which ends at `offset`, and its body. */
export function extensionBytesAt(source: Uint8Array, offset: number): number {
  if (source[offset] !== JSON_HEADERS) return HEADERS_KIND_BYTES
  return HEADERS_AT + ((source[offset + 1]! << 8) | source[offset + 2]!)
}

/** What PUB_EXT sends, and MPUB_EXT for each message: length(uint16) JSON body. */
export function withHeaders(headers: Uint8Array, body: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(HEADERS_LENGTH_BYTES + headers.length + body.length)
  bytes.writeUInt16BE(headers.length, 0)
  bytes.set(headers, HEADERS_LENGTH_BYTES)
  bytes.set(body, HEADERS_LENGTH_BYTES + headers.length)
  return bytes
}
