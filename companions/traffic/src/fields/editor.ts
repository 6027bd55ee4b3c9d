// Visits the fields of one HTTP message, and replaces those for which the visitor has another value.

import { createHash } from 'node:crypto'

import { isJsonObject, isLosslessNumber, parseJson } from '@tsq/daemon/json'

import { decodedBody, textOf } from '../http/content.ts'
import { type Header, headerOf, type HttpMessage } from '../http/exchange.ts'
import { editEmbedded } from './embedded.ts'
import { encodedLike, type Field, pathOfName, percentDecoded, type Visit } from './field.ts'
import { editHtml } from './html.ts'
import { Replacement, withReplacements } from './json-text.ts'
import { editMultipart } from './multipart.ts'
import { isIdLike, isUrl, SECRET_HINT, secretPairOf, secretVariablesOf } from './names.ts'
import { nameOf, pathText, type Step } from './paths.ts'
import { MASK } from './redaction.ts'
import { originalKey, withDistinctKeys, withOriginalKeys } from './repeated-keys.ts'
import { editXml, isXml, readXml, type XmlValue } from './xml.ts'

/** The query or the fragment of a URL, as in a Link header. */
const URL_PARAMETERS = /(?<=[?#])[^\s#>"]+/g
const URL_PARTS = /^((?:[a-z]+:)?\/\/[^/?#]*)?([^?#]*)(.*)$/is
const URL_HEADERS: ReadonlySet<string> = new Set(['location', 'content-location', 'referer'])
const SCHEME = /^(?:Bearer|Basic|Token|JWT|DPoP|Api-?Key) +/i
const FORM = /^[^\s<>{}"=&]*(?:=[^&]*)?$/
/** URLs and JSON inside values are followed this deep. */
const MAX_NESTING = 4
/** The place of each segment has the shape of its path, so a longer one is hashed. */
const MAX_SHAPE_CHARS = 256
/** Servlet containers put the session at the end of the path. */
const PATH_SESSION = /;(?=jsessionid=)/i
const SHOWN_SECRET = 'shown secret'

export type Message = Pick<HttpMessage, 'headers' | 'body'>

export interface EditedBody {
  /** `fields` is JSON, lines or events of JSON, or a form: all of its content was visited by name. */
  readonly format: 'fields' | 'html' | 'text' | 'opaque'
  /** Decompressed; undefined if nothing was replaced. */
  readonly body: Buffer | undefined
  /** For XML, the text without the secrets that were visited as fields. */
  readonly rest?: string | undefined
}

export class FieldEditor {
  readonly #visit: Visit
  readonly #places = new Map<string, number>()
  /** The names of secrets by the GraphQL variable that holds them. */
  #variables: ReadonlyMap<Step, string> | undefined
  /** Unless a key is repeated, the paths of JSON are unique without being counted. */
  #hasRepeatedKey = false
  #changes = 0
  #nesting = 0
  #within: readonly Step[] | undefined

  constructor(visit: Visit) {
    this.#visit = visit
  }

  /** @param outer the place of the URL itself */
  url(url: string, outer: string): string {
    const [, origin = '', whole = '', rest = ''] = URL_PARTS.exec(url)!
    const last = whole.lastIndexOf('/') + 1
    const [file = '', ...sessions] = whole.slice(last).split(PATH_SESSION)
    const path = whole.slice(0, last) + file
    const parts = path.split('/').map((part) => /^(.*?)(\.[a-z]{2,5})?$/s.exec(part)!)
    // An id corresponds only to one in a path that is otherwise the same.
    const isId = parts.map(([, stem]) => stem === '***' || isIdLike(percentDecoded(stem!)))
    const full = parts.map(([all], i) => (isId[i] ? '*' : all)).join('/')
    const shape =
      full.length > MAX_SHAPE_CHARS ? createHash('sha256').update(full).digest('hex') : full
    const segments = parts.map(([all, stem = '', ending = ''], i) => {
      if (stem === '') return all
      const name = parts[i - 1]?.[0] ?? ''
      const place = this.#unique(`${outer} ${shape} ${i}`)
      const value = percentDecoded(stem)
      const changed = this.#field({ kind: 'segment', place, name, path: [name], value })
      return changed === undefined ? all : encodedLike(stem, changed) + ending
    })
    const tail = rest.replace(/[^?#][^#]*/g, (query) =>
      this.#parameters(query, `${outer} ?`, 'query', path),
    )
    const session = sessions.map((one) => `;${this.#parameters(one, `${outer} ;`)}`).join('')
    // A login in the request line is masked as a credential.
    const site = outer === 'target' ? origin : this.#embedded(origin, outer)
    return site + segments.join('/') + session + tail
  }

  header([given, value]: Header): Header {
    const name = given.trimEnd().toLowerCase()
    const outer = `header ${name}`
    if (name === 'cookie') return [given, value.replace(/[^;]+/g, (one) => this.#cookie(one))]
    if (name === 'set-cookie') return [given, value.replace(/^[^;]+/, (one) => this.#cookie(one))]
    const [scheme = ''] = SCHEME.exec(value) ?? []
    const place = this.#unique(`${outer} ${scheme}`.trimEnd())
    const credential = value.slice(scheme.length)
    const changed = this.#field({ kind: 'header', place, name, path: [name], value: credential })
    if (changed !== undefined) return [given, scheme + changed]
    if (URL_HEADERS.has(name)) return [given, this.url(value, outer)]
    const edited = value.replace(URL_PARAMETERS, (query) => this.#parameters(query, `${outer} ?`))
    return [given, this.#embedded(edited, outer)]
  }

  body(message: Message): EditedBody {
    const plain = decodedBody(message)
    if (plain === undefined) return { format: 'opaque', body: undefined }
    const before = this.#changes
    const edited = (format: EditedBody['format'], text: string, as?: 'latin1'): EditedBody => ({
      format,
      body: this.#changes === before ? undefined : Buffer.from(text, as),
    })
    const type = headerOf(message.headers, 'content-type') ?? ''
    const text = textOf(plain)?.replace(/^\uFEFF/, '')
    try {
      const json = text === undefined ? undefined : (this.#jsonText(text, '') ?? this.#lines(text))
      if (json !== undefined) return edited('fields', json)
    } catch (error) {
      if (error instanceof RangeError) return { format: 'opaque', body: undefined }
      throw error
    }
    if (/urlencoded|multipart\/form-data/i.test(type)) {
      const form = this.#form(plain.toString('latin1'), type)
      if (form !== undefined) return edited('fields', form, 'latin1')
    }
    if (/html/i.test(type)) {
      const page = this.#page(text ?? plain.toString('latin1'))
      return edited('html', page, text === undefined ? 'latin1' : undefined)
    }
    if (text === undefined) return { format: 'opaque', body: undefined }
    if (/event-stream/i.test(type)) return edited('text', this.#events(text))
    const hasFields = isXml(text, type) && (SECRET_HINT.test(text) || text.includes(MASK))
    const xml = hasFields ? readXml(text) : undefined
    const value = xml ? editXml(text, xml.values, (one) => this.#xmlValue(one)) : text
    const whole = this.#field({ kind: 'text', place: 'body', name: '', path: [], value })
    return { ...edited('text', whole ?? value), rest: xml?.rest }
  }

  #xmlValue({ path, value, isSecret }: XmlValue): string | undefined {
    if (!isSecret && value !== MASK) return undefined
    const place = this.#unique(`xml ${path.join('/').slice(-MAX_SHAPE_CHARS)}`)
    return this.#field({ kind: 'xml', place, name: nameOf(path), path, value })
  }

  #field(field: Field): string | undefined {
    const value = this.#visit(
      this.#within === undefined ? field : { ...field, within: this.#within },
    )
    if (value !== undefined) this.#changes += 1
    return value
  }

  /** Visits a field, and then those inside its value if that is a URL or JSON. */
  #nested(field: Field): string | undefined {
    const { value, place } = field
    const replaced = this.#field(field)
    if (replaced !== undefined || this.#nesting === MAX_NESTING) return replaced
    const before = this.#changes
    let inner: string | undefined
    const within = this.#within
    if (field.kind === 'json') this.#within = field.path
    this.#nesting += 1
    if (isUrl(value)) inner = this.#textUrl(value, place)
    else if (/^\s*[{[]/.test(value)) inner = this.#jsonText(value, `${place} `, [...field.path])
    if (inner === undefined && !/[\0\uFFFD]/.test(value))
      inner = this.#embedded(value, place, 'query')
    this.#nesting -= 1
    this.#within = within
    return this.#changes === before ? undefined : inner
  }

  /** @param named the kind of those that have a name. An `input` is masked, but never correlated or supplied. */
  #embedded(text: string, outer: string, named: 'query' | 'input' = 'input'): string {
    return editEmbedded(text, (name, value, isNamed) => {
      const place = this.#unique(`${outer} text ${name}`)
      const kind = isNamed ? named : 'input'
      return this.#field({ kind, place, name, path: pathOfName(name), value })
    })
  }

  #textUrl(url: string, outer: string): string {
    return Buffer.from(this.url(Buffer.from(url).toString('latin1'), outer), 'latin1').toString()
  }

  #unique(place: string): string {
    const count = (this.#places.get(place) ?? 0) + 1
    this.#places.set(place, count)
    return count === 1 ? place : `${place}#${count}`
  }

  #cookie(pair: string): string {
    const at = pair.indexOf('=') + 1
    // Without a name, or with base64's padding as its only `=`, all of it may be the secret.
    if (at === 0 || /^=*\s*$/.test(pair.slice(at))) return pair
    const name = pair.slice(0, at - 1).trim()
    const place = this.#unique(`cookie ${name}`)
    const value = pair.slice(at).trim()
    const changed = this.#field({ kind: 'cookie', place, name, path: [name], value })
    return changed === undefined ? pair : pair.slice(0, at) + changed
  }

  #parameters(query: string, outer: string, kind: 'query' | 'form' = 'query', action = ''): string {
    const owner = kind === 'query' ? query : undefined
    if (query.includes('variables=')) this.#readQuery(new URLSearchParams(query).get('query'))
    return query.replace(/[^&]+/g, (parameter) => {
      const [key = ''] = parameter.split('=', 1)
      const [name, value] = [key, parameter.slice(key.length + 1)].map((part) =>
        percentDecoded(part.replaceAll('+', ' ')),
      ) as [string, string]
      const place = this.#unique(outer + name)
      const changed = this.#nested({
        kind,
        place,
        name,
        path: pathOfName(name),
        value,
        owner,
        action,
      })
      return changed === undefined
        ? parameter
        : `${key}=${encodedLike(parameter.slice(key.length + 1), changed)}`
    })
  }

  #readQuery(query: unknown): void {
    if (typeof query === 'string') this.#variables = new Map(secretVariablesOf(query))
  }

  #form(body: string, type: string): string | undefined {
    if (/urlencoded/i.test(type)) {
      const isForm = body.split('&').every((parameter) => FORM.test(parameter))
      return isForm ? this.#parameters(body, 'form ', 'form') : undefined
    }
    return editMultipart(body, type, (name, value) => {
      const place = this.#unique(`form ${name}`)
      return this.#nested({ kind: 'form', place, name, path: pathOfName(name), value })
    })
  }

  #page(html: string): string {
    const edited = editHtml(html, {
      input: (name, value, isHidden, action) => {
        const kind = isHidden ? 'hidden' : 'input'
        const place = this.#unique(`${kind} ${name}`)
        return this.#nested({ kind, place, name, path: pathOfName(name), value, action })
      },
      word: (tag, value, isSecret) => {
        const place = this.#unique(`text of ${tag}`)
        const name = isSecret ? SHOWN_SECRET : ''
        return this.#field({ kind: 'shown', place, name, path: [name], value })
      },
      url: (label, url) => {
        const before = this.#changes
        // The text of a link may be its URL, and places are stored.
        const outer = `link ${editEmbedded(label, () => '***')}`
        const changed = url.startsWith('data:') ? url : this.#textUrl(url, outer)
        return this.#changes === before ? undefined : changed
      },
    })
    return this.#embedded(edited, 'page')
  }

  /** Returns undefined unless every line is a JSON object or array. */
  #lines(text: string): string | undefined {
    if (!/^\s*[{[]/.test(text)) return undefined
    const lines = text.split('\n')
    if (!lines.every((line) => line.trim() === '' || typeof parsed(line) === 'object'))
      return undefined
    return lines.map((line, i) => this.#jsonText(line, `line ${i + 1} `) ?? line).join('\n')
  }

  #events(text: string): string {
    let count = 0
    return text.replace(
      /(?<=^data: ?)[{[].*/gm,
      (data) => this.#jsonText(data, `event ${++count} `) ?? data,
    )
  }

  /** Returns undefined unless the text is JSON. */
  #jsonText(text: string, outer: string, path: Step[] = []): string | undefined {
    const value = parsed(text)
    if (value === undefined) return undefined
    const before = this.#changes
    const distinct = withDistinctKeys(text)
    this.#hasRepeatedKey ||= distinct !== undefined
    const edited = this.#json(distinct === undefined ? value : parseJson(distinct), outer, path)
    if (this.#changes === before) return text
    return distinct === undefined
      ? withReplacements(text, edited)
      : withOriginalKeys(withReplacements(distinct, edited))
  }

  #json(
    value: unknown,
    outer: string,
    path: readonly Step[],
    name = nameOf(path),
    owner?: string,
  ): unknown {
    const isNumber = typeof value === 'number' || isLosslessNumber(value)
    const type = isNumber ? 'number' : typeof value === 'string' ? 'string' : 'other'
    const place = outer + pathText(path, true)
    const changed = this.#nested({
      kind: 'json',
      place: this.#hasRepeatedKey ? this.#unique(place) : place,
      name,
      path,
      value: type === 'other' ? '' : String(value),
      type,
      owner,
    })
    if (changed !== undefined) return new Replacement(value, changed)
    if (!Array.isArray(value) && !isJsonObject(value)) return value
    const fields = value as Record<Step, unknown>
    const pair = secretPairOf(value, path.at(-1))
    if ('variables' in fields) this.#readQuery(fields['query'])
    const variables = path.at(-1) === 'variables' ? this.#variables : undefined
    const { id } = fields
    const own = typeof id === 'string' || typeof id === 'number' ? String(id) : undefined
    for (const step of Array.isArray(value) ? value.keys() : Object.keys(value)) {
      const key = typeof step === 'string' ? originalKey(step) : step
      const given = key === pair?.step ? pair.name : variables?.get(key)
      fields[step] = this.#json(
        fields[step],
        outer,
        [...path, key],
        given,
        key === 'id' ? undefined : own,
      )
    }
    return value
  }
}

/** The message with another body, which is not compressed. */
export function withBody<M extends Message>(message: M, body: Buffer | undefined): M {
  if (body === undefined) return message
  const headers = message.headers.flatMap(([name, value]): Header[] => {
    if (/^content-encoding$/i.test(name)) return []
    return [[name, /^content-length$/i.test(name) ? String(body.length) : value]]
  })
  return { ...message, headers, body }
}

/** Visits the target of a request, and the headers and the body of any message. */
export function editMessage<M extends Message & { readonly target?: string }>(
  message: M,
  visit: Visit,
): M {
  const editor = new FieldEditor(visit)
  const target =
    message.target === undefined ? {} : { target: editor.url(message.target, 'target') }
  const headers = message.headers.map((header) => editor.header(header))
  const body = message.body.length === 0 ? undefined : editor.body(message).body
  return withBody({ ...message, ...target, headers }, body)
}

export function fieldsOf(message: Message & { readonly target?: string }): Field[] {
  const fields: Field[] = []
  editMessage(message, (field) => void (field.value !== '' && fields.push(field)))
  return fields
}

/** Undefined if it is not JSON. */
function parsed(text: string): unknown {
  try {
    return /^\s*[{["\dtfn-]/.test(text) ? parseJson(text) : undefined
  } catch {
    return undefined
  }
}
