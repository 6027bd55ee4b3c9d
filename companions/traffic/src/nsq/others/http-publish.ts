// Translates `POST /pub` and `/mpub` into the TCP command with the same effect.

import { MAX_HEADERS_BYTES, parseDuration, withHeaders } from '@tsq/protocol'

import type { RequestHead } from '../../http/exchange.ts'
import type { Body } from '../body.ts'
import type { CommandName } from '../command-names.ts'

const LF = 0x0a
const SIZE_BYTES = 4
/** A request through a proxy has an absolute URL. */
const TARGET = /^(?:https?:\/\/[^/?]*)?(\/[^?]*)\?(.*)$/i
/** HTTP headers with this prefix become headers of the message. */
const HEADER_PREFIX = 'x-nsqext-'
/** The headers are repeated for each message of a batch; nsqd refuses far less than this. */
const MAX_REPEATED_BYTES = 64 << 20

/** A longer name is invalid, and stays so. */
const MAX_CHANNEL_CHARS = 100

export interface HttpPublish {
  readonly command: CommandName
  readonly topic: string
  /** In microseconds, or NaN. */
  readonly delay: number
  /** The only channel that gets it; empty for all. */
  readonly channel: string
}

/** Returns undefined if the request publishes nothing. Otherwise `body` becomes the body of the command. */
export function translatePublish(head: RequestHead, body: Body): HttpPublish | undefined {
  const [, path = '', query] = TARGET.exec(head.target) ?? []
  const name = path.replace(/%([0-9a-f]{2})/gi, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  )
  const isPost = head.method === 'POST' || head.method === 'PUT'
  if (!isPost || (name !== '/pub' && name !== '/mpub')) return undefined
  const parameters = new URLSearchParams(query)
  const topic = parameters.get('topic') ?? ''
  const isBatch = name === '/mpub'
  const bytes = body.isWhole ? bytesOf(body) : undefined
  const headers =
    bytes && headersOf(head, parameters, isBatch ? ['key', 'ttl'] : ['key', 'id', 'ttl'])
  if (!isBatch) {
    if (headers !== undefined) setBody(body, withHeaders(headers, bytes!))
    const delay = delayOf(parameters.get('defer'))
    const plain = Number.isNaN(delay) ? 'PUB' : 'DPUB'
    const command = headers === undefined ? plain : 'PUB_EXT'
    return {
      command,
      topic,
      delay,
      channel: parameters.get('channel')?.slice(0, MAX_CHANNEL_CHARS) ?? '',
    }
  }
  // nsqd ignores `defer` here, and takes any other value of `binary` for true.
  const publish = { command: 'MPUB', topic, delay: Number.NaN, channel: '' } as const
  const isText = ['false', '0'].includes(parameters.get('binary') ?? 'false')
  const messages = bytes && (isText ? splitLines(bytes) : splitBatch(bytes))
  if (messages === undefined) {
    // Text is not a batch, so its first bytes must not be read as a count.
    if (isText) body.end = body.start
    return publish
  }
  if (messages.length === 0) return undefined
  const hasHeaders = headers !== undefined && headers.length * messages.length < MAX_REPEATED_BYTES
  setBody(body, batchOf(hasHeaders ? messages.map((one) => withHeaders(headers, one)) : messages))
  return hasHeaders ? { ...publish, command: 'MPUB_EXT' } : publish
}

function bytesOf({ source, start, end }: Body): Buffer {
  return Buffer.from(source.buffer, source.byteOffset + start, end - start)
}

function setBody(body: Body, bytes: Buffer): void {
  body.set(bytes, 0, bytes.length)
}

/** Milliseconds, or for tsq's nsqd a duration. NaN for none, and for one that nsqd refuses. */
function delayOf(text: string | null): number {
  if (text === null) return Number.NaN
  const ms = /^[+-]?\d+$/.test(text) ? Number(text) : Math.floor(parseDuration(text) ?? -1)
  return ms < 0 ? Number.NaN : ms * 1_000
}

/** The message headers that tsq's nsqd takes from a request, as JSON. */
function headersOf(
  { headers }: RequestHead,
  parameters: URLSearchParams,
  names: readonly string[],
): Buffer | undefined {
  const found = new Map<string, string>()
  for (const [given, latin1] of headers) {
    const name = given.toLowerCase()
    if (!name.startsWith(HEADER_PREFIX)) continue
    const key = name.slice(HEADER_PREFIX.length)
    const value = Buffer.from(latin1, 'latin1').toString()
    found.set(key, found.has(key) ? `${found.get(key)}, ${value}` : value)
  }
  for (const name of names) {
    const value = parameters.get(name)
    if (value === null) continue
    const ms = name === 'ttl' ? parseDuration(value) : undefined
    found.set(`##${name}`, ms === undefined ? value : String(Math.round(ms)))
  }
  if (found.size === 0) return undefined
  const json = Buffer.from(JSON.stringify(Object.fromEntries(found)))
  // tsq's nsqd refuses longer headers, and NSQ's ignores them.
  return json.length > MAX_HEADERS_BYTES ? undefined : json
}

/** Empty lines are not messages. */
function splitLines(text: Buffer): Buffer[] {
  const lines: Buffer[] = []
  for (let from = 0; from < text.length;) {
    const lf = text.indexOf(LF, from)
    const end = lf === -1 ? text.length : lf
    if (end > from) lines.push(text.subarray(from, end))
    from = end + 1
  }
  return lines
}

/** Like nsqd, it reads as many messages as the count says and ignores the rest. Undefined if nsqd refuses it. */
function splitBatch(batch: Buffer): Buffer[] | undefined {
  const count = batch.length < SIZE_BYTES ? 0 : batch.readUInt32BE(0)
  const messages: Buffer[] = []
  for (let at = SIZE_BYTES; messages.length < count && at + SIZE_BYTES <= batch.length;) {
    const from = at + SIZE_BYTES
    at = from + batch.readUInt32BE(at)
    if (at <= batch.length) messages.push(batch.subarray(from, at))
  }
  return count > 0 && messages.length === count ? messages : undefined
}

/** batch => count(int32) (size(int32) body)* */
function batchOf(messages: readonly Buffer[]): Buffer {
  const length = messages.reduce((sum, one) => sum + SIZE_BYTES + one.length, SIZE_BYTES)
  const batch = Buffer.allocUnsafe(length)
  let at = batch.writeUInt32BE(messages.length)
  for (const message of messages) {
    at = batch.writeUInt32BE(message.length, at)
    at += message.copy(batch, at)
  }
  return batch
}
