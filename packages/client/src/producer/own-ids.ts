// Hot: gives each message of a pool an id of the library's own, by which nsqd recognizes a resend.
// An id is added while its message is copied to the connection's buffer, so it needs no allocation,
// and an nsqd without headers costs nothing.

import { randomInt, randomUUID } from 'node:crypto'

import {
  checkHeaders,
  fallbackIdOf,
  HEADERS_LENGTH_BYTES,
  MAX_HEADERS,
  MAX_HEADERS_BYTES,
  writeIdIndex,
} from '@tsq/protocol'

import type { CommandBuffer } from '../transport/command-buffer.ts'

/** The messages of a publish. They all have the same headers. */
export interface Form {
  /** One body, or those of an MPUB. */
  readonly bodies: Uint8Array | readonly Uint8Array[]
  /** Whether the bodies begin with headers. */
  readonly hasHeaders: boolean
  /** The delay of a DPUB, which has no form with headers. */
  readonly delayMs?: number
}

const ID_START = '{"##id":"'
const ID_AT = HEADERS_LENGTH_BYTES + ID_START.length
export const EMPTY_HEADERS_BYTES = '{}'.length
/** What an id adds to a message that has no other header. */
export const OWN_ID_BYTES = ID_AT + `${randomUUID()}"}`.length
/** What an id adds to other headers: all but the length and the braces, and a comma. */
const MEMBER_BYTES = OWN_ID_BYTES - HEADERS_LENGTH_BYTES - EMPTY_HEADERS_BYTES + 1
const MIN_MEMBER_BYTES = '"a":1,'.length
const COUNTER_DIGITS = 8
const COUNTER_LIMIT = 2 ** 30
const HEX_DIGITS = Buffer.from('0123456789abcdef')

/** Ids that differ only in a number. */
export class IdSeries {
  readonly #id: string
  readonly #writeNumber: typeof writeIdIndex
  /** Takes the place of a message's header length and opening brace. */
  readonly #beforeHeaders: Buffer
  /** The whole headers of a message that has no others, for the latest delay. */
  #alone: Buffer
  #delayMs: number | undefined

  private constructor(id: string, writeNumber: typeof writeIdIndex) {
    this.#id = id
    this.#writeNumber = writeNumber
    this.#beforeHeaders = prefixOf(id, ',')
    this.#alone = prefixOf(id, endFor(undefined))
  }

  /** The ids of a numbered batch, by index. */
  static ofBatch(batchId: string): IdSeries {
    return new IdSeries(batchId, writeIdIndex)
  }

  /** A random id whose first digits count. */
  static random(): IdSeries {
    return new IdSeries(fallbackIdOf(randomUUID()), writeCounter)
  }

  /** Writes one of the messages of `form` with its size, and with the id that has this number. */
  write(commandBuffer: CommandBuffer, form: Form, message: Uint8Array, number: number): void {
    const formerBytes = form.hasHeaders ? headersBytesOf(message) : 0
    const hasOthers = formerBytes > EMPTY_HEADERS_BYTES
    const prefix = hasOthers ? this.#beforeHeaders : this.#aloneFor(form.delayMs)
    const headersBytes = hasOthers
      ? formerBytes + MEMBER_BYTES
      : prefix.length - HEADERS_LENGTH_BYTES
    prefix[0] = headersBytes >> 8
    prefix[1] = headersBytes
    this.#writeNumber(prefix, ID_AT, number)
    const replaced = form.hasHeaders ? HEADERS_LENGTH_BYTES + (hasOthers ? 1 : formerBytes) : 0
    commandBuffer.prefixedBody(prefix, message, replaced)
  }

  #aloneFor(delayMs: number | undefined): Buffer {
    if (delayMs !== this.#delayMs) this.#alone = prefixOf(this.#id, endFor(delayMs))
    this.#delayMs = delayMs
    return this.#alone
  }
}

/** What takes ids from {@link assignIds}. */
export interface IdHolder {
  readonly messages: number
  series: IdSeries | undefined
  /** The number of its first message's id. */
  firstNumber: number
}

let series: IdSeries | undefined
let counter = 0

/** Gives the messages consecutive ids. The counter starts at a random value, which adds to the ids' randomness. */
export function assignIds(holder: IdHolder): void {
  if (series === undefined || counter >= COUNTER_LIMIT) {
    series = IdSeries.random()
    counter = randomInt(COUNTER_LIMIT)
  }
  holder.series = series
  holder.firstNumber = counter
  counter += holder.messages
}

/** How many bytes an id adds to each message. Infinity if their headers leave no room. */
export function idBytesFor({ bodies, hasHeaders, delayMs }: Form): number {
  if (!hasHeaders) return OWN_ID_BYTES + endFor(delayMs).length - 1
  const message = bodies instanceof Uint8Array ? bodies : bodies[0]!
  const formerBytes = headersBytesOf(message)
  if (formerBytes <= EMPTY_HEADERS_BYTES) return OWN_ID_BYTES - HEADERS_LENGTH_BYTES - formerBytes
  return hasRoomIn(message, MEMBER_BYTES) ? MEMBER_BYTES : Infinity
}

/** Whether a message's headers may have one more, of this size. */
export function hasRoomIn(message: Uint8Array, bytes: number): boolean {
  const formerBytes = headersBytesOf(message)
  if (formerBytes + bytes > MAX_HEADERS_BYTES) return false
  if (formerBytes < MAX_HEADERS * MIN_MEMBER_BYTES) return true
  const headers = Buffer.from(
    message.buffer,
    message.byteOffset + HEADERS_LENGTH_BYTES,
    formerBytes,
  )
  return checkHeaders(headers, 0, formerBytes) < MAX_HEADERS
}

function writeCounter(bytes: Uint8Array, start: number, number: number): void {
  for (let i = 0; i < COUNTER_DIGITS; i++)
    bytes[start + i] = HEX_DIGITS[(number >>> (4 * (COUNTER_DIGITS - 1 - i))) & 15]!
}

export function headersBytesOf(message: Uint8Array): number {
  return (message[0]! << 8) | message[1]!
}

/** What follows the id in the headers of a message that had none. */
function endFor(delayMs: number | undefined): string {
  return delayMs === undefined ? '}' : `,"##defer":"${delayMs}"}`
}

/** Leaves room for the headers' length. */
function prefixOf(id: string, end: string): Buffer {
  return Buffer.from(`\0\0${ID_START}${id}"${end}`, 'latin1')
}
