// Requests to JetStream and their errors.

import { type ApiError, JetStreamApiError, type StreamAPI } from '@nats-io/jetstream'

import type { Presence } from '../stream/replica-streams.ts'
import { StorageFull } from './reserve.ts'

/** The NATS operations that replication uses. Every call throws if there is no response. */
export interface NatsRequests {
  readonly presence: Presence
  readonly streams: Pick<StreamAPI, 'add' | 'info' | 'delete' | 'purge' | 'getMessage'>
  /** Behind a leaf node, a larger response breaks its link to the hub. Otherwise Infinity. */
  readonly maxResponseBytes: number
  request(
    subject: string,
    body: Uint8Array | string,
    headers?: Readonly<Record<string, string>>,
    timeoutMs?: number,
  ): Promise<Buffer>
  /** Sends a request through every server that is connected, and ignores the responses. */
  requestThroughAll?(subject: string, body: string): void
  /** A batch ends with an empty response, which is missing if the batch was cut short. */
  readDirect(subject: string, query: DirectQuery): Promise<NatsResponse[]>
  /** Tries another server. @param leader the NATS leader of the stream that stalls, if it is known. */
  reconnect(leader?: string): void
}

/** The body of a `DIRECT.GET` request. */
export interface DirectQuery {
  readonly seq?: number
  readonly next_by_subj?: string
  readonly last_by_subj?: string
  /** The most records to return; without it, one. */
  readonly batch?: number
}

export interface NatsResponse {
  /** 0 for a record. */
  readonly status: number
  readonly description: string
  readonly number: number
  readonly bytes: Buffer
}

/** `err_code` as in NATS's documentation. */
export const ERROR = {
  accountFull: 10002,
  tooFewServers: 10005,
  serverFull: 10023,
  tooManyStreams: 10027,
  storageFull: 10047,
  nameInUse: 10058,
  noStream: 10059,
  wrongLastSequence: 10071,
  notClustered: 10074,
  maxBytesRequired: 10113,
  maxBytesTooLarge: 10122,
  /** NATS's code for a wrong last sequence number while another record is in flight. */
  wrongLastSequenceSoon: 10164,
} as const
const FULL = new Set<number>([ERROR.accountFull, ERROR.serverFull, ERROR.storageFull])

export function codeOf(error: unknown): number | undefined {
  return error instanceof JetStreamApiError ? error.code : undefined
}

/** For requests that bypass the library. @throws {StorageFull | JetStreamApiError} */
export function parseResponse(response: Buffer): unknown {
  const parsed = JSON.parse(response.toString()) as { readonly error?: ApiError }
  const { error } = parsed
  if (error === undefined) return parsed
  throw FULL.has(error.err_code) ? new StorageFull(error.description) : new JetStreamApiError(error)
}

/** The reason in an error of the library, of NATS or of TLS, on one line. */
export function reasonOf(error: unknown): string {
  // The library rejects with nothing when a server closes the connection early.
  if (!(error instanceof Error)) return 'the server closed the connection'
  const { reason, code, message, cause } = error as NodeJS.ErrnoException & { reason?: string }
  if (reason !== undefined && String(code).startsWith('ERR_SSL')) return `TLS: ${reason}`
  if (message !== '') return message.trim().split('\n', 1)[0]!
  return cause === undefined ? (code ?? error.name) : reasonOf(cause)
}
