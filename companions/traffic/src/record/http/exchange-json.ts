// Exchanges as JSON: the lines of `tsq recording cat`, whose field names are a public interface. A recording stores the
// same JSON without the connection and the bodies.

import { textOf } from '../../http/content.ts'
import {
  type Content,
  type Exchange,
  type Fingerprint,
  FLAWS,
  type Head,
  type Header,
  type HttpConnection,
  type HttpMessage,
} from '../../http/exchange.ts'

type Fields = Readonly<Record<string, unknown>>

const BASE64 = /^[\w+/-]*={0,2}$/
const NONE: readonly never[] = []
const MESSAGE_FIELDS =
  't duration_ns version headers trailers body base64 bytes incomplete masked fingerprints'
const LINE_FIELDS = new Set('conn client server server_aliases tls request response'.split(' '))
const REQUEST_FIELDS = new Set(`${MESSAGE_FIELDS} method target`.split(' '))
const RESPONSE_FIELDS = new Set(`${MESSAGE_FIELDS} status reason`.split(' '))

/** For a recording. */
export function headsJson({ request, response }: Exchange): string {
  return JSON.stringify(headsOf(request, response, () => undefined))
}

export function exchangeLine({ connection, request, response }: Exchange): string {
  const { number, client, server, aliases, isTls } = connection
  return JSON.stringify({
    conn: number,
    client,
    server,
    server_aliases: unlessEmpty(aliases),
    tls: isTls || undefined,
    ...headsOf(request, response, (body) => {
      if (body.length === 0) return undefined
      const text = textOf(body)
      return text === undefined ? { base64: body.toString('base64') } : { body: text }
    }),
  })
}

/** The reverse of {@link headsJson}. @throws {Error} which names the invalid field */
export function exchangeFromHeads(
  fields: Fields,
  connection: HttpConnection,
  requestBody?: Buffer,
  responseBody?: Buffer,
): Exchange {
  const requestJson = objectIn(fields, 'request')
  const responseJson =
    (fields['response'] ?? undefined) === undefined ? undefined : objectIn(fields, 'response')
  const request = Object.assign(messageFrom(requestJson, requestBody), {
    method: textIn(requestJson, 'method', /^[^\s]+$/),
    target: textIn(requestJson, 'target', /^[^ \n]+$/),
  })
  const response =
    responseJson &&
    Object.assign(messageFrom(responseJson, responseBody), {
      status: statusIn(responseJson),
      reason: textIn(responseJson, 'reason', /^[^\n]*$/, ''),
    })
  return { connection, request, response }
}

/** The reverse of {@link exchangeLine}. @throws {Error} which names the invalid field */
export function exchangeFromLine(fields: Fields): Exchange {
  const { conn: number = 1, tls } = fields
  if (typeof number !== 'number' || number >>> 0 !== number)
    throw new Error('"conn" must be a whole number')
  return exchangeFromHeads(fields, {
    number,
    client: textIn(fields, 'client', /^\S*$/, ''),
    server: textIn(fields, 'server', /^\S*$/, ''),
    aliases: listIn(fields, 'server_aliases').map(String),
    hosts: NONE,
    isTls: tls === true,
  })
}

const unknownIn = (of: unknown, known: ReadonlySet<string>, prefix: string): string[] =>
  Object.keys(of ?? {})
    .filter((name) => !known.has(name))
    .map((name) => prefix + name)

/** The fields of a line that {@link exchangeFromLine} ignores. */
export function unknownFields(fields: Fields): string[] {
  return [
    ...unknownIn(fields, LINE_FIELDS, ''),
    ...unknownIn(fields['request'], REQUEST_FIELDS, 'request.'),
    ...unknownIn(fields['response'], RESPONSE_FIELDS, 'response.'),
  ]
}

function headsOf(
  request: Exchange['request'],
  response: Exchange['response'],
  bodyFields: (body: Buffer) => object | undefined,
): object {
  // Hot while recording: assignments are much faster than spreading these objects.
  const complete = (fields: Record<string, unknown>, message: HttpMessage): object => {
    // A JSON number would lose digits.
    fields['t'] = `${message.beganAt}000`
    fields['duration_ns'] = (message.endedAt - message.beganAt) * 1_000 || undefined
    fields['version'] = message.version === '1.1' ? undefined : message.version
    fields['headers'] = message.headers
    fields['trailers'] = unlessEmpty(message.trailers)
    fields['incomplete'] = message.flaw
    fields['bytes'] = message.flaw === undefined ? undefined : message.bodyBytes
    fields['masked'] = unlessEmpty(message.masked)
    fields['fingerprints'] = message.fingerprints
    return Object.assign(fields, bodyFields(message.body))
  }
  return {
    request: complete({ method: request.method, target: request.target }, request),
    response: response && complete({ status: response.status, reason: response.reason }, response),
  }
}

function unlessEmpty<T>(list: readonly T[]): readonly T[] | undefined {
  return list.length === 0 ? undefined : list
}

function messageFrom(fields: Fields, body = bodyIn(fields)): Head & Content {
  const { t, duration_ns: durationNs, incomplete, bytes } = fields
  if (typeof t !== 'string' || !/^\d{4,19}$/.test(t))
    throw new Error('"t" must be a string of nanoseconds since 1970')
  const flaw = FLAWS.find((one) => one === incomplete)
  if (flaw !== (incomplete ?? undefined))
    throw new Error(`"incomplete" must be one of ${FLAWS.join(', ')}`)
  // A double can hold microseconds but not nanoseconds.
  const beganAt = Number(t.slice(0, -3))
  const fingerprints = fingerprintsIn(fields['fingerprints'])
  const masked = listIn(fields, 'masked')
  const message: Head & Content = {
    version: textIn(fields, 'version', /^\d\.\d$/, '1.1'),
    headers: headersIn(fields, 'headers'),
    trailers: headersIn(fields, 'trailers'),
    body,
    bodyBytes: flaw !== undefined && typeof bytes === 'number' ? bytes : body.length,
    flaw,
    masked: masked.length === 0 ? NONE : masked.map(String),
    beganAt,
    endedAt: beganAt + (typeof durationNs === 'number' ? Math.round(durationNs / 1_000) : 0),
  }
  return fingerprints === undefined ? message : Object.assign(message, { fingerprints })
}

/** @throws {Error} if the value is neither absent nor a list of fingerprints */
export function fingerprintsIn(list: unknown): readonly Fingerprint[] | undefined {
  if (list === undefined || list === null) return undefined
  if (Array.isArray(list) && list.every(isFingerprint)) return list
  throw new Error('"fingerprints" must be a list of [place, hash]')
}

function isFingerprint(one: unknown): one is Fingerprint {
  return Array.isArray(one) && typeof one[0] === 'string' && typeof one[1] === 'string'
}

function bodyIn(fields: Fields): Buffer {
  const body = fields['body'] ?? undefined
  if (typeof body === 'string') return Buffer.from(body)
  if (body !== undefined) throw new Error('"body" must be a string')
  return Buffer.from(textIn(fields, 'base64', BASE64, ''), 'base64')
}

function statusIn({ status }: Fields): number {
  if (typeof status === 'number' && /^[1-9]\d\d$/.test(String(status))) return status
  throw new Error('"status" must be a number of three digits')
}

/** Whether it is valid, and needs no conversion. */
function isPlainHeader(header: unknown): header is Header {
  if (!Array.isArray(header) || header.length !== 2) return false
  const key: unknown = header[0]
  const value: unknown = header[1]
  if (typeof key !== 'string' || typeof value !== 'string') return false
  return /^[^:\n\u0100-\uffff]+$/.test(key) && !/[\n\u0100-\uffff]/.test(value)
}

function headersIn(fields: Fields, name: string): readonly Header[] {
  const list = listIn(fields, name)
  if (list.every(isPlainHeader)) return list
  return list.map((header): Header => {
    const [key, value] = Array.isArray(header) ? (header as unknown[]) : []
    if (typeof key === 'string' && typeof value === 'string') {
      if (/^[^:\n]+$/.test(key) && !value.includes('\n')) return [asBytes(key), asBytes(value)]
    }
    throw new Error(`"${name}" must be a list of [name, value] without line breaks`)
  })
}

function objectIn(fields: Fields, name: string): Fields {
  const value = fields[name]
  if (typeof value === 'object' && value !== null) return value as Fields
  throw new Error(`"${name}" must be an object`)
}

function listIn(fields: Fields, name: string): readonly unknown[] {
  const value = fields[name] ?? NONE
  if (Array.isArray(value)) return value
  throw new Error(`"${name}" must be a list`)
}

function textIn(fields: Fields, name: string, form: RegExp, otherwise?: string): string {
  const value = fields[name] ?? otherwise
  if (typeof value === 'string' && form.test(value)) return asBytes(value)
  throw new Error(`"${name}" is ${value === undefined ? 'missing' : 'invalid'}`)
}

/** An edited line may have characters that are not bytes. Such a text is taken as UTF-8. */
function asBytes(text: string): string {
  return /[\u0100-\uffff]/.test(text) ? Buffer.from(text).toString('latin1') : text
}
