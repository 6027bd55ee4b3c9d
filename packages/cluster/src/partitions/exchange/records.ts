// What a relay and a leader send each other. New fields must be optional, and a new kind needs a feature.
//
// batch  => size(uint8) node record...
// record => kind(uint8) watch(uint32) size(uint32) size(uint32) JSON payload

import type { ConsumerSummary, LeaseHolder, RequeueKind } from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'

import * as json from '../../json-codec.ts'
import type { Settings } from '../catalog/changes.ts'
import { SETTINGS } from '../peers/messages.ts'
import {
  HOLDER,
  LEASE_CALL,
  type LeaseCall,
  MOVED,
  type Moved,
  REQUEUE_KIND,
} from './lease-formats.ts'

/** A relay delivers the messages of a fetch within this time of sending it, or not at all. */
export const FETCH_MS = 1_000
/** On a slow link it allows up to this time, and adds the difference to the message timeout that it asks for. */
export const SLOW_FETCH_MS = 4_000
/** A relay repeats its watches at this interval. */
export const REFRESH_MS = 5_000

const WATCH_OFFSET = 1
const JSON_SIZE_OFFSET = 5
const PAYLOAD_SIZE_OFFSET = 9
const HEADER_BYTES = 13

/** Names one of a topic's logs on a node. It has exactly one of the two fields. */
export interface Source {
  readonly shard?: number | undefined
  /** One of the node's `earlierLogs`. */
  readonly log?: number | undefined
}

/** Asks for offers. A `count` of 0 ends that. */
export interface Watch extends ConsumerSummary, Source {
  readonly topic: string
  readonly channel: ChannelName
  /** Where the channel begins, if the watch creates it. */
  readonly from: string | undefined
  /** If `from` is a message id: when the message was published. */
  readonly fromMs?: number | undefined
  /** The overrides of an ephemeral channel, which the catalog lacks. */
  readonly settings?: Settings | undefined
}

export interface Offer {
  readonly count: number
  /** Whether the next message needs a connection to itself. */
  readonly isSuspect: boolean
}

export const NO_OFFER: Offer = { count: 0, isSuspect: false }

interface OfConsumer {
  /** The subscriber's id on the relay. */
  readonly consumer: number
}

/** A consumer has at most one open fetch per watch. */
interface OfFetch extends OfConsumer {
  readonly fetch: number
  readonly count: number
}

export interface Fetch extends OfFetch {
  readonly name: string | undefined
  readonly msgTimeoutMs: number
  readonly sampleRate: number
  readonly takesHeaders: boolean
  readonly mayDiscard: boolean
  readonly takesSuspect: boolean
  /** Set if it has asked for leases. */
  readonly holder?: LeaseHolder | undefined
}

/** The payload is their frames. */
export interface Messages extends OfFetch {
  /** What is left of the leader's mandate on the shard. */
  readonly mandateMs: number
  /** Set if the messages are leased to the consumer. */
  readonly token?: number | undefined
  /** Set if further messages wait for their keys, so that finishing these may free some. */
  readonly hasHeld?: boolean | undefined
  readonly next: Offer
}

interface Requeue extends OfConsumer {
  readonly delayMs: number
  readonly how: RequeueKind
}

interface Leave extends OfConsumer {
  /** On its whole connection. */
  readonly inFlight: number
  /** Whether the relay has closed the connection in order to stop. */
  readonly isInterrupted: boolean
  /** Whether the relay has closed the connection because of missed heartbeats. */
  readonly isSilent?: boolean | undefined
  /** Whether the consumer had sent CLS. */
  readonly isClosing?: boolean | undefined
}

interface MovedOfConsumer extends OfConsumer {
  readonly moved: Moved
}

interface Took extends OfConsumer {
  readonly token: number
}

/**
 * The payload of `finish` is a list of message ids, and that of `requeue` and `touch` is one. That of
 * `leases` is a list of leases. In it and in `outcomes`, the number of the call replaces the watch.
 */
export interface Bodies {
  watch: Watch
  offer: Offer
  fetch: Fetch
  messages: Messages
  accept: OfFetch
  finish: OfConsumer
  requeue: Requeue
  touch: OfConsumer
  leave: Leave
  leases: LeaseCall
  outcomes: object
  moved: MovedOfConsumer
  took: Took
}

export type Kind = keyof Bodies

export type RelayRecord = {
  [K in Kind]: {
    readonly kind: K
    readonly watch: number
    readonly body: Bodies[K]
    readonly payload: Buffer
  }
}[Kind]

/** What a relay sends about one of its watches. */
export type WatchRecord = Exclude<
  RelayRecord,
  { kind: 'offer' | 'messages' | 'moved' | 'leases' | 'outcomes' }
>

export type ConsumerRecord = Exclude<WatchRecord, { kind: 'watch' | 'fetch' }>

const consumer = ['consumer', json.number] as const
const count = ['count', json.number] as const
const ofFetch = { consumer, count, fetch: ['fetch', json.number] } as const

const WATCH = json.object<Watch>({
  topic: ['topic', json.string],
  channel: ['channel', json.string as json.Codec<ChannelName>],
  shard: ['shard', json.optional(json.number)],
  log: ['log', json.optional(json.number)],
  from: ['from', json.optional(json.string)],
  fromMs: ['fromMs', json.optional(json.number)],
  settings: ['settings', json.optional(SETTINGS)],
  count,
  hasRoom: ['hasRoom', json.boolean],
  isWorking: ['isWorking', json.boolean],
})

const OFFER = json.object<Offer>({ count, isSuspect: ['isSuspect', json.boolean] })

const FETCH = json.object<Fetch>({
  ...ofFetch,
  name: ['name', json.optional(json.string)],
  msgTimeoutMs: ['msgTimeoutMs', json.number],
  sampleRate: ['sampleRate', json.number],
  takesHeaders: ['takesHeaders', json.boolean],
  mayDiscard: ['mayDiscard', json.boolean],
  takesSuspect: ['takesSuspect', json.boolean],
  holder: ['holder', json.optional(HOLDER)],
})

const MESSAGES = json.object<Messages>({
  ...ofFetch,
  mandateMs: ['leaseMs', json.number],
  token: ['token', json.optional(json.number)],
  hasHeld: ['hasHeld', json.optional(json.boolean)],
  next: ['next', OFFER],
})

const REQUEUE = json.object<Requeue>({
  consumer,
  delayMs: ['delayMs', json.number],
  how: ['how', REQUEUE_KIND],
})

const LEAVE = json.object<Leave>({
  consumer,
  inFlight: ['inFlight', json.number],
  isInterrupted: ['isInterrupted', json.boolean],
  isClosing: ['isClosing', json.optional(json.boolean)],
  isSilent: ['isSilent', json.optional(json.boolean)],
})

const FORMATS: { readonly [K in Kind]: readonly [code: number, codec: json.Codec<Bodies[K]>] } = {
  watch: [1, WATCH],
  offer: [2, OFFER],
  fetch: [3, FETCH],
  messages: [4, MESSAGES],
  accept: [5, json.object<OfFetch>(ofFetch)],
  finish: [6, json.object<OfConsumer>({ consumer })],
  requeue: [7, REQUEUE],
  touch: [8, json.object<OfConsumer>({ consumer })],
  leave: [9, LEAVE],
  // These need the feature `leases`.
  leases: [10, LEASE_CALL],
  outcomes: [11, json.object<object>({})],
  moved: [12, json.object<MovedOfConsumer>({ consumer, moved: ['moved', MOVED] })],
  took: [13, json.object<Took>({ consumer, token: ['token', json.number] })],
}

const KINDS = new Map(Object.entries(FORMATS).map(([kind, [code]]) => [code, kind as Kind]))

/** Everything of a record that precedes its payload. */
export function encodeHead<K extends Kind>(
  kind: K,
  watch: number,
  body: Bodies[K],
  payloadBytes: number,
): Buffer {
  const [code, codec] = FORMATS[kind]
  const text = json.stringify(codec, body)
  const head = Buffer.allocUnsafe(HEADER_BYTES + Buffer.byteLength(text))
  head[0] = code
  head.writeUInt32BE(watch, WATCH_OFFSET)
  head.writeUInt32BE(head.write(text, HEADER_BYTES), JSON_SIZE_OFFSET)
  head.writeUInt32BE(payloadBytes, PAYLOAD_SIZE_OFFSET)
  return head
}

/** @param node the sender's id. */
export function encodeBatch(node: string, pieces: readonly Uint8Array[]): Buffer {
  return Buffer.concat([Buffer.from(String.fromCharCode(node.length) + node, 'latin1'), ...pieces])
}

/** The payloads are slices of the batch. @throws if it is invalid. */
export function decodeBatch(batch: Buffer): { node: string; records: RelayRecord[] } {
  let at = 1 + batch.readUInt8(0)
  const node = batch.toString('latin1', 1, at)
  const records: RelayRecord[] = []
  while (at < batch.length) {
    const kind = KINDS.get(batch[at]!)
    const watch = batch.readUInt32BE(at + WATCH_OFFSET)
    const payloadAt = at + HEADER_BYTES + batch.readUInt32BE(at + JSON_SIZE_OFFSET)
    const end = payloadAt + batch.readUInt32BE(at + PAYLOAD_SIZE_OFFSET)
    if (kind === undefined || end > batch.length) throw new Error(`invalid record at byte ${at}`)
    const body = json.parse<unknown>(
      FORMATS[kind][1],
      batch.toString('utf8', at + HEADER_BYTES, payloadAt),
    )
    records.push({ kind, watch, body, payload: batch.subarray(payloadAt, end) } as RelayRecord)
    at = end
  }
  return { node, records }
}
