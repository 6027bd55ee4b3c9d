// The lines of HTTP/1.x (RFC 9112), and how a head determines the length of its body.
//
// message => start-line (name ":" value)* empty-line body
// chunked => (size(hex) [";" extension] data)* "0" (name ":" value)* empty-line

import {
  type Head,
  type Header,
  headerOf,
  type RequestHead,
  type ResponseHead,
} from './exchange.ts'

const REQUEST_LINE = /^([\w!#$%&'*+.^`|~-]+) ([^ ]+) HTTP\/(1\.\d|2\.0)$/
const STATUS_LINE = /^HTTP\/(1\.\d) ([1-9]\d\d)(?: (.*))?$/s
/** The start of a request line is enough, because a segment can end inside a long one. */
const REQUEST_START = /^(?:[A-Z][A-Z-]{2,19} (?:[/*]|https?:\/\/)|CONNECT [\w[])/
const RESPONSE_START = /^HTTP\/1\.[01] \d{3}/
const START_BYTES = 32
const CHUNK_SIZE = /^0*([0-9a-f]{1,12})[ \t]*(?:;|$)/i

/** A body's length in bytes, or how its end is marked. */
export type Framing = number | 'chunked' | 'close'

/** What differs between requests and responses. */
export interface Grammar<H extends Head> {
  /** Whether these bytes look like the start of a message. */
  readonly begins: (bytes: Uint8Array) => boolean
  /** Returns undefined for an invalid start line. */
  readonly headOf: (line: string, headers: readonly Header[], beganAt: number) => H | undefined
  /** For a head that announces no length. */
  readonly defaultFraming: Framing
}

export const REQUESTS: Grammar<RequestHead> = {
  begins: (bytes) => REQUEST_START.test(startOf(bytes)),
  headOf(line, headers, beganAt) {
    const match = REQUEST_LINE.exec(line)
    if (match === null) return undefined
    return { method: match[1]!, target: match[2]!, version: match[3]!, headers, beganAt }
  },
  defaultFraming: 0,
}

export const RESPONSES: Grammar<ResponseHead> = {
  begins: (bytes) => RESPONSE_START.test(startOf(bytes)),
  headOf(line, headers, beganAt) {
    const match = STATUS_LINE.exec(line)
    if (match === null) return undefined
    const reason = match[3] ?? ''
    return { status: Number(match[2]), reason, version: match[1]!, headers, beganAt }
  },
  defaultFraming: 'close',
}

/** Adds a header line, or continues the previous one. Returns false if the line is invalid. */
export function addHeader(headers: Header[], line: string): boolean {
  if (isBlank(line, 0)) {
    const [name, value] = headers.pop() ?? []
    const more = trimmed(line, 0)
    if (name !== undefined) headers.push([name, value && more ? `${value} ${more}` : value || more])
    return name !== undefined
  }
  const colon = line.indexOf(':')
  if (colon > 0) headers.push([line.slice(0, colon), trimmed(line, colon + 1)])
  return colon > 0
}

/** Returns undefined if the headers contradict each other or are invalid. */
export function framingOf(headers: readonly Header[], otherwise: Framing): Framing | undefined {
  const codings = headerOf(headers, 'transfer-encoding')
  if (codings !== undefined && !/^identity$/i.test(codings)) {
    if (/(?:^|[ \t,])chunked$/i.test(codings)) return 'chunked'
    return otherwise === 'close' ? otherwise : undefined
  }
  const lengths = headerOf(headers, 'content-length')
  if (lengths === undefined) return otherwise
  const match = /^(\d{1,15})(?:, ?\1)*$/.exec(lengths)
  return match === null ? undefined : Number(match[1])
}

/** Returns undefined for an invalid line. */
export function chunkSizeOf(line: string): number | undefined {
  const match = CHUNK_SIZE.exec(line)
  return match === null ? undefined : Number.parseInt(match[1]!, 16)
}

function startOf(bytes: Uint8Array): string {
  return String.fromCharCode(...bytes.subarray(0, START_BYTES))
}

/** `trim` would also remove 0xA0, which is part of many UTF-8 characters. */
function trimmed(line: string, from: number): string {
  let start = from
  let end = line.length
  while (start < end && isBlank(line, start)) start++
  while (end > start && isBlank(line, end - 1)) end--
  return line.slice(start, end)
}

function isBlank(line: string, at: number): boolean {
  return line[at] === ' ' || line[at] === '\t'
}
