// Requests from one node to another, about one shard. Each node has a subject of its own, so a request has at most one receiver.
//
// request  => version(uint8 = 1) method(uint8) shard(uint8) flags(uint8) id(float64) body
// response => status(uint8) body
//
// A body that exceeds NATS's payload limit is sent in fragments with the same id. The receiver acts on the last one.

import type { Clock } from '@tsq/broker'

import { within } from '../deadline.ts'
import { type Bus, NotDelivered } from '../transport.ts'

export const METHOD = { publish: 1, sync: 2, prepare: 3, take: 4 } as const
export type Method = keyof typeof METHOD

const VERSION = 1
const HEADER_BYTES = 12
const ID_OFFSET = 4
const CONTINUES = 1
const HAS_MORE = 2
const STATUS = { done: 0, notDelivered: 1, failed: 2 } as const
/** Of all incomplete requests together. Beyond it the oldest are dropped, and their senders repeat them. */
const MAX_FRAGMENT_BYTES = 256 * 1024 * 1024
const FRAGMENT_MS = 30_000
const EMPTY = Buffer.alloc(0)

/** @throws {NotDelivered} if it has done nothing, or any other error if the outcome is unknown. */
export type Handler = (shard: number, body: Buffer) => Promise<Uint8Array | void>

export class Requests {
  readonly #bus: Bus
  readonly #world: { readonly clock: Clock; readonly random: () => number }
  readonly #ownId: string
  readonly #handlers = new Map<number, Handler>()
  readonly #fragments = new Map<number, { parts: Buffer[]; bytes: number; atMs: number }>()

  constructor(bus: Bus, world: { clock: Clock; random: () => number }, ownId: string) {
    this.#bus = bus
    this.#world = world
    this.#ownId = ownId
    bus.subscribe(subjectOf(ownId), (request, respond) => void this.#respond(request, respond))
  }

  /** The longest body that needs no second fragment. */
  get fragmentBytes(): number {
    return this.#bus.maxBodyBytes - HEADER_BYTES
  }

  handle(method: Method, handler: Handler): void {
    this.#handlers.set(METHOD[method], handler)
  }

  /** @throws like a {@link Handler}. */
  async send(
    node: string,
    method: Method,
    shard: number,
    body: Buffer,
    timeoutMs: number,
  ): Promise<Buffer> {
    const { clock, random } = this.#world
    if (node === this.#ownId) {
      const response = this.#handlers.get(METHOD[method])!(shard, body)
      return Buffer.from((await within(clock, timeoutMs, response)) ?? EMPTY)
    }
    const header = Buffer.from([VERSION, METHOD[method], shard, 0, ...Buffer.alloc(8)])
    header.writeDoubleBE(random(), ID_OFFSET)
    for (let at = 0; ; at += this.fragmentBytes) {
      const hasMore = at + this.fragmentBytes < body.length
      header[3] = (at > 0 ? CONTINUES : 0) | (hasMore ? HAS_MORE : 0)
      const fragment = Buffer.concat([header, body.subarray(at, at + this.fragmentBytes)])
      const response = this.#request(node, fragment, timeoutMs)
      if (!hasMore) return response
      await response.catch((cause: unknown) => {
        throw new NotDelivered((cause as Error).message, { cause })
      })
    }
  }

  async #request(node: string, request: Buffer, timeoutMs: number): Promise<Buffer> {
    const response = await this.#bus.request(subjectOf(node), request, timeoutMs)
    const body = response.subarray(1)
    if (response[0] === STATUS.done) return body
    if (response[0] === STATUS.notDelivered) throw new NotDelivered(body.toString())
    throw new Error(body.toString())
  }

  async #respond(request: Buffer, respond: (body: Uint8Array) => void): Promise<void> {
    let status: number = STATUS.done
    let body: Uint8Array
    try {
      body = (await this.#receive(request)) ?? EMPTY
    } catch (error) {
      status = error instanceof NotDelivered ? STATUS.notDelivered : STATUS.failed
      body = Buffer.from((error as Error).message)
    }
    respond(Buffer.concat([Buffer.of(status), body]))
  }

  #receive(request: Buffer): Promise<Uint8Array | void> | undefined {
    const [version, method = 0, shard = 0, flags = 0] = request
    const handler = this.#handlers.get(method)
    if (version !== VERSION || request.length < HEADER_BYTES || handler === undefined) {
      throw new NotDelivered('the leader runs a version that does not know this request')
    }
    const body = request.subarray(HEADER_BYTES)
    if (flags === 0) return handler(shard, body)
    const id = request.readDoubleBE(ID_OFFSET)
    const begun = (flags & CONTINUES) === 0 ? { parts: [], bytes: 0 } : this.#fragments.get(id)
    if (begun === undefined) throw new NotDelivered('the start of the request has expired')
    this.#fragments.delete(id)
    const parts = [...begun.parts, body]
    if ((flags & HAS_MORE) === 0) return handler(shard, Buffer.concat(parts))
    const atMs = this.#world.clock.now()
    this.#fragments.set(id, { parts, bytes: begun.bytes + body.length, atMs })
    this.#dropOldFragments(atMs)
    return undefined
  }

  #dropOldFragments(nowMs: number): void {
    let total = 0
    for (const [id, { bytes, atMs }] of [...this.#fragments].toReversed()) {
      total += bytes
      if (total > MAX_FRAGMENT_BYTES || nowMs - atMs > FRAGMENT_MS) this.#fragments.delete(id)
    }
  }
}

function subjectOf(node: string): string {
  return `node.${node}`
}

export function encodeJson(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value))
}
