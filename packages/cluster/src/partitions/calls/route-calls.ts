// Runs an HTTP route or job calls on another node, through NATS or the direct connection. The sender has checked the caller's permission.
//
// response to `route`      => id(uint32) size(uint32) first piece of the answer
// response to `jobs`       => the same
// response to `watches`    => the same
// request `route_piece`    => id(uint32) offset(uint32)
//
// An answer may exceed NATS's payload limit. Its node then keeps it, and the sender fetches the rest.

import type { Clock } from '@tsq/broker'
import { LRUCache } from 'lru-cache'

import * as json from '../../json-codec.ts'
import type { KnownOwner } from '../../replication/stats.ts'
import { NotDelivered } from '../../replication/transport.ts'
import type { Peers } from '../peers/peers.ts'
import type { Requests } from '../peers/requests.ts'
import type { Holdings } from './coverage.ts'

const HEADER_BYTES = 8
/**
 * The largest piece of an answer. Pieces are small, because a node keeps the last response of each
 * request slot in memory.
 */
const PIECE_BYTES = 128 * 1024
/**
 * The limit on the size of all answers that wait to be fetched. Beyond the limit the oldest answers
 * are dropped, and their requests fail.
 */
const MAX_KEPT_BYTES = 256 * 1024 * 1024
const KEPT_MS = 30_000
/**
 * The limit on route calls in flight to one node, which leaves most of that node's request slots to
 * forwarded publishes.
 */
const MAX_IN_FLIGHT = 256

const OWNER = json.object<KnownOwner>({
  streamName: ['streamName', json.string],
  address: ['address', json.string],
})

const HOLDINGS = json.object<Holdings>({
  shards: ['shards', json.array(json.pair(json.number, json.number))],
  streams: ['streams', json.array(json.string)],
  neededShards: ['neededShards', json.array(json.number)],
  neededStreams: ['neededStreams', json.optional(json.array(OWNER))],
  isRestoring: ['isRestoring', json.boolean],
})

export interface RouteCall {
  readonly method: string
  /** The path and the query. */
  readonly url: string
  readonly body: string
}

export interface RouteAnswer {
  readonly status: number
  readonly text: string
  readonly holdings: Holdings
}

/** Why a node has given no answer. */
export interface NoAnswer {
  readonly reason: string
  /** Whether the node may have carried the request out. */
  readonly mayHaveArrived: boolean
  /** Whether the node has stopped or fallen silent, so that other nodes take over from it. */
  readonly isGone: boolean
}

const CALL = json.object<RouteCall>({
  method: ['method', json.string],
  url: ['url', json.string],
  body: ['body', json.string],
})

const ANSWER = json.object<RouteAnswer>({
  status: ['status', json.number],
  text: ['text', json.string],
  holdings: ['holdings', HOLDINGS],
})

interface RouteCallsContext {
  readonly clock: Clock
  readonly peers: Pick<Peers, 'find'>
  readonly requests: Requests
  /** Returns undefined while the node starts or stops. */
  answer(call: RouteCall): Promise<RouteAnswer> | undefined
  /** Likewise. */
  answerJobs(request: object): Promise<object> | undefined
  answerWatches(request: object): Promise<object> | undefined
}

export class RouteCalls {
  readonly #context: RouteCallsContext
  readonly #kept = new LRUCache<number, { readonly bytes: Buffer; cancel(): void }>({
    maxSize: MAX_KEPT_BYTES,
    sizeCalculation: ({ bytes }) => bytes.length,
    dispose: (kept) => kept.cancel(),
  })
  /** The number of calls in flight, by node id. */
  readonly #inFlight = new Map<string, number>()
  #lastId = 0

  constructor(context: RouteCallsContext) {
    this.#context = context
    context.requests.handle('route', (_shard, body) =>
      this.#serve(context.answer(json.parse(CALL, body)), (one) => json.toBytes(ANSWER, one)),
    )
    context.requests.handle('jobs', (_shard, body) =>
      this.#serve(context.answerJobs(fromJson(body)), toJson),
    )
    context.requests.handle('watches', (_shard, body) =>
      this.#serve(context.answerWatches(fromJson(body)), toJson),
    )
    context.requests.handle('route_piece', async (_shard, body) => this.#servePiece(body))
  }

  /**
   * Runs a route on another node. That may scan a log for seconds, so it does not use the direct
   * connection. Gives up before `timeoutMs` if the node no longer announces itself.
   */
  send(node: string, call: RouteCall, timeoutMs: number): Promise<RouteAnswer | NoAnswer> {
    return this.#send(node, 'route', json.toBytes(CALL, call), timeoutMs, false, (bytes) =>
      json.parse(ANSWER, bytes),
    )
  }

  /**
   * Like {@link send}, for job calls.
   *
   * @param isQuick whether they may use the direct connection.
   */
  sendJobs<Response extends object>(
    node: string,
    request: object,
    timeoutMs: number,
    isQuick: boolean,
  ): Promise<Response | NoAnswer> {
    const read = (bytes: Buffer): Response => fromJson(bytes) as Response
    return this.#send(node, 'jobs', toJson(request), timeoutMs, isQuick, read)
  }

  /**
   * Like {@link send}, for the watches of jobs. The node must have the feature `results`. Such a request
   * waits for seconds, so it does not use the direct connection.
   */
  sendWatches<Response extends object>(
    node: string,
    request: object,
    timeoutMs: number,
  ): Promise<Response | NoAnswer> {
    const read = (bytes: Buffer): Response => fromJson(bytes) as Response
    return this.#send(node, 'watches', toJson(request), timeoutMs, false, read)
  }

  async #send<Answer>(
    node: string,
    kind: 'route' | 'jobs' | 'watches',
    call: Buffer,
    timeoutMs: number,
    isQuick: boolean,
    read: (bytes: Buffer) => Answer,
  ): Promise<Answer | NoAnswer> {
    const { clock, peers, requests } = this.#context
    if ((this.#inFlight.get(node) ?? 0) >= MAX_IN_FLIGHT)
      return { reason: 'too many requests wait for it', mayHaveArrived: false, isGone: false }
    const isHeard = (): boolean => peers.find(node) !== undefined
    const endMs = clock.now() + timeoutMs
    const request = async (method: typeof kind | 'route_piece', body: Buffer): Promise<Buffer> => {
      if (endMs - clock.now() < 1) throw new Error('timeout')
      return requests.send(node, method, 0, body, endMs - clock.now(), isHeard, isQuick)
    }
    const pieces: Buffer[] = []
    this.#count(node, 1)
    try {
      const first = await request(kind, call)
      const [id, size] = [first.readUInt32BE(0), first.readUInt32BE(4)]
      pieces.push(first.subarray(HEADER_BYTES))
      for (let at = pieces[0]!.length; at < size; at += pieces.at(-1)!.length)
        pieces.push(await request('route_piece', headerOf(id, at)))
      return read(pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces))
    } catch (error) {
      const isUnsent = error instanceof NotDelivered && pieces.length === 0
      const reason = (error as Error).message
      return { reason, mayHaveArrived: !isUnsent, isGone: isUnsent || !isHeard() }
    } finally {
      this.#count(node, -1)
    }
  }

  #count(node: string, change: number): void {
    const count = (this.#inFlight.get(node) ?? 0) + change
    if (count === 0) this.#inFlight.delete(node)
    else this.#inFlight.set(node, count)
  }

  get #pieceBytes(): number {
    return Math.min(PIECE_BYTES, this.#context.requests.fragmentBytes)
  }

  async #serve<Answer>(
    answer: Promise<Answer> | undefined,
    encode: (answer: Answer) => Buffer,
  ): Promise<Buffer> {
    if (answer === undefined) throw new NotDelivered('it is starting or stopping')
    const bytes = encode(await answer)
    const id = (this.#lastId = (this.#lastId + 1) >>> 0)
    if (bytes.length > this.#pieceBytes) {
      const cancel = this.#context.clock.after(KEPT_MS, () => void this.#kept.delete(id))
      this.#kept.set(id, { bytes, cancel })
    }
    return Buffer.concat([headerOf(id, bytes.length), bytes.subarray(0, this.#pieceBytes)])
  }

  #servePiece(body: Buffer): Buffer {
    const [id, start] = [body.readUInt32BE(0), body.readUInt32BE(4)]
    const bytes = this.#kept.get(id)?.bytes
    if (bytes === undefined) throw new Error('its answer was too large to keep')
    const end = start + this.#pieceBytes
    if (end >= bytes.length) this.#kept.delete(id)
    return bytes.subarray(start, end)
  }
}

function toJson(value: object): Buffer {
  return Buffer.from(JSON.stringify(value))
}

function fromJson(bytes: Buffer): object {
  return JSON.parse(bytes.toString()) as object
}

function headerOf(id: number, bytes: number): Buffer {
  const header = Buffer.alloc(HEADER_BYTES)
  header.writeUInt32BE(id, 0)
  header.writeUInt32BE(bytes, 4)
  return header
}
