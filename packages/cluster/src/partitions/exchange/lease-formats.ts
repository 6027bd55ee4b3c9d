// The bodies of the records about leases. Only nodes with the feature `leases` get them.

import type { LeaseHolder, LeaseOutcome, RequeueKind } from '@tsq/broker'
import type { ChannelName, HandlerResult } from '@tsq/protocol'

import * as json from '../../json-codec.ts'

/** What a holder asks of the nodes that serve a channel's logs. */
export interface LeaseCall {
  readonly topic: string
  readonly channel: ChannelName
  readonly action: LeaseAction
  /** Whether no slot of the holder waits for the answer, so that later calls may share the save. */
  readonly mayWait?: boolean | undefined
}

/** Has exactly one field, besides the result of a finish. Each action may be repeated. */
export interface LeaseAction {
  readonly finish?: true | undefined
  readonly result?: HandlerResult | undefined
  /** As JSON. */
  readonly progress?: string | undefined
  readonly requeue?: Requeue | undefined
  readonly renew?: Renewal | undefined
  readonly disconnect?: Disconnect | undefined
}

interface Requeue {
  readonly delayMs: number
  readonly how: RequeueKind
}

interface Renewal {
  /** The connection that takes the leases over. Without one they keep their holder. */
  readonly by?: Renewer | undefined
  /** Whether the call lists all that the holder has, so that its other leases end. */
  readonly reclaims: boolean
  /** Whether their holder, a worker that polls over HTTP, is stopping. */
  readonly isClosing?: boolean | undefined
  /** Whether the caller knows the outcome `stopped`. */
  readonly reportsStops?: boolean | undefined
}

interface Renewer {
  readonly holder: LeaseHolder
  readonly name: string | undefined
  readonly msgTimeoutMs: number
}

interface Disconnect {
  readonly holder: LeaseHolder
  /** The number of messages in flight on the holder's connection, from all sources. */
  readonly inFlight: number
  /** Whether its node has closed the connection in order to stop. */
  readonly isInterrupted: boolean
  /** Whether its node has closed the connection because of missed heartbeats. */
  readonly isSilent: boolean
  /** Whether the consumer had sent CLS. */
  readonly isClosing?: boolean | undefined
}

/** `stopped` is for a lease that is renewed, but whose message is cancelled. */
export type CallOutcome = LeaseOutcome | 'stopped'

/** The answer to a call has a byte for each of its leases, which is an index into this list. */
export const OUTCOMES: readonly CallOutcome[] = ['elsewhere', 'lost', 'unsaved', 'done', 'stopped']

/** The messages of one consumer that a handover has turned into leases. */
export interface Moved {
  readonly holder: LeaseHolder
  readonly token: number
  /** The id prefixes of their log, starting with the current one. */
  readonly prefixes: readonly number[]
  /** The sequence bits of their ids. */
  readonly sequences: readonly number[]
}

/** JSON has no Infinity, and turns it into null. */
const GRACE: json.Codec<number> = {
  encode: (ms) => ms,
  decode: (ms) => (ms === null ? Infinity : json.number.decode(ms)),
}

export const HOLDER = json.object<LeaseHolder>({
  id: ['id', json.string],
  connection: ['connection', json.number],
  graceMs: ['graceMs', GRACE],
  separatesSuspects: ['separatesSuspects', json.optional(json.boolean)],
})

const FAILURE = json.object<Exclude<RequeueKind, string>>({
  isRejected: ['isRejected', json.boolean],
  error: ['error', json.optional(json.string)],
  excuse: ['excuse', json.optional(json.string as json.Codec<'interrupted' | 'unhandled'>)],
  stack: ['stack', json.optional(json.string)],
})

export const REQUEUE_KIND: json.Codec<RequeueKind> = {
  encode: (kind) => (typeof kind === 'string' ? kind : FAILURE.encode(kind)),
  decode: (kind) => (typeof kind === 'string' ? (kind as RequeueKind) : FAILURE.decode(kind)),
}

const REQUEUE = json.object<Requeue>({
  delayMs: ['delayMs', json.number],
  how: ['how', REQUEUE_KIND],
})

const RENEWER = json.object<Renewer>({
  holder: ['holder', HOLDER],
  name: ['name', json.optional(json.string)],
  msgTimeoutMs: ['msgTimeoutMs', json.number],
})

const RENEWAL = json.object<Renewal>({
  by: ['by', json.optional(RENEWER)],
  reclaims: ['reclaims', json.boolean],
  reportsStops: ['reportsStops', json.optional(json.boolean)],
  isClosing: ['isClosing', json.optional(json.boolean)],
})

const DISCONNECT = json.object<Disconnect>({
  holder: ['holder', HOLDER],
  inFlight: ['inFlight', json.number],
  isInterrupted: ['isInterrupted', json.boolean],
  isClosing: ['isClosing', json.optional(json.boolean)],
  isSilent: ['isSilent', json.boolean],
})

const RESULT = json.object<{ json?: string | undefined; error?: string | undefined }>({
  json: ['json', json.optional(json.string)],
  error: ['error', json.optional(json.string)],
}) as json.Codec<HandlerResult>

const ACTION = json.object<LeaseAction>({
  finish: ['finish', json.optional(json.boolean as json.Codec<true>)],
  result: ['result', json.optional(RESULT)],
  progress: ['progress', json.optional(json.string)],
  requeue: ['requeue', json.optional(REQUEUE)],
  renew: ['renew', json.optional(RENEWAL)],
  disconnect: ['disconnect', json.optional(DISCONNECT)],
})

export const LEASE_CALL = json.object<LeaseCall>({
  topic: ['topic', json.string],
  channel: ['channel', json.string as json.Codec<ChannelName>],
  action: ['action', ACTION],
  mayWait: ['mayWait', json.optional(json.boolean)],
})

export const MOVED = json.object<Moved>({
  holder: ['holder', HOLDER],
  token: ['token', json.number],
  prefixes: ['prefixes', json.array(json.number)],
  sequences: ['sequences', json.array(json.number)],
})
