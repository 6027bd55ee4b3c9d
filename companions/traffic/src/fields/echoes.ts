// Masks the values of masked fields where a message repeats them, as a validation error does with a password.
//
// A value that could be an ordinary word or number also occurs by chance, as a user's name, a path or an id. A request that
// had those masked could not be replayed, so there such a value is only found, for the report.

import { decodedBody, textOf } from '../http/content.ts'
import { type Header, type HttpMessage, MASKED_BODY, MASKED_QUERY } from '../http/exchange.ts'
import { FieldEditor, fieldsOf, withBody } from './editor.ts'
import type { Field } from './field.ts'
import { isUrl } from './names.ts'
import { MASK } from './redaction.ts'
import { mayBeEscaped, spellingsOf, ValueIndex } from './value-index.ts'

const MIN_DISTINCT_CHARS = 8
const MAX_VALUE_CHARS = 8_192
/** The maximum number of values kept per exchange that could be ordinary words or numbers. */
const MAX_COMMON = 100
const MIN_WORD_CHARS = 4
const JSON_STRING = /"(?:[^"\\]+|\\.){0,99999}"?(\s*:)?/g
/** Text, an attribute's value, a comment or CDATA. */
const XML_VALUE = />[^<]+|"[^"<]*"|'[^'<]*'|<![^<>]+/g
const COMMON = /^(?:.{0,7}|\p{L}{1,15}|\d{1,11}|\d{4}-\d\d-\d\d)$/su
const NUMBER_OR_DATE = /^[\d.-]+$/
const ESCAPE_AT_END = /(?:\\[nrt]|\\u[\da-f]{4}|%[\da-f]{2})$/i
const MAX_ESCAPE_CHARS = 6
/** The start of a link's place, which has the link's text. */
const LINK_TEXT = /(?<=^link ).*?(?= [/?;]|$)/s
/** These are masked whole already, or kept on purpose. */
const CREDENTIAL_HEADER = /^(?:(?:set-)?cookie|(?:proxy-)?authorization)\s*$/i
/** A message cannot be read or sent without these. */
const STRUCTURAL_HEADER =
  /^(?:content-(?:type|length|encoding)|transfer-encoding|connection|host)$/i

type Message = HttpMessage & { readonly target?: string }

export class Echoes {
  /** The values that are unlikely to occur by chance, which are masked everywhere. */
  readonly #distinct = new ValueIndex(MIN_DISTINCT_CHARS)
  /** All other values, such as `sunshine` or `4711`. */
  readonly #ordinary = new ValueIndex(MIN_WORD_CHARS)
  /** The ordinary values that are masked in every response. A number is not, since a replay may need an id that equals it. */
  readonly #words = new ValueIndex(MIN_WORD_CHARS)
  /** The ordinary values of this exchange, however short, which are masked in its response. */
  readonly #common = new Set<string>()
  /** Whether this exchange is searched for values that are escaped in a way that only decoding shows. */
  #needsDecoding = false
  #hasEscapableValue = false

  get hasForgotten(): boolean {
    return [this.#distinct, this.#ordinary, this.#words].some((index) => index.hasForgotten)
  }

  /**
   * @param isCertain whether it is a secret even if it looks like a word, unlike `none` in a field named `auth`
   * @returns false if it is too short or too long to be searched for in other exchanges
   */
  add(value: string, isCertain: boolean): boolean {
    if (/^[\s*]*$/.test(value)) return true
    if (value.length > MAX_VALUE_CHARS) return false
    this.#needsDecoding ||= isCertain
    this.#hasEscapableValue ||= mayBeEscaped(value)
    if (!COMMON.test(value)) {
      this.#distinct.add(value)
      return true
    }
    if (isCertain && this.#common.size < MAX_COMMON) this.#common.add(value)
    if (value.length < MIN_WORD_CHARS) return false
    this.#ordinary.add(value)
    if (isCertain && !NUMBER_OR_DATE.test(value)) this.#words.add(value)
    return true
  }

  /** Whether a field with this value will be masked. */
  has(value: string): boolean {
    return this.#distinct.has(value)
  }

  /** @param isSecondPass whether there is time to decode every message, which a live capture does not have */
  beginExchange(isSecondPass: boolean): void {
    this.#common.clear()
    this.#needsDecoding = isSecondPass && this.#hasEscapableValue
  }

  /** Masks every value, also an ordinary one. */
  conceal(text: string): string {
    return this.#ordinary.mask(this.#inText(text), isDelimited)
  }

  /** Names the parts of a masked message that still have a value, such as `the field user` or `the URL`. */
  leftIn({ target, headers, trailers, body }: Message): string[] {
    if (this.isEmpty) return []
    const hasValue = (text: string): boolean => this.conceal(text) !== text
    const inPart = (part: string, text: string, fields: () => Field[]): string[] => {
      const isInText = hasValue(text)
      if (!isInText && !(this.#needsDecoding && /[%\\&+]/.test(text))) return []
      const names = fields()
        .filter(({ value }) => hasValue(value))
        .map(({ kind, name }) => (kind === 'segment' || name === '' ? part : `the field ${name}`))
      return names.length === 0 && isInText ? [part] : names
    }
    const plain = decodedBody({ headers, body }) ?? body
    const withOnlyType = headers.filter(([name]) => /^content-type$/i.test(name))
    return [
      ...inPart('the URL', target ?? '', () =>
        fieldsOf({ target: target ?? '', headers: [], body: Buffer.alloc(0) }),
      ),
      ...[...headers, ...trailers]
        .filter(([name, value]) => !CREDENTIAL_HEADER.test(name) && hasValue(value))
        .map(([name]) => `the header ${name}`),
      ...inPart('the body', textOf(plain) ?? plain.toString('latin1'), () =>
        fieldsOf({ headers: withOnlyType, body: plain }).filter(({ kind }) => kind !== 'header'),
      ),
    ]
  }

  get isEmpty(): boolean {
    return this.#distinct.isEmpty && this.#ordinary.isEmpty
  }

  /** Returns the same object if it has none. @param fingerprintOf returns that of a masked value, if it may have one */
  mask<M extends Message>(message: M, fingerprintOf: (value: string) => string | undefined): M {
    if (this.isEmpty && !this.#needsDecoding) return message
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
      if (STRUCTURAL_HEADER.test(name) || CREDENTIAL_HEADER.test(name)) return header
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
    const places = [...fingerprints].map(([place, hash]) => [this.#inPlace(place), hash] as const)
    return {
      ...withBody({ ...message, headers, trailers }, body),
      ...(target !== undefined && { target }),
      ...(body !== undefined && message.flaw === undefined && { bodyBytes: body.length }),
      masked: [...new Set([...message.masked, ...masked])],
      fingerprints: places.length === 0 ? undefined : places,
    }
  }

  #inPlace(place: string): string {
    return this.#inText(place).replace(LINK_TEXT, (text) => this.#inWords(text))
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
    const text = this.#inText(value)
    if (!takesCommon) return text
    return kind === 'text' && /^\s*</.test(text) ? this.#inXml(text) : this.#inWords(text)
  }

  #mayHave(text: string): boolean {
    return this.#needsDecoding || this.#words.mask(this.#inText(text)) !== text
  }

  #inText(text: string): string {
    return this.#distinct.mask(text)
  }

  /** A word may also be the name of an element or an attribute, and the document must stay valid. */
  #inXml(xml: string): string {
    return xml.replace(XML_VALUE, (text) => this.#inWords(text))
  }

  #inWords(given: string): string {
    let text = this.#words.mask(given, isWholeWord)
    for (const value of this.#common) {
      if (value.length < MIN_WORD_CHARS) continue
      for (const word of spellingsOf(value))
        text = text.replaceAll(word, (_, at: number, all: string) =>
          isWholeWord(all, at, at + word.length) ? MASK : word,
        )
    }
    return text
  }
}

function isWholeWord(text: string, from: number, to: number): boolean {
  return !/[\p{L}\p{N}_-]/u.test(text.charAt(from - 1) + text.charAt(to))
}

/** Unlike {@link isWholeWord}, it also accepts `old-word` and `%20word`. */
function isDelimited(text: string, from: number, to: number): boolean {
  const isAfterEscape = ESCAPE_AT_END.test(text.slice(Math.max(0, from - MAX_ESCAPE_CHARS), from))
  return !/[\p{L}\p{N}]/u.test((isAfterEscape ? '' : text.charAt(from - 1)) + text.charAt(to))
}
