// The bodies of all messages. Fields are listed in wire order.

import { Body, boolean, bytes, int, optional, text, uint16, uint32, uint8 } from './body.ts'
import { MessageType } from '../constants.ts'

/** The reply address. Old members omit it, and expect the reply at the packet's source address. */
export interface Source {
  readonly sourceAddr: Uint8Array
  readonly sourceNode: string
  readonly sourcePort: number
}

export interface Ping extends Source {
  readonly node: string
  readonly seqNo: number
}

export interface IndirectPing extends Source {
  /** Whether the prober wants a nack if the target does not respond. */
  readonly nack: boolean
  readonly node: string
  readonly port: number
  readonly seqNo: number
  readonly target: Uint8Array
}

export interface Ack {
  readonly payload: Uint8Array
  readonly seqNo: number
}

export interface Nack {
  readonly seqNo: number
}

/**
 * The body of `suspect` and `dead`. A `dead` whose `from` equals `node` means that the member left.
 */
export interface Accusation {
  readonly from: string
  readonly incarnation: number
  readonly node: string
}

export interface Alive {
  /** 4 bytes, or 16 for IPv6 and IPv4-mapped addresses. */
  readonly addr: Uint8Array
  readonly incarnation: number
  readonly meta: Uint8Array
  readonly node: string
  readonly port: number
  /** The protocol's minimum, maximum and current version, then the application's. */
  readonly vsn: Uint8Array
}

export interface PushPullHeader {
  readonly join: boolean
  readonly nodes: number
  readonly userStateLen: number
}

export interface PushPullRecord {
  readonly addr: Uint8Array
  readonly incarnation: number
  readonly meta: Uint8Array
  readonly name: string
  readonly port: number
  /** An index into `STATES`. */
  readonly state: number
  readonly vsn: Uint8Array
}

const source = {
  sourceAddr: optional(bytes),
  sourceNode: optional(text),
  sourcePort: optional(uint16),
}
const accusation = { from: text, incarnation: uint32, node: text }

export const pingBody = new Body<Ping>(MessageType.ping, { node: text, seqNo: uint32, ...source })

export const indirectPingBody = new Body<IndirectPing>(MessageType.indirectPing, {
  nack: boolean,
  node: text,
  port: uint16,
  seqNo: uint32,
  ...source,
  target: bytes,
})

export const ackBody = new Body<Ack>(MessageType.ack, { payload: bytes, seqNo: uint32 })
export const nackBody = new Body<Nack>(MessageType.nack, { seqNo: uint32 })
export const suspectBody = new Body<Accusation>(MessageType.suspect, accusation)
export const deadBody = new Body<Accusation>(MessageType.dead, accusation)

export const aliveBody = new Body<Alive>(MessageType.alive, {
  addr: bytes,
  incarnation: uint32,
  meta: bytes,
  node: text,
  port: uint16,
  vsn: bytes,
})

export const pushPullHeaderBody = new Body<PushPullHeader>(MessageType.pushPull, {
  join: boolean,
  nodes: int,
  userStateLen: int,
})

export const pushPullRecordBody = new Body<PushPullRecord>(undefined, {
  addr: bytes,
  incarnation: uint32,
  meta: bytes,
  name: text,
  port: uint16,
  state: int,
  vsn: bytes,
})

/** Precedes a user message over TCP. Over UDP the payload directly follows the type byte. */
export const userHeaderBody = new Body<{ readonly userMsgLen: number }>(MessageType.user, {
  userMsgLen: int,
})

export const compressedBody = new Body<{ readonly algo: number; readonly buf: Uint8Array }>(
  MessageType.compressed,
  { algo: uint8, buf: bytes },
)

export const errorBody = new Body<{ readonly error: string }>(MessageType.error, { error: text })
