// Exchanges as an HTTP Archive, HAR 1.2, which browsers and API tools import.

import { isIP } from 'node:net'

import { decodedBody, textOf } from '../../http/content.ts'
import {
  type Exchange,
  type Header,
  headerOf,
  hostOf,
  type HttpMessage,
  type HttpRequest,
  type HttpResponse,
  pathAndQueryOf,
  queryOf,
  readable,
} from '../../http/exchange.ts'
import { splitAddress } from '../../tcp/address.ts'

const UNKNOWN = -1
/** What clients send unescaped although a URL may not contain it. */
const NOT_IN_URL = /[^\w!$&'()*+,./:;=?@~%-]|%(?![\da-f]{2})/gi
/** How browsers export a request that got no response. */
const NO_RESPONSE = {
  status: 0,
  statusText: '',
  httpVersion: '',
  cookies: [],
  headers: [],
  content: { size: 0, mimeType: 'x-unknown' },
  redirectURL: '',
  headersSize: UNKNOWN,
  bodySize: UNKNOWN,
  comment: 'no response was captured',
}

/** A file is its start, the entries with commas between them, and its end. */
export function harStart(version: string): string {
  return `{"log":{"version":"1.2","creator":${JSON.stringify({ name: 'tsq', version })},"entries":[\n`
}

export function harEnd(losses: readonly string[]): string {
  return `\n],"comment":${JSON.stringify(losses.join('\n'))}}}\n`
}

export function harEntry({ connection, request, response }: Exchange): string {
  const { beganAt, endedAt } = request
  const firstByteAt = Math.max(endedAt, response?.beganAt ?? 0)
  const lastByteAt = Math.max(firstByteAt, response?.endedAt ?? 0)
  const address = splitAddress(connection.server)?.host ?? ''
  const origin = `${connection.isTls ? 'https' : 'http'}://${hostOf(request) || connection.server || 'unknown'}`
  return JSON.stringify({
    startedDateTime: new Date(beganAt / 1_000).toISOString(),
    time: (lastByteAt - beganAt) / 1_000,
    request: requestOf(request, origin),
    response: response === undefined ? NO_RESPONSE : responseOf(response),
    cache: {},
    timings: {
      send: (endedAt - beganAt) / 1_000,
      wait: (firstByteAt - endedAt) / 1_000,
      receive: (lastByteAt - firstByteAt) / 1_000,
    },
    serverIPAddress: isIP(address) === 0 ? undefined : address,
    connection: String(connection.number),
  })
}

function requestOf(request: HttpRequest, origin: string): object {
  const path = pathAndQueryOf(request)
  const { mimeType, text, encoding } = contentOf(request)
  const cookies = valuesOf(request.headers, 'cookie').flatMap((line) => line.split(';'))
  const query = new URLSearchParams(readable(queryOf(request)))
  return {
    method: request.method,
    url:
      origin.replace(/[^\w:/.[\]-]/g, escaped) +
      (path.startsWith('/') ? path : '').replace(NOT_IN_URL, escaped),
    cookies: cookies.flatMap(cookieOf),
    queryString: [...query].map(([name, value]) => ({ name, value })),
    // HAR has no standard field for the encoding of a request.
    postData: request.bodyBytes === 0 ? undefined : { mimeType, text, _encoding: encoding },
    ...commonOf(request),
  }
}

function responseOf(response: HttpResponse): object {
  const cookies = valuesOf(response.headers, 'set-cookie').map((line) => line.split(';', 1)[0]!)
  return {
    status: response.status,
    statusText: readable(response.reason),
    cookies: cookies.flatMap(cookieOf),
    content: contentOf(response),
    redirectURL: readable(headerOf(response.headers, 'location') ?? ''),
    ...commonOf(response),
  }
}

const named = ([name, value]: Header): object => ({
  name: readable(name),
  value: readable(value),
})

function commonOf(message: HttpMessage): object {
  const { version, headers, trailers, bodyBytes, flaw, masked, fingerprints } = message
  return {
    httpVersion: `HTTP/${version}`,
    headers: headers.map(named),
    _trailers: trailers.length === 0 ? undefined : trailers.map(named),
    _masked: masked.length === 0 ? undefined : masked,
    _fingerprints: fingerprints,
    headersSize: UNKNOWN,
    bodySize: bodyBytes,
    comment: flaw && `the body is incomplete: ${flaw}`,
  }
}

interface HarContent {
  readonly size: number
  readonly mimeType: string
  readonly text: string
  readonly encoding: 'base64' | undefined
}

function contentOf(message: HttpMessage): HarContent {
  const body = decodedBody(message) ?? message.body
  const text = textOf(body)
  return {
    size: body.length,
    mimeType: readable(headerOf(message.headers, 'content-type') ?? ''),
    text: text ?? body.toString('base64'),
    encoding: text === undefined ? 'base64' : undefined,
  }
}

function valuesOf(headers: readonly Header[], wanted: string): string[] {
  return headers
    .filter(([name]) => name.toLowerCase() === wanted)
    .map(([, value]) => readable(value))
}

function cookieOf(pair: string): object[] {
  const at = pair.indexOf('=')
  return at === -1 ? [] : [{ name: pair.slice(0, at).trim(), value: pair.slice(at + 1).trim() }]
}

function escaped(byte: string): string {
  return `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`
}
