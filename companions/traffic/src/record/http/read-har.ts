// Reads an HTTP Archive, as browsers export it and as har.ts writes it.

import { CappedMap, decodeText } from '@tsq/daemon'
import { isJsonObject } from '@tsq/daemon/json'

import { percentEncoded } from '../../fields/field.ts'
import { MASK } from '../../fields/redaction.ts'
import { decodedBody } from '../../http/content.ts'
import {
  type Content,
  type Exchange,
  FLAWS,
  hasBody,
  type Head,
  type Header,
  headerOf,
  type HttpConnection,
} from '../../http/exchange.ts'
import { whole } from '../../show/units.ts'
import { fingerprintsIn } from './exchange-json.ts'
import { harEntries } from './har-entries.ts'

type Fields = Readonly<Record<string, unknown>>

const URL_PARTS = /^(?:http|ws)(s?):\/\/(?:[^/?#]*@)?([^/?#]+)([^#]*)/i
/** A connection that reappears after this many others gets a new number. */
const MAX_CONNECTIONS = 100_000
const MAX_HOSTS = 5
/** Start times are rounded to milliseconds. */
const ROUNDING_US = 1_000
const EMPTY_UPLOAD = /filename="[^"\r\n]+"\r\n(?:[^\r\n]+\r\n){0,9}\r\n\r\n--/

export function isHar(start: Buffer): boolean {
  return /^\s*\{\s*(?:"[^"]*"\s*:\s*"[^"]*"\s*,\s*)*"log"\s*:\s*\{/.test(
    start.toString('utf8', 0, 1_024),
  )
}

/** @throws {Error} which names the invalid entry */
export async function* readHar(
  pieces: AsyncIterable<Buffer>,
  warn: (text: string) => void,
): AsyncGenerator<Exchange[]> {
  const connections = new Connections()
  const hosts = new Set<string>()
  let [count, skipped] = [0, 0]
  const read = (bytes: Buffer): Exchange[] => {
    count += 1
    try {
      const exchange = exchangeOf(objectOf(JSON.parse(decodeText(bytes, 'it'))), connections)
      if (exchange === undefined) skipped += 1
      else if (hosts.size < MAX_HOSTS) hosts.add(exchange.connection.server)
      return exchange === undefined ? [] : [exchange]
    } catch (error) {
      // The message of a syntax error quotes the text, which may have secrets.
      const reason = error instanceof SyntaxError ? 'invalid JSON' : (error as Error).message
      throw new Error(`HAR entry ${count}: ${reason}`, { cause: error })
    }
  }
  for await (const entries of harEntries(pieces)) yield entries.flatMap(read)
  if (skipped > 0)
    warn(`entries skipped because they are not HTTP, or came from the cache: ${whole(skipped)}`)
  if (hosts.size > 1)
    warn(
      `has requests to several servers (${[...hosts].join(', ')}); --filter='host == "NAME"' selects one`,
    )
}

function exchangeOf(entry: Fields, connections: Connections): Exchange | undefined {
  const [asked, answered] = [objectOf(entry['request']), objectOf(entry['response'])]
  const { method, url } = asked
  if (typeof url !== 'string' || !/^[a-z][\w+.-]*:/i.test(url))
    throw new Error('"request.url" must be an absolute URL')
  if (typeof method !== 'string' || !/^\S+$/.test(method))
    throw new Error('"request.method" is missing')
  const [, secure, host, path = ''] = URL_PARTS.exec(url) ?? []
  const isCached = Boolean(entry['_fromCache']) || /Cache/.test(textOf(entry['_fetchType']))
  if (host === undefined || isCached) return undefined
  const status = Number(answered['status'] ?? 0)
  const [beganAt, sentAt, firstByteAt, endedAt] = timesOf(entry, hasBody(method, status))
  const sent = headersOf(asked['headers'])
  const headers = method === 'GET' || method === 'HEAD' ? withoutRevalidation(sent, answered) : sent
  if (headerOf(headers, 'host') === undefined) headers.unshift(['Host', asBytes(host)])
  const posted = objectOf(asked['postData'])
  const type = textOf(posted['mimeType'])
  if (type !== '' && headerOf(headers, 'content-type') === undefined)
    headers.push(['Content-Type', asBytes(type)])
  const cookies = pairsOf(asked['cookies'], asBytes).join('; ')
  if (cookies !== '' && headerOf(headers, 'cookie') === undefined) headers.push(['Cookie', cookies])
  const query = path.includes('?') ? '' : pairsOf(asked['queryString'], percentEncoded).join('&')
  const size =
    Number.parseInt(headerOf(headers, 'content-length') ?? String(asked['bodySize'])) || 0
  const { body, isWhole } = requestBodyOf(posted, headers, size)
  const request = {
    method,
    target: asBytes((path.startsWith('/') ? path : `/${path}`) + (query && `?${query}`)).replace(
      /[^!-\u00ff]/g,
      percentEncoded,
    ),
    ...messageOf(asked, headers, body, isWhole ? undefined : size),
    beganAt,
    endedAt: sentAt,
  }
  const isTls = secure !== ''
  const server = /:\d+$/.test(host) ? host : `${host}:${isTls ? 443 : 80}`
  const connection = connections.of(String(entry['connection']), server, isTls, beganAt, endedAt)
  if (status <= 0) return { connection, request, response: undefined }
  if (!/^[1-9]\d\d$/.test(String(status)))
    throw new Error('"response.status" must have three digits')
  const response = {
    status,
    reason: asBytes(textOf(answered['statusText'])).replace(/[\r\n]/g, ' '),
    ...responseContent(answered, hasBody(method, status), headers !== sent),
    beganAt: firstByteAt,
    endedAt,
  }
  return { connection, request, response }
}

/** After a 304, a browser may export the response in its cache. The request for that one has no condition. */
function withoutRevalidation(headers: Header[], response: Fields): Header[] {
  const given = headersOf(response['headers'])
  const tag = headerOf(headers, 'if-none-match')
  const condition = tag ?? headerOf(headers, 'if-modified-since')
  const validator = headerOf(given, tag === undefined ? 'last-modified' : 'etag')
  // The exported headers may be those of the 304, which need not repeat the validator.
  const isMet = validator === undefined || validator === condition
  if (response['status'] !== 200 || condition === undefined || !isMet) return headers
  return headers.filter(([name]) => !/^if-(?:none-match|modified-since)$/i.test(name))
}

const us = (value: unknown): number => Math.round(Math.max(0, Number(value) || 0) * 1_000)

/**
 * When the request began and ended, and when the response did.
 *
 * A replay keeps two requests in order only if the first has ended before the second began, so the
 * end must not be too late. A browser reports the end of a response without a body only after the
 * page has gone on to its next request. And that request's start time is rounded down.
 */
function timesOf(entry: Fields, mayHaveBody: boolean): [number, number, number, number] {
  const text = textOf(entry['startedDateTime'])
  const startedMs = /^\d{4}-\d\d-\d\d/.test(text) ? Date.parse(text) : Number.NaN
  if (!(startedMs > 0))
    throw new Error('"startedDateTime" must be a time such as 2026-01-31T12:00:00.000Z')
  const timings = objectOf(entry['timings'])
  const after = (from: number, ...phases: string[]): number =>
    phases.reduce((sum, phase) => sum + us(timings[phase]), from)
  const beganAt = after(startedMs * 1_000, 'blocked', 'dns', 'connect')
  const firstByteAt = after(beganAt, 'send', 'wait')
  const receivingUs = mayHaveBody ? Math.max(0, us(timings['receive']) - ROUNDING_US) : 0
  const endedAt = firstByteAt + ('wait' in timings ? receivingUs : us(entry['time']))
  return [beganAt, after(beganAt, 'send'), firstByteAt, endedAt]
}

/** @param isRevalidated whether its headers may be those of a 304, which has no Content-Type */
function responseContent(
  response: Fields,
  mayHaveBody: boolean,
  isRevalidated: boolean,
): Omit<Head & Content, 'beganAt' | 'endedAt'> {
  const content = objectOf(response['content'])
  const headers = headersOf(response['headers'])
  const type = textOf(content['mimeType'])
  if (isRevalidated && type !== '' && headerOf(headers, 'content-type') === undefined)
    headers.push(['Content-Type', asBytes(type)])
  const body = mayHaveBody ? bodyOf(content, content['encoding']) : undefined
  const size = Math.max(
    Number(content['size']) || 0,
    Number(headerOf(headers, 'content-length')) || 0,
  )
  const isUnknown = body === undefined && content['size'] !== 0
  const isLeftOut = mayHaveBody && !body?.length && (size > 0 || isUnknown)
  return messageOf(response, headers, body ?? Buffer.alloc(0), isLeftOut ? size : undefined)
}

/** @param missingOf the size of a body that the file lacks, or has only a part of */
function messageOf(
  fields: Fields,
  given: readonly Header[],
  body: Buffer,
  missingOf: number | undefined,
): Omit<Head & Content, 'beganAt' | 'endedAt'> {
  const noted = FLAWS.find((one) => fields['comment'] === `the body is incomplete: ${one}`)
  const flaw = noted ?? (missingOf === undefined ? undefined : 'missing')
  // The file has bodies decompressed, under their original headers.
  const isPlain = decodedBody({ headers: given, body }) === undefined
  const headers = given.flatMap(([name, value]): Header[] => {
    if (isPlain && /^content-encoding$/i.test(name)) return []
    const isLength = /^content-length$/i.test(name) && flaw === undefined && body.length > 0
    return [[name, isLength ? String(body.length) : value]]
  })
  const masked = headers.flatMap(([name, value]) => (value === MASK ? [name.toLowerCase()] : []))
  const fingerprints = fingerprintsIn(fields['_fingerprints'])
  return {
    version: textOf(fields['httpVersion']).endsWith('1.0') ? '1.0' : '1.1',
    headers,
    trailers: headersOf(fields['_trailers']),
    body,
    bodyBytes:
      flaw === undefined
        ? body.length
        : Math.max(body.length, missingOf ?? (Number(fields['bodySize']) || 0)),
    flaw,
    masked: [...new Set([...listOf(fields['_masked']).map(String), ...masked])],
    ...(fingerprints && { fingerprints }),
  }
}

/** Drops HTTP/2's pseudo-headers, and joins the cookies that it splits. Firefox joins repeated headers by line breaks. */
function headersOf(list: unknown): Header[] {
  const headers = listOf(list).flatMap((header): Header[] => {
    const { name, value } = objectOf(header)
    if (
      typeof name !== 'string' ||
      !/^:?[^:\n]+$/.test(name) ||
      !/string|number/.test(typeof value)
    )
      throw new Error('each header must have a "name" and a "value"')
    const lines = name.startsWith(':') ? [] : String(value).split(/\r?\n/)
    return lines.map((line) => [asBytes(name), asBytes(line)])
  })
  const cookies = headers.filter(([name]) => /^cookie$/i.test(name))
  if (cookies.length < 2 || cookies[0]![1] === MASK) return headers
  const joined: Header = ['cookie', cookies.map(([, value]) => value).join('; ')]
  return [...headers.filter((header) => !cookies.includes(header)), joined]
}

function bodyOf({ text, params }: Fields, encoding: unknown): Buffer | undefined {
  if (typeof text !== 'string' || (text === '' && listOf(params).length > 0)) return undefined
  if (encoding !== 'base64') return Buffer.from(text)
  // Node would skip other characters, and stop at the first padding.
  const digits = text.replace(/\s+/g, '').replace(/={1,2}$/, '')
  if (/[^\w+/-]/.test(digits) || digits.length % 4 === 1)
    throw new Error('a body has "encoding": "base64", but its "text" is not base64')
  return Buffer.from(digits, 'base64')
}

/** Browsers leave out uploaded files, cut long bodies, and decode binary ones as text. @param size 0 or less if unknown */
function requestBodyOf(
  posted: Fields,
  headers: readonly Header[],
  size: number,
): { body: Buffer; isWhole: boolean } {
  const type = headerOf(headers, 'content-type') ?? ''
  const body = bodyOf(posted, posted['_encoding'] ?? posted['encoding'])
  if (body === undefined) {
    const { params } = posted
    if (listOf(params).length > 0 && /^$|urlencoded/i.test(type))
      return { body: formOf(params, size), isWhole: true }
    const hadBody = size > 0 || listOf(params).length > 0 || '_file' in posted
    const mayHaveHad =
      size < 0 && (/multipart/i.test(type) || headerOf(headers, 'transfer-encoding') !== undefined)
    return { body: Buffer.alloc(0), isWhole: !hadBody && !mayHaveHad }
  }
  if (body.length === size) return { body, isWhole: true }
  const text = textOf(posted['text'])
  if (text.length === size && body.length > size && !/[\u0100-\uffff]/.test(text) && !isJson(text))
    return { body: Buffer.from(text, 'latin1'), isWhole: true }
  // JSON shows by itself that it is whole, so it may have been edited or formatted.
  if (isJson(text)) return { body, isWhole: true }
  const isInflated = body.length > 0 && headerOf(headers, 'content-encoding') !== undefined
  const lacksFile = /multipart/i.test(type) && EMPTY_UPLOAD.test(text)
  return {
    body,
    isWhole: (body.length > size || isInflated) && !lacksFile && !text.includes('\uFFFD'),
  }
}

function isJson(text: string): boolean {
  try {
    return typeof JSON.parse(text) === 'object'
  } catch {
    return false
  }
}

/** Some programs decode the parameters and some do not. The size shows which. */
function formOf(params: unknown, size: number): Buffer {
  const spellings = [
    percentEncoded,
    (text: string) => percentEncoded(text).replaceAll('%20', '+'),
    String,
  ]
  const forms = spellings.map((encode) => Buffer.from(pairsOf(params, encode).join('&')))
  return forms.find(({ length }) => length === size) ?? forms[0]!
}

function pairsOf(list: unknown, encode: (text: string) => string): string[] {
  return listOf(list).map((one) => {
    const { name, value } = objectOf(one)
    const isScalar = typeof value === 'number' || typeof value === 'boolean'
    return `${encode(textOf(name))}=${encode(isScalar ? String(value) : textOf(value))}`
  })
}

/** Requests that overlap on one connection, as with HTTP/2, get connections of their own. */
class Connections {
  readonly #lanes = new CappedMap<string, { connection: HttpConnection; busyUntil: number }[]>(
    MAX_CONNECTIONS,
  )
  #count = 0

  of(id: string, server: string, isTls: boolean, from: number, to: number): HttpConnection {
    const lanes = this.#lanes.getOrInsert(`${id} ${server}`, [])
    let lane = lanes.find(({ busyUntil }) => busyUntil <= from + ROUNDING_US)
    if (lane === undefined) {
      const connection = {
        number: ++this.#count,
        client: '',
        server,
        aliases: [],
        hosts: [],
        isTls,
      }
      lanes.push((lane = { connection, busyUntil: to }))
    }
    lane.busyUntil = to
    return lane.connection
  }
}

function objectOf(value: unknown): Fields {
  return isJsonObject(value) ? value : {}
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : []
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : ''
}

function asBytes(text: string): string {
  return Buffer.from(text).toString('latin1')
}
