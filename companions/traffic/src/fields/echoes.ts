// Masks the values of masked fields where a message repeats them, as a validation error does with a password.

import { decodedBody, textOf } from '../http/content.ts'
import { type Header, type HttpMessage, MASKED_BODY, MASKED_QUERY } from '../http/exchange.ts'
import { FieldEditor, withBody } from './editor.ts'
import { type Field, percentEncoded } from './field.ts'
import { isUrl } from './names.ts'
import { RecentMap } from './recent-map.ts'
import { MASK } from './redaction.ts'

const REMEMBERED_BYTES = 4 << 20
const PREFIX_CHARS = 8
const MAX_VALUE_CHARS = 8_192
/** The maximum number of values kept per exchange that could be ordinary words or numbers. */
const MAX_COMMON = 100
const MIN_WORD_CHARS = 4
const HASH_SLOTS = 1 << 18
const JSON_STRING = /"(?:[^"\\]+|\\.){0,99999}"?(\s*:)?/g
const COMMON = /^(?:.{0,7}|\p{L}{1,15}|\d{1,11}|\d{4}-\d\d-\d\d)$/su
/** A message cannot be read or sent without these. */
const STRUCTURAL_HEADER =
  /^(?:content-(?:type|length|encoding)|transfer-encoding|connection|host)$/i

export class Echoes {
  /** Each spelling of the values that are unlikely to occur by chance, and their lengths by prefix. */
  readonly #spellings = new RecentMap<true>(REMEMBERED_BYTES)
  readonly #lengths = new RecentMap<number[]>(REMEMBERED_BYTES)
  /** Marks the hashes of those prefixes, so that most positions of a text need no lookup. */
  readonly #hashes = new Uint8Array(HASH_SLOTS)
  /** Values such as `admin`, which are masked only in the response of their own exchange. */
  readonly #common = new Set<string>()
  /** Whether this exchange has a value that may be escaped in a way that only decoding shows. */
  #needsDecoding = false
  #isEmpty = true

  /** @param isCertain whether it is a secret even if it looks like a word */
  add(value: string, isCertain: boolean): void {
    if (/^[\s*]*$/.test(value) || value.length > MAX_VALUE_CHARS) return
    this.#needsDecoding ||= isCertain
    if (COMMON.test(value)) {
      if (isCertain && this.#common.size < MAX_COMMON) this.#common.add(value)
      return
    }
    this.#isEmpty = false
    for (const spelling of spellingsOf(value)) {
      const prefix = spelling.slice(0, PREFIX_CHARS)
      const lengths = this.#lengths.get(prefix) ?? []
      if (!lengths.includes(spelling.length))
        this.#lengths.set(
          prefix,
          [...lengths, spelling.length].toSorted((one, other) => other - one),
        )
      this.#spellings.set(spelling, true)
      this.#hashes[hashAt(spelling, 0)] = 1
    }
  }

  /** Whether a field with this value will be masked. */
  has(value: string): boolean {
    return this.#spellings.get(value) === true
  }

  beginExchange(): void {
    this.#common.clear()
    this.#needsDecoding = false
  }

  /** @param fingerprintOf returns that of a masked value, if it may have one */
  mask<M extends HttpMessage & { readonly target?: string }>(
    message: M,
    fingerprintOf: (value: string) => string | undefined,
  ): M {
    if (this.#isEmpty && !this.#needsDecoding) return message
    const isResponse = message.target === undefined
    const masked = new Set<string>()
    const fingerprints = new Map(message.fingerprints)
    const editor = new FieldEditor((field) => {
      const value = this.#inField(field, isResponse)
      if (value === field.value) return undefined
      if (value !== MASK) return value
      const fingerprint = fingerprintOf(field.value)
      if (fingerprint === undefined) fingerprints.delete(field.place)
      else fingerprints.set(field.place, fingerprint)
      return value
    })
    const inHeader = (header: Header): Header => {
      const [name, given] = header
      // Cookies and Authorization are masked whole already, or kept on purpose.
      if (STRUCTURAL_HEADER.test(name) || /cookie$|authorization$/i.test(name)) return header
      const value = this.#mayHave(given) ? this.#inText(editor.header(header)[1]) : given
      if (value !== given) masked.add(name.toLowerCase())
      return [name, value]
    }
    const [headers, trailers] = [message.headers.map(inHeader), message.trailers.map(inHeader)]
    let { target } = message
    if (target !== undefined && this.#mayHave(target)) target = editor.url(target, 'target')
    if (target !== message.target) masked.add(MASKED_QUERY)
    const body = this.#inBody(message, editor, isResponse)
    if (body !== undefined) masked.add(MASKED_BODY)
    if (masked.size === 0) return message
    // The place of a link has the link's text.
    const places = [...fingerprints].map(([place, hash]) => [this.#inText(place), hash] as const)
    return {
      ...withBody({ ...message, headers, trailers }, body),
      ...(target !== undefined && { target }),
      ...(body !== undefined && message.flaw === undefined && { bodyBytes: body.length }),
      masked: [...new Set([...message.masked, ...masked])],
      fingerprints: places.length === 0 ? undefined : places,
    }
  }

  #inBody(message: HttpMessage, editor: FieldEditor, isResponse: boolean): Buffer | undefined {
    const plain = decodedBody(message)
    if (plain === undefined || plain.length === 0) return undefined
    const encoding = textOf(plain) === undefined ? 'latin1' : 'utf8'
    if (!this.#mayHave(plain.toString(encoding))) return undefined
    const { format, body } = editor.body(withBody(message, plain))
    const text = (body ?? plain).toString(encoding)
    // In JSON, only string values: a replacement inside a number would make it invalid.
    let rest =
      format === 'fields'
        ? text.replace(JSON_STRING, (one, colon) => (colon ? one : this.#inText(one)))
        : this.#inText(text)
    if (format === 'html' && isResponse)
      rest = rest.replace(/>[^<>]+/g, (one) => this.#inWords(one))
    return rest === text ? body : Buffer.from(rest, encoding)
  }

  #inField({ kind, type, value }: Field, isResponse: boolean): string {
    if (this.has(value)) return MASK
    const takesCommon = isResponse && kind !== 'segment'
    if (
      takesCommon &&
      this.#common.has(value) &&
      (type !== 'number' || value.length >= MIN_WORD_CHARS)
    )
      return MASK
    // The parts of a URL are visited next.
    if (type === 'number' || isUrl(value)) return value
    return takesCommon ? this.#inWords(this.#inText(value)) : this.#inText(value)
  }

  #mayHave(text: string): boolean {
    return this.#needsDecoding || this.#inText(text) !== text
  }

  #inText(text: string): string {
    let [result, copied] = ['', 0]
    for (let at = 0; at + PREFIX_CHARS <= text.length; at++) {
      if (this.#hashes[hashAt(text, at)] === 0) continue
      for (const length of this.#lengths.get(text.slice(at, at + PREFIX_CHARS)) ?? []) {
        if (!this.has(text.slice(at, at + length))) continue
        result += text.slice(copied, at) + MASK
        copied = at + length
        at = copied - 1
        break
      }
    }
    return result + text.slice(copied)
  }

  #inWords(given: string): string {
    let text = given
    for (const value of this.#common) {
      if (value.length < MIN_WORD_CHARS) continue
      for (const word of spellingsOf(value))
        text = text.replaceAll(word, (_, at: number, all: string) =>
          /[\p{L}\p{N}_-]/u.test(all.charAt(at - 1) + all.charAt(at + word.length)) ? word : MASK,
        )
    }
    return text
  }
}

function hashAt(text: string, at: number): number {
  const head = text.charCodeAt(at) * 29_791 + text.charCodeAt(at + 2) * 961
  return (head + text.charCodeAt(at + 5) * 31 + text.charCodeAt(at + 7)) % HASH_SLOTS
}

/** As common encoders write it in JSON, URLs, headers and HTML. */
function spellingsOf(value: string): Iterable<string> {
  if (/^[\w.-]*$/.test(value)) return [value]
  const json = JSON.stringify(value).slice(1, -1)
  const ascii = json.replace(/[^ -~]/g, unicodeEscape)
  const html = value.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;')
  return new Set([
    value,
    Buffer.from(value).toString('latin1'),
    json,
    json.replace(/[<>&]/g, unicodeEscape),
    ascii,
    ascii.replaceAll('/', '\\/'),
    percentEncoded(value),
    String(new URLSearchParams({ '': value })).slice(1),
    ...['"', '&quot;', '&#34;'].flatMap((double) =>
      ["'", '&#39;', '&#039;', '&#x27;', '&apos;'].map((single) =>
        html.replaceAll('"', double).replaceAll("'", single),
      ),
    ),
  ])
}

function unicodeEscape(char: string): string {
  return `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`
}
