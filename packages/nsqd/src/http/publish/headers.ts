// Headers of messages that are published over HTTP.

import type { FullFilters, Publisher } from '@tsq/broker'
import { headerText, HttpError, type HttpRequest } from '@tsq/daemon'
import {
  HeaderError,
  HeaderFinder,
  HEADERS_LENGTH_BYTES,
  MAX_HEADERS_BYTES,
  readUint32,
  withHeaders,
} from '@tsq/protocol'

import { checkDelay, checkExtMessage, publishExtMessage } from '../../session/ext-message.ts'
import { SIZE_BYTES } from '../../session/input.ts'
import type { Reader } from '../spec/parameter.ts'
import type { Batch } from './mpub-body.ts'

/** The prefix of HTTP headers that become message headers. */
const PREFIX = 'x-nsqext-'
const TRACE_CONTEXT = new Set(['traceparent', 'tracestate', 'baggage'])

export interface PublishLimits {
  readonly maxMsgSize: number
  readonly maxBodySize: number
  maxDeferMs(topic: string): number
}

/** A query parameter that becomes one message header, or has several. */
export type HeaderParameter =
  | { readonly header: string; readonly read: Reader<string | undefined> }
  | { readonly header?: undefined; readonly read: Reader<Record<string, string> | undefined> }

/**
 * Adds a request's headers to its content. Undefined if there are none. The trace context is left out if it does not fit,
 * since tracing must not fail a publish.
 *
 * @throws what `add` throws without the trace context.
 */
export function withHeadersOf<Content, Extended>(
  request: HttpRequest,
  parameters: readonly HeaderParameter[],
  keepsTrace: boolean,
  content: Content,
  limits: PublishLimits,
  topic: string,
  add: (headers: Buffer, content: Content, limits: PublishLimits, topic: string) => Extended,
): Extended | undefined {
  const headers = headersFor(request, parameters, keepsTrace)
  try {
    return headers && add(headers, content, limits, topic)
  } catch (error) {
    if (!keepsTrace || !(error instanceof HttpError)) throw error
    return withHeadersOf(request, parameters, false, content, limits, topic, add)
  }
}

/**
 * Builds the message headers, as JSON, from a request's `x-nsqext-` headers and query parameters. Undefined if there are
 * none.
 *
 * @param keepsTrace whether to copy the W3C trace context headers too.
 */
function headersFor(
  request: HttpRequest,
  parameters: readonly HeaderParameter[],
  keepsTrace: boolean,
): Buffer | undefined {
  const entries: [name: string, value: string][] = []
  const { headers } = request
  for (const name of Object.keys(headers)) {
    if (name.startsWith(PREFIX)) entries.push([name.slice(PREFIX.length), textOf(headers[name])])
    else if (keepsTrace && TRACE_CONTEXT.has(name)) entries.push([name, textOf(headers[name])])
  }
  for (const { header, read } of parameters) {
    const value = read(request)
    if (typeof value === 'string') entries.push([header!, value])
    else if (value !== undefined) entries.push(...Object.entries(value))
  }
  return entries.length === 0 ? undefined : Buffer.from(JSON.stringify(Object.fromEntries(entries)))
}

/** Node.js decodes header bytes as Latin-1. */
function textOf(value: string | readonly string[] | undefined): string {
  return headerText(Buffer.from([value ?? ''].flat().join(', '), 'latin1'))
}

/**
 * Encodes and validates a message in the PUB_EXT format.
 *
 * @throws {HttpError} 400 `INVALID_HEADER`, 413 `MSG_TOO_BIG`.
 */
export function extMessage(
  headers: Buffer,
  body: Buffer,
  limits: PublishLimits,
  topic: string,
): Buffer {
  // Their length must fit its field before they can be validated.
  if (headers.length > MAX_HEADERS_BYTES)
    throw new HttpError(
      400,
      `INVALID_HEADER headers too big ${headers.length} > ${MAX_HEADERS_BYTES}`,
    )
  const message = withHeaders(headers, body)
  if (message.length > limits.maxMsgSize) throw new HttpError(413, 'MSG_TOO_BIG')
  try {
    const delayMs = checkExtMessage(message, 0, message.length)
    if (delayMs > 0) checkDelay(delayMs, limits.maxDeferMs(topic))
  } catch (error) {
    if (error instanceof HeaderError) throw new HttpError(400, `INVALID_HEADER ${error.message}`)
    throw error
  }
  return message
}

/** Messages that all get the same headers. */
export class ExtBatch {
  readonly #source: Buffer
  /** The headers, and room for the longest body. */
  readonly #message: Buffer
  readonly #headBytes: number

  /** @throws {HttpError} as {@link extMessage}, and 413 `BODY_TOO_BIG`: the headers count for each message. */
  constructor(
    { source, start, count }: Batch,
    headers: Buffer,
    limits: PublishLimits,
    topic: string,
  ) {
    this.#source = source
    this.#headBytes = HEADERS_LENGTH_BYTES + headers.length
    if (this.#headBytes * count + source.length > limits.maxBodySize) {
      throw new HttpError(413, 'BODY_TOO_BIG')
    }
    let longest = 1
    for (let i = 0, at = start; i < count; i++) {
      const bytes = readUint32(source, at)
      longest = Math.max(longest, bytes)
      at += SIZE_BYTES + bytes
    }
    this.#message = extMessage(headers, Buffer.alloc(longest), limits, topic)
    // A topic with deduplication would store only the first.
    if (count > 1 && new HeaderFinder('##id').find(headers, 0, headers.length)) {
      throw new HttpError(400, 'INVALID_HEADER header ##id is for a single message')
    }
  }

  /** Why any of the `count` messages from the offset `start` on is refused, if one is. */
  refusalBy(full: FullFilters, start: number, count: number): string | undefined {
    let reason: string | undefined
    for (let i = 0, at = start; i < count && reason === undefined; i++) {
      const body = at + SIZE_BYTES
      at = body + readUint32(this.#source, at)
      this.#source.copy(this.#message, this.#headBytes, body, at)
      reason = full.refusalOf(this.#message, 0, this.#headBytes + at - body, true)
    }
    return reason
  }

  /** Publishes the batch's messages between the offsets `start` and `end`. See `Intake.publishMany`. */
  publish(topic: Publisher, start: number, end: number, isContinued: boolean): number {
    const message = this.#message
    let from = Infinity
    for (let at = start; at < end;) {
      const body = at + SIZE_BYTES
      at = body + readUint32(this.#source, at)
      this.#source.copy(message, this.#headBytes, body, at)
      const messageEnd = this.#headBytes + at - body
      from = Math.min(
        from,
        publishExtMessage(topic, message, 0, messageEnd, undefined, isContinued),
      )
    }
    return from
  }
}
