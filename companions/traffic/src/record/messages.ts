// The messages in the body of a publish.

import { HEADERS_LENGTH_BYTES, withHeaders } from '@tsq/protocol'
import { parseJson } from '@tsq/daemon/json'

import type { CommandName } from '../nsq/command-names.ts'

interface Publish {
  readonly command: CommandName
  /** As on the wire. */
  readonly body: Buffer
}

/** One message of a publish. */
export interface RecordedMessage {
  readonly body: Buffer
  /** Undefined if the command carries no headers. */
  readonly headers?: Readonly<Record<string, unknown>> | undefined
}

/** The messages of a publish, without copying. Undefined if the body is malformed, in which case nsqd refused it. */
export function messagesIn(publish: Publish): readonly RecordedMessage[] | undefined {
  const { command, body } = publish
  // The common case: the publish itself has the shape of a message.
  if (command === 'PUB') return [publish]
  const bodies = isBatch(command) ? splitBatch(body) : [body]
  if (bodies === undefined || !hasHeaders(command)) {
    return bodies?.map((one) => ({ body: one, headers: undefined }))
  }
  const messages = bodies.map(parseWithHeaders)
  return messages.includes(undefined) ? undefined : (messages as RecordedMessage[])
}

/** Encodes messages as the body of that command. */
export function bodyOf(command: CommandName, messages: readonly RecordedMessage[]): Buffer {
  const parts = messages.map(({ body, headers }) =>
    hasHeaders(command) ? withHeaders(Buffer.from(JSON.stringify(headers ?? {})), body) : body,
  )
  if (!isBatch(command)) return Buffer.concat(parts)
  return Buffer.concat([
    int32(parts.length),
    ...parts.flatMap((part) => [int32(part.length), part]),
  ])
}

export function bytesIn(messages: readonly RecordedMessage[]): number {
  return messages.reduce((sum, { body }) => sum + body.length, 0)
}

function isBatch(command: CommandName): boolean {
  return command === 'MPUB' || command === 'MPUB_EXT'
}

function hasHeaders(command: CommandName): boolean {
  return command === 'PUB_EXT' || command === 'MPUB_EXT'
}

function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(value)
  return bytes
}

/** batch => count(int32) (size(int32) body)* */
function splitBatch(batch: Buffer): Buffer[] | undefined {
  if (batch.length < 4) return undefined
  const bodies: Buffer[] = []
  let at = 4
  while (at + 4 <= batch.length) {
    const size = batch.readUInt32BE(at)
    if (at + 4 + size > batch.length) return undefined
    bodies.push(batch.subarray(at + 4, at + 4 + size))
    at += 4 + size
  }
  return at === batch.length && bodies.length === batch.readUInt32BE(0) ? bodies : undefined
}

/** length(uint16) headers(JSON) body */
function parseWithHeaders(bytes: Buffer): RecordedMessage | undefined {
  if (bytes.length < HEADERS_LENGTH_BYTES) return undefined
  const bodyAt = HEADERS_LENGTH_BYTES + bytes.readUInt16BE(0)
  if (bodyAt > bytes.length) return undefined
  try {
    const headers: unknown = parseJson(bytes.toString('utf8', HEADERS_LENGTH_BYTES, bodyAt))
    if (typeof headers !== 'object' || headers === null) return undefined
    return { body: bytes.subarray(bodyAt), headers: headers as Record<string, unknown> }
  } catch {
    return undefined
  }
}
