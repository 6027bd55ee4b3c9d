// goreplay's file format, .gor.
//
// file => (kind SP id SP time SP duration LF message "\n🐵🙈🙉\n")*
//
// Kind 1 is a request and 2 its response, which has the same id. 3 is the response of a replay. Times are nanoseconds.
// An id is 24 hex digits, of which the first 16 identify the connection. Messages are as on the wire.

import {
  type Exchange,
  hasBody,
  type Header,
  headerOf,
  type HttpMessage,
} from '../../http/exchange.ts'

const MONKEYS = Buffer.from('🐵🙈🙉')
export const SEPARATOR = Buffer.from('\n🐵🙈🙉\n')
export const META_LINE = /^([123]) (\S{1,128}) (\d{1,19})(?: (-?\d{1,19}))?[^\n]*\n/
export const CONNECTION_DIGITS = 16
const FRAMING = /^(?:content-length|transfer-encoding)$/i

export function isGor(start: Buffer): boolean {
  return /^\s*[123] \w/.test(start.toString('utf8', 0, 8))
}

/**
 * Encodes an exchange whose request is whole. A response that is not whole is left out.
 *
 * @param sequence makes its id unique
 */
export function encodeGor({ connection, request, response }: Exchange, sequence: number): Buffer[] {
  const id = hex(connection.number, CONNECTION_DIGITS) + hex(sequence >>> 0, 8)
  const record = (kind: number, message: HttpMessage, wire: readonly Buffer[]): Buffer[] => {
    const duration = Math.max(0, message.endedAt - message.beganAt) * 1_000
    return [Buffer.from(`${kind} ${id} ${message.beganAt}000 ${duration}\n`), ...wire, SEPARATOR]
  }
  const { method, target } = request
  const requestRecord = record(
    1,
    request,
    onWire(request, (version) => `${method} ${target} ${version}`),
  )
  if (response === undefined || response.flaw !== undefined) return requestRecord
  const { status, reason } = response
  const statusLine = (version: string): string => `${version} ${status} ${reason}`
  const responseBody = hasBody(method, status)
    ? onWire(response, statusLine)
    : [headOf(statusLine(`HTTP/${response.version}`), response.headers)]
  return [...requestRecord, ...record(2, response, responseBody)]
}

/** The framing headers are corrected, since the body may have been edited. */
function onWire(message: HttpMessage, startLine: (version: string) => string): Buffer[] {
  const { headers, body, trailers, version } = message
  const others = headers.filter(([name]) => !FRAMING.test(name))
  const isChunked = /chunked$/i.test(headerOf(headers, 'transfer-encoding') ?? '')
  // The format has no escapes, so a separator in a body is split between two chunks.
  if (isChunked || trailers.length > 0 || body.includes(MONKEYS)) {
    const framed: readonly Header[] = isChunked
      ? headers.filter(([name]) => name.toLowerCase() !== 'content-length')
      : [...others, ['Transfer-Encoding', 'chunked']]
    return [headOf(startLine('HTTP/1.1'), framed), ...chunksOf(body), headOf('0', trailers)]
  }
  const isRight = (headerOf(headers, 'content-length') ?? '0') === String(body.length)
  const sized: readonly Header[] = isRight
    ? headers
    : [...others, ['Content-Length', String(body.length)]]
  return [headOf(startLine(`HTTP/${version}`), sized), body]
}

function headOf(first: string, headers: readonly Header[]): Buffer {
  const lines = headers.map(([name, value]) => `${name}: ${value}\r\n`)
  return Buffer.from(`${first}\r\n${lines.join('')}\r\n`, 'latin1')
}

function chunksOf(body: Buffer): Buffer[] {
  const parts: Buffer[] = []
  for (let from = 0; from < body.length;) {
    const to = body.indexOf(MONKEYS, from) + 1 || body.length
    parts.push(
      Buffer.from(`${hex(to - from, 1)}\r\n`),
      body.subarray(from, to),
      Buffer.from('\r\n'),
    )
    from = to
  }
  return parts
}

function hex(value: number, digits: number): string {
  return value.toString(16).padStart(digits, '0')
}
