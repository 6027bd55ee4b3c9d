// A recording, .tsqrec. Numbers are little-endian; times are nanoseconds since 1970.
//
// file => "TREC0001" length(uint32) header(JSON) block*
// block => "TRB1" length(uint32) CRC-32C(uint32) records(uint32) first time(int64) record*
// record => size(uint32, counts what follows) kind(uint8) 0(uint8) content
//
// kind 1, topic      => number(uint16) name
// kind 2, connection => number(uint32) client LF nsqd LF client_id
// kind 3, publish    => sequence(uint64) time(int64) connection(uint32) topic(uint16) delay in ms(uint32) command(uint8) body as on the wire
// kind 4, outcome    => first sequence(uint64) how many(uint32) error code, empty for OK
// kind 5, note       => time(int64) text
// kind 6, next PUB   => microseconds since the publish before it(uint32) connection(uint32) topic(uint16) body
// kind 7, server     => JSON: what else is known about the nsqd of the connections that follow in the block
// kind 8, exchange   => connection(uint32) JSON length(uint32) request body length(uint32) JSON request-body response-body
// kind 9, channel    => name: the next publish went to this channel only
//
// A recording whose header has "protocol": "http" holds exchanges instead of publishes, in the order in which they
// ended. Their JSON is a line of `tsq recording cat` without the connection and the bodies: see http/exchange-json.ts.
//
// Readers skip kinds that they do not know. Every note reports a loss.
//
// A next PUB is the compact form that most publishes use: it has no delay, and its sequence number follows that of the
// previous publish in the block.
//
// Each block defines its own topics and connections, so damage to one block affects no other.

import type { CommandName } from '../../nsq/command-names.ts'

export const FILE_MAGIC = 'TREC0001'
export const BLOCK_MAGIC = Buffer.from('TRB1')
export const BLOCK_HEADER_BYTES = 24
export const RECORD_HEADER_BYTES = 6

export const TOPIC = 1
export const CONNECTION = 2
export const PUBLISH = 3
export const OUTCOME = 4
export const NOTE = 5
export const NEXT_PUB = 6
export const SERVER = 7
export const EXCHANGE = 8
export const CHANNEL = 9

/** The size of the fields before the body of a publish. */
export const PUBLISH_BYTES = 27
/** The size of the fields before the body of a "next PUB", the compact form of a publish. */
export const NEXT_PUB_BYTES = 10
/** The size of the fields before the code of an outcome. */
export const OUTCOME_BYTES = 12
/** The size of the fields before the JSON of an exchange. */
export const EXCHANGE_BYTES = 12
export const NO_DELAY = 0xffff_ffff
/** Indexed by the command byte of a publish. */
export const PUBLISH_COMMANDS: readonly CommandName[] = [
  'PUB',
  'MPUB',
  'DPUB',
  'PUB_EXT',
  'MPUB_EXT',
]

const WORD = 2 ** 32

/** Like `writeUInt32LE`, but without range checks. {@link readUint32} is its counterpart. */
export function writeUint32(target: Uint8Array, offset: number, value: number): void {
  target[offset] = value
  target[offset + 1] = value >>> 8
  target[offset + 2] = value >>> 16
  target[offset + 3] = value >>> 24
}

export function readUint32(source: Uint8Array, offset: number): number {
  return (
    (source[offset]! |
      (source[offset + 1]! << 8) |
      (source[offset + 2]! << 16) |
      (source[offset + 3]! << 24)) >>>
    0
  )
}

/** Writes microseconds as nanoseconds, which a double can't hold. */
export function writeTime(target: Buffer, offset: number, microseconds: number): void {
  const low = (microseconds % WORD) * 1_000
  const high = Math.floor(microseconds / WORD) * 1_000 + Math.floor(low / WORD)
  target.writeUInt32LE(low % WORD, offset)
  target.writeUInt32LE(high, offset + 4)
}

/** Reads nanoseconds as microseconds. */
export function readTime(source: Buffer, offset: number): number {
  const high = source.readUInt32LE(offset + 4)
  const low = source.readUInt32LE(offset)
  return Math.floor(high / 1_000) * WORD + Math.floor(((high % 1_000) * WORD + low) / 1_000)
}

export function writeSequence(target: Buffer, offset: number, sequence: number): void {
  target.writeUInt32LE(sequence % WORD, offset)
  target.writeUInt32LE(Math.floor(sequence / WORD), offset + 4)
}

export function readSequence(source: Buffer, offset: number): number {
  return source.readUInt32LE(offset + 4) * WORD + source.readUInt32LE(offset)
}

export interface RecordingHeader {
  /** When recording began, such as `2026-12-23T16:41:44.000Z`. */
  readonly started: string
  /** Where it was recorded: an interface, or files. */
  readonly source: string
  /** Absent for NSQ. */
  readonly protocol?: 'http'
  readonly filter?: string
  /** The fields of bodies that are masked. */
  readonly redacted?: readonly string[]
}

export function encodeFileHeader(header: RecordingHeader): Buffer {
  const json = Buffer.from(JSON.stringify(header))
  const length = Buffer.alloc(4)
  length.writeUInt32LE(json.length)
  return Buffer.concat([Buffer.from(FILE_MAGIC), length, json])
}
