// Requests from one node to another, about one shard. Each node has a subject of its own, so a request has at most one receiver.
//
// request  => version(uint8 = 2) method(uint8) shard(uint8) flags(uint8) sender(float64) slot(uint32) number(float64) body
// response => status(uint8) body
//
// A body that exceeds NATS's payload limit is sent in fragments through one slot (see retransmission.ts). The receiver acts on the last one.
//
// The first copy of a request in `DIRECT_METHODS`, or of one that asks for it, takes the direct connection if
// there is one. Retransmissions always go through NATS.

import type { Clock } from '@tsq/broker'

import { within } from '../deadline.ts'
import { type Bus, NotDelivered } from '../../replication/transport.ts'
import { LastResponses, retransmit } from './retransmission.ts'

const METHOD = {
  publish: 1,
  sync: 2,
  prepare: 3,
  take: 4,
  settle: 5,
  release: 6,
  follow: 7,
  relay: 8,
  ping: 9,
  permits: 10,
  route: 11,
  route_piece: 12,
  lock_ids: 13,
  unlock_ids: 14,
  remove_moved: 15,
  convert: 16,
  give: 17,
  open: 18,
  locate: 24,
  jobs: 25,
  watches: 26,
  claim_keys: 30,
} as const
export type Method = keyof typeof METHOD
const DIRECT_METHODS: ReadonlySet<number> = new Set([
  METHOD.publish,
  METHOD.open,
  METHOD.relay,
  METHOD.ping,
  METHOD.lock_ids,
  METHOD.unlock_ids,
])

const VERSION = 2
const SENDER_OFFSET = 4
const SLOT_OFFSET = 12
const NUMBER_OFFSET = 16
const HEADER_BYTES = 24
const CONTINUES = 1
const HAS_MORE = 2
const STATUS = { done: 0, notDelivered: 1, failed: 2 } as const
/**
 * The limit on the size of all incomplete requests together. Beyond the limit the oldest requests
 * are dropped, and their senders repeat them.
 */
const MAX_FRAGMENT_BYTES = 256 * 1024 * 1024
const FRAGMENT_MS = 30_000
const TOO_LARGE = Buffer.concat([
  Buffer.of(STATUS.failed),
  Buffer.from('the response exceeds the payload limit of NATS'),
])
const DONE = Buffer.of(STATUS.done)
const EMPTY = Buffer.alloc(0)

/**
 * Handles a request from another node.
 *
 * @throws {NotDelivered} if the handler has done nothing, or any other error if the outcome is
 * unknown.
 */
export type Handler = (shard: number, body: Buffer) => Promise<Uint8Array | void>

/**
 * Returns the response to a request; undefined for a late copy of a request whose sender has since
 * sent another.
 */
export type Responder = (request: Buffer) => Promise<Buffer> | undefined

/** Connections that bypass NATS. */
export interface DirectPath {
  /** Returns undefined if nothing was sent. If the promise rejects, the outcome is unknown. */
  request(node: string, request: Buffer, isPing?: boolean): Promise<Buffer> | undefined
  serve(respond: Responder): void
}

export interface RequestsContext {
  readonly direct?: DirectPath | undefined
  readonly clock: Clock
  readonly random: () => number
  /** Aborting this ends all retransmissions. */
  readonly signal: AbortSignal
}

export class Requests {
  /** How many batches, or fragments of batches, were sent by each path. */
  readonly forwarded = { direct: 0, nats: 0 }
  readonly #bus: Bus
  readonly #context: RequestsContext
  readonly #ownId: string
  readonly #sender: number
  readonly #busySlots = new Set<number>()
  #lastNumber = 0
  readonly #handlers = new Map<number, Handler>()
  readonly #responses = new LastResponses()
  readonly #fragments = new Map<string, { parts: Buffer[]; bytes: number; atMs: number }>()

  constructor(bus: Bus, context: RequestsContext, ownId: string) {
    this.#bus = bus
    this.#context = context
    this.#ownId = ownId
    this.#sender = context.random()
    context.direct?.serve((request) => this.#respond(request))
    bus.subscribe(
      subjectOf(ownId),
      (request, respond) =>
        void this.#respond(request)?.then((body) =>
          respond(body.length > bus.maxBodyBytes ? TOO_LARGE : body),
        ),
    )
  }

  /** The longest body that needs no second fragment. */
  get fragmentBytes(): number {
    return this.#bus.maxBodyBytes - HEADER_BYTES
  }

  handle(method: Method, handler: Handler): void {
    this.#handlers.set(METHOD[method], handler)
  }

  /**
   * Sends a request, and resolves to the response.
   *
   * @param isWanted ends retransmissions by returning false.
   * @param isDirect whether to use the direct connection. Set this only for a request that is
   * answered quickly, because publishes avoid the direct connection while a request waits there.
   * @throws like a {@link Handler}.
   */
  async send(
    node: string,
    method: Method,
    shard: number,
    body: Buffer,
    timeoutMs: number,
    isWanted: () => boolean = () => true,
    isDirect = DIRECT_METHODS.has(METHOD[method]),
  ): Promise<Buffer> {
    if (node === this.#ownId) {
      const response = this.#handlers.get(METHOD[method])!(shard, body)
      const result = (await within(this.#context.clock, timeoutMs, response)) ?? EMPTY
      return Buffer.isBuffer(result) ? result : Buffer.from(result)
    }
    let slot = 0
    while (this.#busySlots.has(slot)) slot += 1
    this.#busySlots.add(slot)
    try {
      for (let at = 0; ; at += this.fragmentBytes) {
        const hasMore = at + this.fragmentBytes < body.length
        const end = hasMore ? at + this.fragmentBytes : body.length
        const fragment = Buffer.allocUnsafe(HEADER_BYTES + end - at)
        fragment[0] = VERSION
        fragment[1] = METHOD[method]
        fragment[2] = shard
        fragment[3] = (at > 0 ? CONTINUES : 0) | (hasMore ? HAS_MORE : 0)
        fragment.writeDoubleBE(this.#sender, SENDER_OFFSET)
        fragment.writeUInt32BE(slot, SLOT_OFFSET)
        fragment.writeDoubleBE(++this.#lastNumber, NUMBER_OFFSET)
        body.copy(fragment, HEADER_BYTES, at, end)
        const response = this.#request(node, fragment, timeoutMs, isWanted, isDirect)
        if (!hasMore) return await response
        await response.catch((cause: unknown) => {
          throw new NotDelivered((cause as Error).message, { cause })
        })
      }
    } finally {
      this.#busySlots.delete(slot)
    }
  }

  async #request(
    node: string,
    request: Buffer,
    timeoutMs: number,
    isWanted: () => boolean,
    isDirect: boolean,
  ): Promise<Buffer> {
    const { clock, signal } = this.#context
    const isPublish = request[1] === METHOD.publish
    let direct = isDirect ? this.#context.direct : undefined
    const transmit = (leftMs: number): Promise<Buffer> => {
      const sent = direct?.request(node, request, request[1] === METHOD.ping)
      direct = undefined
      if (isPublish) this.forwarded[sent === undefined ? 'nats' : 'direct'] += 1
      return sent ?? this.#bus.request(subjectOf(node), request, leftMs)
    }
    const response = await retransmit(
      clock,
      timeoutMs,
      transmit,
      () => !signal.aborted && isWanted(),
      request.length,
    )
    const body = response.subarray(1)
    if (response[0] === STATUS.done) return body
    if (response[0] === STATUS.notDelivered) throw new NotDelivered(body.toString())
    throw new Error(body.toString())
  }

  #respond(request: Buffer): Promise<Buffer> | undefined {
    const [version, method = 0] = request
    const handler = this.#handlers.get(method)
    if (version !== VERSION || request.length < HEADER_BYTES || handler === undefined) {
      const reason = 'the leader runs a version that does not know this request'
      return responseOf(() => Promise.reject(new NotDelivered(reason)))
    }
    const slot = request.toString('latin1', SENDER_OFFSET, NUMBER_OFFSET)
    return this.#responses.once(slot, request.readDoubleBE(NUMBER_OFFSET), () =>
      responseOf(() => this.#receive(slot, request, handler)),
    )
  }

  #receive(
    slot: string,
    request: Buffer,
    handler: Handler,
  ): Promise<Uint8Array | void> | undefined {
    const [, , shard = 0, flags = 0] = request
    const body = request.subarray(HEADER_BYTES)
    if (flags === 0) return handler(shard, body)
    const begun = (flags & CONTINUES) === 0 ? { parts: [], bytes: 0 } : this.#fragments.get(slot)
    if (begun === undefined) throw new NotDelivered('the start of the request has expired')
    this.#fragments.delete(slot)
    const parts = [...begun.parts, body]
    if ((flags & HAS_MORE) === 0) return handler(shard, Buffer.concat(parts))
    const atMs = this.#context.clock.now()
    this.#fragments.set(slot, { parts, bytes: begun.bytes + body.length, atMs })
    this.#dropOldFragments(atMs)
    return undefined
  }

  #dropOldFragments(nowMs: number): void {
    let total = 0
    for (const [slot, { bytes, atMs }] of [...this.#fragments].toReversed()) {
      total += bytes
      if (total > MAX_FRAGMENT_BYTES || nowMs - atMs > FRAGMENT_MS) this.#fragments.delete(slot)
    }
  }
}

async function responseOf(execute: () => Promise<Uint8Array | void> | undefined): Promise<Buffer> {
  try {
    return Buffer.concat([DONE, (await execute()) ?? EMPTY])
  } catch (error) {
    const status = error instanceof NotDelivered ? STATUS.notDelivered : STATUS.failed
    return Buffer.concat([Buffer.of(status), Buffer.from((error as Error).message)])
  }
}

function subjectOf(node: string): string {
  return `node.${node}`
}
