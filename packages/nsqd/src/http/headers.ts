// Headers of messages that are published over HTTP.

import type { Publisher } from '@tsq/broker'
import { HttpError, type HttpRequest } from '@tsq/daemon'
import {
  HeaderError,
  HeaderFinder,
  HEADERS_LENGTH_BYTES,
  parseDuration,
  readUint32,
  withHeaders,
} from '@tsq/protocol'

import type { NsqdOptions } from '../options/options.ts'
import { checkHeaded, publishHeaded } from '../session/headed-message.ts'
import type { Batch } from './mpub-body.ts'

const SIZE_BYTES = 4
/** Begins the HTTP headers that become headers of the message. */
const PREFIX = 'x-nsqext-'
const TRACE_CONTEXT = new Set(['traceparent', 'tracestate', 'baggage'])

/**
 * The headers that a request gives its messages, as JSON: its own that begin with `x-nsqext-`, and some parameters. Undefined if
 * it gives none.
 *
 * @param parameters each is for the header with `##` before its name.
 * @param keepsTrace whether to take its trace context too.
 */
export function headersFor(
  request: HttpRequest,
  parameters: readonly ('key' | 'id' | 'ttl')[],
  keepsTrace: boolean,
): Buffer | undefined {
  const entries: [name: string, value: string][] = []
  for (const [name, value] of Object.entries(request.headers)) {
    if (name.startsWith(PREFIX)) entries.push([name.slice(PREFIX.length), textOf(value)])
    else if (keepsTrace && TRACE_CONTEXT.has(name)) entries.push([name, textOf(value)])
  }
  for (const name of parameters) {
    const value = request.query.get(name)
    if (value !== undefined) entries.push([`##${name}`, name === 'ttl' ? inMs(value) : value])
  }
  return entries.length === 0 ? undefined : Buffer.from(JSON.stringify(Object.fromEntries(entries)))
}

/** Node.js takes the bytes of headers for Latin-1. */
function textOf(value: string | readonly string[] | undefined): string {
  return Buffer.from([value ?? ''].flat().join(', '), 'latin1').toString()
}

/** `30s`, or milliseconds. What is neither is refused with the other headers. */
function inMs(text: string): string {
  const ms = parseDuration(text)
  return ms === undefined ? text : String(Math.round(ms))
}

/**
 * A message as PUB_EXT sends it.
 *
 * @throws {HttpError} 400 `INVALID_HEADER`, 413 `MSG_TOO_BIG`.
 */
export function headedMessage(headers: Buffer, body: Buffer, options: NsqdOptions): Buffer {
  const message = withHeaders(headers, body)
  if (message.length > options.maxMsgSize) throw new HttpError(413, 'MSG_TOO_BIG')
  try {
    checkHeaded(message, 0, message.length, options)
  } catch (error) {
    if (error instanceof HeaderError) throw new HttpError(400, `INVALID_HEADER ${error.message}`)
    throw error
  }
  return message
}

/** Messages that all get the same headers. */
export class HeadedBatch {
  readonly #source: Buffer
  /** The headers, and room for the longest body. */
  readonly #message: Buffer
  readonly #headBytes: number

  /** @throws {HttpError} as {@link headedMessage}, and 413 `BODY_TOO_BIG`: the headers count for each message. */
  constructor({ source, start, count }: Batch, headers: Buffer, options: NsqdOptions) {
    this.#source = source
    this.#headBytes = HEADERS_LENGTH_BYTES + headers.length
    if (this.#headBytes * count + source.length > options.maxBodySize) {
      throw new HttpError(413, 'BODY_TOO_BIG')
    }
    let longest = 1
    for (let i = 0, at = start; i < count; i++) {
      const bytes = readUint32(source, at)
      longest = Math.max(longest, bytes)
      at += SIZE_BYTES + bytes
    }
    this.#message = headedMessage(headers, Buffer.alloc(longest), options)
    // A topic that takes no duplicates would store only the first.
    if (count > 1 && new HeaderFinder('##id').find(headers, 0, headers.length)) {
      throw new HttpError(400, 'INVALID_HEADER header ##id is for a single message')
    }
  }

  /** Publishes the messages that are in the batch from `start` to `end`. Otherwise as `Intake.publishMany`. */
  publish(topic: Publisher, start: number, end: number, isContinued: boolean): number {
    const message = this.#message
    let from = Infinity
    for (let at = start; at < end;) {
      const body = at + SIZE_BYTES
      at = body + readUint32(this.#source, at)
      this.#source.copy(message, this.#headBytes, body, at)
      const messageEnd = this.#headBytes + at - body
      from = Math.min(from, publishHeaded(topic, message, 0, messageEnd, 0, isContinued))
    }
    return from
  }
}
