// Hot: gives each message of a pool an id of the library's own, by which nsqd recognizes a resend.
// The ids are added when a publish is first written, so an nsqd without headers costs nothing.

import { randomUUID } from 'node:crypto'

import { fallbackIdOf, HEADERS_LENGTH_BYTES, MAX_HEADERS_BYTES } from '@tsq/protocol'

/** A command as it is written. */
export interface Form {
  /** The command line, its LF included. */
  readonly head: Buffer
  /** One body, or those of an MPUB. */
  readonly bodies: Uint8Array | readonly Uint8Array[]
  readonly bodyBytes: number
}

const EMPTY_HEADERS_BYTES = '{}'.length
/** What an id adds to a message that has no other header. */
export const OWN_ID_BYTES = HEADERS_LENGTH_BYTES + `${headersStart(randomId())}}`.length

/** The command line of the latest single message, since programs mostly publish to the same topic. */
let last = { topic: '', head: Buffer.alloc(0) }

/**
 * Returns the same command with an id in each message. Undefined if its headers leave no room.
 *
 * @param hasHeaders whether the bodies of `form` begin with headers.
 * @param delayMs the delay of a DPUB, which has no form with headers.
 * @param idAt gives the id of the command's message with this index.
 */
export function withOwnIds(
  { head, bodies }: Form,
  topic: string,
  hasHeaders: boolean,
  delayMs: number | undefined,
  idAt: (index: number) => string,
): Form | undefined {
  if (bodies instanceof Uint8Array) {
    const body = hasHeaders ? addToHeaders(bodies, idAt(0)) : addHeaders(bodies, idAt(0), delayMs)
    if (topic !== last.topic) last = { topic, head: Buffer.from(`PUB_EXT ${topic}\n`, 'latin1') }
    return body && { head: last.head, bodies: body, bodyBytes: body.length }
  }
  const all: Buffer[] = []
  let bodyBytes = 0
  for (const one of bodies) {
    const id = idAt(all.length)
    const body = hasHeaders ? addToHeaders(one, id) : addHeaders(one, id, undefined)
    if (body === undefined) return undefined
    all.push(body)
    bodyBytes += body.length
  }
  const line = hasHeaders ? head : Buffer.from(`MPUB_EXT ${topic}\n`, 'latin1')
  return { head: line, bodies: all, bodyBytes }
}

export function randomId(): string {
  return fallbackIdOf(randomUUID())
}

function headersStart(id: string): string {
  return `{"##id":"${id}"`
}

function addHeaders(body: Uint8Array, id: string, delayMs: number | undefined): Buffer {
  const headers = headersStart(id) + (delayMs === undefined ? '}' : `,"##defer":"${delayMs}"}`)
  return joined(headers.length, headers, body)
}

/** @param message the length of its headers, those headers, and its body. */
function addToHeaders(message: Uint8Array, id: string): Buffer | undefined {
  const formerBytes = (message[0]! << 8) | message[1]!
  // This takes the place of the opening brace.
  const start = headersStart(id) + (formerBytes > EMPTY_HEADERS_BYTES ? ',' : '')
  const headersBytes = start.length + formerBytes - 1
  if (headersBytes > MAX_HEADERS_BYTES) return undefined
  return joined(headersBytes, start, message.subarray(HEADERS_LENGTH_BYTES + 1))
}

function joined(headersBytes: number, start: string, rest: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(HEADERS_LENGTH_BYTES + start.length + rest.length)
  bytes.writeUInt16BE(headersBytes, 0)
  bytes.write(start, HEADERS_LENGTH_BYTES, 'latin1')
  bytes.set(rest, HEADERS_LENGTH_BYTES + start.length)
  return bytes
}
