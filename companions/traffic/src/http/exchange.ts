// A request and its response: what the HTTP decoder emits, and what recordings of HTTP hold.
//
// Times are microseconds since 1970. Start lines and headers are Latin-1 strings, one character for each byte.

export type Header = readonly [name: string, value: string]

/** The place of a field in its message, and a keyed hash of its value: see fingerprints.ts. */
export type Fingerprint = readonly [place: string, hash: string]

/**
 * Why a body is not whole.
 *
 * - `missing`: the capture lacks bytes of it, or its framing is invalid.
 * - `truncated`: it is longer than the limit on kept bytes.
 * - `aborted`: its sender did not finish it.
 * - `partial`: the capture ended first.
 */
export const FLAWS = ['missing', 'truncated', 'aborted', 'partial'] as const
export type Flaw = (typeof FLAWS)[number]

/** In `masked`, beside the names of headers. */
export const MASKED_BODY = ':body'
export const MASKED_QUERY = ':query'

export interface Head {
  /** `1.0` or `1.1`. */
  readonly version: string
  /** In their order and spelling on the wire, with Content-Length and Transfer-Encoding. */
  readonly headers: readonly Header[]
  readonly beganAt: number
}

export interface RequestHead extends Head {
  readonly method: string
  /** As in the request line: usually a path and a query. */
  readonly target: string
}

export interface ResponseHead extends Head {
  readonly status: number
  readonly reason: string
}

/** What follows a head. */
export interface Content {
  /** Without the chunk framing, but still in its Content-Encoding. Only a prefix if there is a flaw. */
  readonly body: Buffer
  /** The size of the body, including the bytes that `body` lacks, as far as they are known. */
  readonly bodyBytes: number
  readonly trailers: readonly Header[]
  readonly flaw: Flaw | undefined
  /** The lower-case names of headers and trailers whose values are masked, and the two constants above. */
  readonly masked: readonly string[]
  /**
   * The fingerprints of masked values, and of values in clear text that may be masked elsewhere.
   */
  readonly fingerprints?: readonly Fingerprint[]
  readonly endedAt: number
}

export type HttpMessage = Head & Content
export type HttpRequest = RequestHead & Content
export type HttpResponse = ResponseHead & Content

export interface HttpConnection {
  readonly number: number
  /** host:port; empty if unknown. */
  readonly client: string
  readonly server: string
  /** The server's address on the other side of a NAT, host:port. */
  readonly aliases: readonly string[]
  /** The IP addresses of the server's machine, if the capture was made there. */
  readonly hosts: readonly string[]
  readonly isTls: boolean
}

export interface Exchange {
  readonly connection: HttpConnection
  readonly request: HttpRequest
  /** The final response; undefined if none was captured. Interim ones such as `100 Continue` are left out. */
  readonly response: HttpResponse | undefined
}

/** scheme://authority, as a request to a proxy has it. */
const ORIGIN = /^https?:\/\/(?:[^/?]*@)?([^/?]*)/i

/** The values of a header, joined by commas; undefined if it is absent. @param name in lower case */
export function headerOf(headers: readonly Header[], name: string): string | undefined {
  let joined: string | undefined
  for (const [given, value] of headers) {
    if (given.length !== name.length || given.toLowerCase() !== name) continue
    joined = joined === undefined ? value : `${joined}, ${value}`
  }
  return joined
}

/** The host that a request names, with the port if it has one. */
export function hostOf({ target, headers }: RequestHead): string {
  return ORIGIN.exec(target)?.[1] ?? headerOf(headers, 'host') ?? ''
}

/** The path and the query. */
export function pathAndQueryOf({ target }: RequestHead): string {
  const rest = target.replace(ORIGIN, '')
  return rest === target || rest.startsWith('/') ? rest : `/${rest}`
}

export function pathOf(request: RequestHead): string {
  return pathAndQueryOf(request).split('?', 1)[0]!
}

/** Without the question mark. */
export function queryOf({ target }: RequestHead): string {
  const at = target.indexOf('?')
  return at === -1 ? '' : target.slice(at + 1)
}

/** From the last byte of the request to the last byte of the response; NaN without a response. */
export function latencyOf({ request, response }: Exchange): number {
  return response === undefined ? Number.NaN : Math.max(0, response.endedAt - request.endedAt)
}

const READING: ReadonlySet<string> = new Set(['GET', 'HEAD', 'OPTIONS', 'TRACE', 'QUERY'])

/** Whether the method may change the server's state. */
export function isWriting(method: string): boolean {
  return !READING.has(method)
}

/** Whether the final response is still to come. */
export function isInterim(status: number): boolean {
  return status < 200 && status !== 101
}

/** Whether a final response can have a body. */
export function hasBody(method: string, status: number): boolean {
  return method !== 'HEAD' && status !== 204 && status !== 304 && !isSwitch(method, status)
}

/** Whether another protocol follows this response. */
export function isSwitch(method: string, status: number): boolean {
  return status === 101 || (method === 'CONNECT' && status >= 200 && status < 300)
}

/** Decodes a start line or a header as UTF-8, for people to read. */
export function readable(latin1: string): string {
  return /[\u0080-\u00ff]/.test(latin1) ? Buffer.from(latin1, 'latin1').toString() : latin1
}

/** Roughly the memory that a header occupies besides its text. */
export const FIELD_BYTES = 100

/** Roughly the memory that a message occupies. */
export function weightOf({ headers, trailers, body }: HttpMessage): number {
  let bytes = 400 + body.length
  // Hot: destructuring would allocate an iterator for each header.
  for (const header of headers) bytes += FIELD_BYTES + header[0].length + header[1].length
  for (const trailer of trailers) bytes += FIELD_BYTES + trailer[0].length + trailer[1].length
  return bytes
}

export function isEventStream({ headers }: Pick<Head, 'headers'>): boolean {
  return /event-stream/i.test(headerOf(headers, 'content-type') ?? '')
}
