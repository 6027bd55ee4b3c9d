// The few bytes of NSQ V2 a load generator needs, written by hand and apart from `protocol`:
// a benchmark that shared the codec with the broker could not see a fault in it.

import { randomFillSync } from 'node:crypto'

export const FRAME_TYPE_ERROR = 1
export const FRAME_TYPE_MESSAGE = 2

/** size(4) type(4), then the data. */
export const FRAME_HEADER_BYTES = 8
/** Offsets in a message frame, from its size field. */
export const ID_AT = 18
export const BODY_AT = 34

// body => intended send time(float64, ns on the monotonic clock; 0 when unused)  sequence(uint32)  filler
export const BODY_TIME_AT = 0
export const BODY_SEQUENCE_AT = 8
export const MIN_BODY_BYTES = 12
/** nsqd's default limit. */
export const MAX_BODY_BYTES = 1024 * 1024

export const MAGIC = Buffer.from('  V2')
export const NOP = Buffer.from('NOP\n')

/** Enough for some hours. */
const DELAY_DIGITS = 8

const NO_ID = ' '.repeat(16)
/** The response to a message. The id is written after the first four bytes. */
export const FIN = `FIN ${NO_ID}\n`
export const REQ = `REQ ${NO_ID} 0\n`

/** Nanoseconds of CLOCK_MONOTONIC, which all processes and threads of a machine share. */
export function monotonicNs(): number {
  const [seconds, nanoseconds] = process.hrtime()
  return seconds * 1e9 + nanoseconds
}

/** IDENTIFY. Without feature negotiation the response is a plain OK. Requesting headers needs negotiation. */
export function identify(takesHeaders = false): Buffer {
  const asked = takesHeaders ? { feature_negotiation: true, extend_support: true } : {}
  const fields = { client_id: 'bench', user_agent: 'tsq-bench', ...asked }
  const body = Buffer.from(JSON.stringify(fields))
  return Buffer.concat([Buffer.from('IDENTIFY\n'), uint32(body.length), body])
}

export function subscribe(topic: string, channel: string): Buffer {
  return Buffer.from(`SUB ${topic} ${channel}\n`)
}

export function ready(count: number): Buffer {
  return Buffer.from(`RDY ${count}\n`)
}

/** A complete PUB, DPUB or MPUB, built once. Only its sequence numbers and delay change between sends. */
export interface PublishCommand {
  readonly bytes: Buffer
  readonly view: DataView
  /** Where the first body begins. */
  readonly bodyAt: number
  /** The distance between two bodies. */
  readonly stride: number
  /** Where the digits of a DPUB's delay begin. */
  readonly delayAt: number
  /** Offsets of the letter-encoded key from the start of a JSON body; undefined if the body is binary. */
  readonly keysAt: readonly number[] | undefined
}

// PUB  => "PUB " topic LF size(uint32) body
// DPUB => "DPUB " topic " " delay(ms, decimal) LF size(uint32) body
// MPUB => "MPUB " topic LF size(uint32) count(uint32) (size(uint32) body)*
export function publishCommand(
  topic: string,
  batch: number,
  bodyBytes: number,
  isDeferred = false,
): PublishCommand {
  const body = randomFillSync(Buffer.alloc(bodyBytes))
  body.fill(0, 0, MIN_BODY_BYTES)
  const stride = 4 + bodyBytes
  const messages = Buffer.concat(
    Array.from({ length: batch }, () => [uint32(bodyBytes), body]).flat(),
  )
  const single = isDeferred ? `DPUB ${topic} ${delayDigits(0)}\n` : `PUB ${topic}\n`
  const head =
    batch === 1
      ? Buffer.from(single)
      : Buffer.concat([Buffer.from(`MPUB ${topic}\n`), uint32(4 + messages.length), uint32(batch)])
  const bytes = Buffer.concat([head, messages])
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  return {
    bytes,
    view,
    bodyAt: head.length + 4,
    stride,
    delayAt: head.length - 1 - DELAY_DIGITS,
    keysAt: undefined,
  }
}

const HEADERS = Buffer.from('{"##key":"####"}')
const BEFORE_ID = '","id":"'
const AFTER_ID = '"}'

/**
 * Like {@link publishCommand}, with JSON bodies: `{"seq":"####","items":"…","id":"####"}`. The first `####` is the
 * sequence number and the second the key, both encoded as letters.
 *
 * @param hasHeaders whether each message has a header `##key` with the key.
 */
// PUB_EXT  => "PUB_EXT " topic LF message
// MPUB_EXT => "MPUB_EXT " topic LF size(uint32) count(uint32) message*
// message  => size(uint32) length(uint16) headers body
export function publishJsonCommand(
  topic: string,
  batch: number,
  bodyBytes: number,
  hasHeaders: boolean,
): PublishCommand {
  const before = '{"seq":"####","items":"'
  const filler = '.'.repeat(bodyBytes - before.length - BEFORE_ID.length - 4 - AFTER_ID.length)
  const body = Buffer.from(`${before}${filler}${BEFORE_ID}####${AFTER_ID}`)
  const length = Buffer.from([0, HEADERS.length])
  const headers = hasHeaders ? Buffer.concat([length, HEADERS]) : Buffer.alloc(0)
  const message = Buffer.concat([uint32(headers.length + bodyBytes), headers, body])
  const messages = Buffer.concat(Array.from({ length: batch }, () => message))
  const ext = hasHeaders ? '_EXT' : ''
  const head =
    batch === 1
      ? Buffer.from(`PUB${ext} ${topic}\n`)
      : Buffer.concat([
          Buffer.from(`MPUB${ext} ${topic}\n`),
          uint32(4 + messages.length),
          uint32(batch),
        ])
  const bytes = Buffer.concat([head, messages])
  const keysAt = [bodyBytes - AFTER_ID.length - 4]
  if (hasHeaders) keysAt.push(HEADERS.indexOf('#"}') - 3 - HEADERS.length)
  return {
    bytes,
    view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length),
    bodyAt: head.length + 4 + headers.length,
    stride: message.length,
    delayAt: 0,
    keysAt,
  }
}

/** How many sequence numbers can be written in letters. */
export const MAX_ENCODED_SEQUENCE = 2 ** 20

/** Four letters of five bits each, none of which JSON would escape. */
export function lettersOf(sequence: number): number {
  const bits =
    (((sequence >> 15) & 31) << 24) |
    (((sequence >> 10) & 31) << 16) |
    (((sequence >> 5) & 31) << 8) |
    (sequence & 31)
  return 0x60606060 | bits
}

export function sequenceOf(letters: number): number {
  return (
    (((letters >> 24) & 31) << 15) |
    (((letters >> 16) & 31) << 10) |
    (((letters >> 8) & 31) << 5) |
    (letters & 31)
  )
}

// extension => 0(uint8)  |  4(uint8) length(uint16) headers
/** The bytes before the body, for a consumer that requested headers. */
export function extensionBytes(view: DataView, at: number): number {
  return view.getUint8(at) === 0 ? 1 : 3 + view.getUint16(at + 1)
}

/** A DPUB delay with a fixed number of digits. */
export function delayDigits(delayMs: number): string {
  return String(Math.max(0, Math.round(delayMs))).padStart(DELAY_DIGITS, '0')
}

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(value)
  return bytes
}
