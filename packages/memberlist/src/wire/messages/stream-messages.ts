// The TCP messages. A connection carries one message in each direction.

import {
  MAX_INFLATED_STREAM_BYTES,
  MAX_PUSH_PULL_MEMBERS,
  MAX_USER_BYTES,
  MessageType,
} from '../constants.ts'
import { decompress } from '../layers/compression.ts'
import {
  type Ack,
  ackBody,
  compressedBody,
  errorBody,
  type Ping,
  pingBody,
  type PushPullHeader,
  pushPullHeaderBody,
  type PushPullRecord,
  pushPullRecordBody,
  userHeaderBody,
} from './bodies.ts'
import { Reader } from './msgpack.ts'
import { WireError } from '../wire-error.ts'

export interface PushPull {
  /** Whether this sync is a join rather than a periodic one. */
  readonly join: boolean
  readonly records: readonly PushPullRecord[]
  readonly userState: Uint8Array
}

export type StreamMessage =
  | { readonly kind: 'pushPull'; readonly pushPull: PushPull }
  | { readonly kind: 'ping'; readonly ping: Ping }
  | { readonly kind: 'ack'; readonly ack: Ack }
  | { readonly kind: 'user'; readonly bytes: Buffer }
  | { readonly kind: 'error'; readonly text: string }

// pushPull => header  record...  user state
export function encodePushPull({ join, records, userState }: PushPull): Buffer {
  const header = { join, nodes: records.length, userStateLen: userState.length }
  return Buffer.concat([
    pushPullHeaderBody.encode(header),
    ...records.map((record) => pushPullRecordBody.encode(record)),
    userState,
  ])
}

export function encodeStreamUser(bytes: Uint8Array): Buffer {
  return Buffer.concat([userHeaderBody.encode({ userMsgLen: bytes.length }), bytes])
}

/** Parses one message incrementally. */
export class StreamMessageReader {
  #at = 1
  #header: PushPullHeader | undefined
  readonly #records: PushPullRecord[] = []

  /**
   * @param bytes all input so far. The result borrows from it.
   * @returns `undefined` while more bytes are needed
   * @throws {WireError}
   */
  read(bytes: Buffer): StreamMessage | undefined {
    if (bytes.length === 0) return undefined
    if (bytes[0] !== MessageType.compressed) return this.#readPlain(bytes)
    if (compressedBody.read(new Reader(bytes, 1)) === undefined) return undefined
    return readWhole(decompress(bytes, MAX_INFLATED_STREAM_BYTES))
  }

  #readPlain(bytes: Buffer): StreamMessage | undefined {
    const type = bytes[0]!
    const reader = new Reader(bytes, this.#at)
    if (type === MessageType.pushPull) return this.#readPushPull(bytes, reader)
    if (type === MessageType.ping) {
      const ping = pingBody.read(reader)
      return ping && { kind: 'ping', ping }
    }
    if (type === MessageType.ack) {
      const ack = ackBody.read(reader)
      return ack && { kind: 'ack', ack }
    }
    if (type === MessageType.error) {
      const error = errorBody.read(reader)
      return error && { kind: 'error', text: error.error }
    }
    if (type === MessageType.user) {
      const header = userHeaderBody.read(reader)
      const user = header && take(bytes, reader.at, header.userMsgLen)
      return user && { kind: 'user', bytes: user }
    }
    throw new WireError(`invalid stream message type ${type}`)
  }

  /** Keeps its position between calls, so that each record is parsed only once. */
  #readPushPull(bytes: Buffer, reader: Reader): StreamMessage | undefined {
    if (this.#header === undefined) {
      this.#header = pushPullHeaderBody.read(reader)
      if (this.#header === undefined) return undefined
      this.#at = reader.at
    }
    const { join, nodes, userStateLen } = this.#header
    if (nodes > MAX_PUSH_PULL_MEMBERS) {
      throw new WireError(`a table of ${nodes} members > ${MAX_PUSH_PULL_MEMBERS}`)
    }
    while (this.#records.length < nodes) {
      const record = pushPullRecordBody.read(reader)
      if (record === undefined) return undefined
      this.#records.push(record)
      this.#at = reader.at
    }
    const userState = take(bytes, this.#at, userStateLen)
    return userState && { kind: 'pushPull', pushPull: { join, records: this.#records, userState } }
  }
}

/** @throws {WireError} */
function readWhole(bytes: Buffer): StreamMessage {
  if (bytes[0] === MessageType.compressed) throw new WireError('compressed twice')
  const message = new StreamMessageReader().read(bytes)
  if (message === undefined) throw new WireError('a stream message is truncated')
  return message
}

function take(bytes: Buffer, at: number, length: number): Buffer | undefined {
  if (length > MAX_USER_BYTES) throw new WireError(`${length} user bytes > ${MAX_USER_BYTES}`)
  return at + length > bytes.length ? undefined : bytes.subarray(at, at + length)
}
