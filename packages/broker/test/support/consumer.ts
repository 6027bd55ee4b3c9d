import assert from 'node:assert/strict'

import {
  decodeMessage,
  extensionBytesAt,
  FRAME_HEADER_BYTES,
  FRAME_TYPE_MESSAGE,
  frameBytesAt,
  HEADERS_AT,
  readUint32,
} from '@tsq/protocol'

import type { Channel } from '../../src/channel/channel.ts'
import { FINISH, TOUCH } from '../../src/channel/responses/verbs.ts'
import type { ResponseOutcome } from '../../src/window/outcomes.ts'
import type { Lender } from '../../src/log/memory/chunk.ts'
import type { LeaseHolder, Subscriber } from '../../src/channel/consumers/subscriber.ts'

let lastId = 0

export interface Delivery {
  readonly id: string
  readonly body: string
  readonly attempts: number
  readonly timestampNs: bigint
  /** JSON; undefined if there are none, or the consumer did not ask for them. */
  readonly headers: string | undefined
}

export interface ConsumerSettings {
  readonly readyCount?: number
  readonly msgTimeoutMs?: number
  readonly sampleRate?: number
  readonly takesHeaders?: boolean
  readonly mayDiscard?: boolean
  readonly name?: string
  readonly holder?: LeaseHolder | undefined
  /** Whether it releases borrowed bytes only on request, like a slow socket. */
  readonly isSlow?: boolean
}

/** A subscriber that responds when a test asks. Checks the invariants that sessions rely on. */
export class Consumer implements Subscriber {
  readonly id = ++lastId
  readonly msgTimeoutMs: number
  readonly sampleRate: number
  readonly takesHeaders: boolean
  readonly mayDiscard: boolean
  readonly name: string | undefined
  readonly holder: LeaseHolder | undefined
  inFlight = 0
  inFlightElsewhere = 0
  isListed = false
  readyCount: number
  isPushedBack = false
  isClosed = false
  /** All deliveries so far. */
  readonly deliveries: Delivery[] = []
  /** How many messages each slice held. */
  readonly slices: number[] = []
  readonly channel: Channel
  readonly #isSlow: boolean
  readonly #unflushed: { frames: Uint8Array; copy: Buffer; lender: Lender | undefined }[] = []
  #takenCount = 0

  constructor(channel: Channel, settings: ConsumerSettings = {}) {
    this.channel = channel
    this.readyCount = settings.readyCount ?? 1_000_000
    this.msgTimeoutMs = settings.msgTimeoutMs ?? 60_000
    this.sampleRate = settings.sampleRate ?? 0
    this.takesHeaders = settings.takesHeaders ?? false
    this.mayDiscard = settings.mayDiscard ?? false
    this.name = settings.name
    this.holder = settings.holder
    this.#isSlow = settings.isSlow ?? false
    channel.subscribe(this)
    channel.ready(this)
  }

  // ---- Subscriber -----------------------------------------------------------------------------------------------

  room(): number {
    return this.isPushedBack || this.isClosed
      ? 0
      : this.readyCount - this.inFlight - this.inFlightElsewhere
  }

  deliver(frames: Uint8Array, count: number, lender: Lender | undefined): void {
    assert.ok(count > 0)
    const inFlight = this.inFlight + this.inFlightElsewhere
    assert.ok(inFlight <= this.readyCount, 'more in flight than the ready count')
    assert.ok(!this.isPushedBack && !this.isClosed, 'delivered to a closed or blocked consumer')
    this.slices.push(count)
    const copy = Buffer.from(frames)
    let at = 0
    for (let i = 0; i < count; i++) {
      const end = at + frameBytesAt(copy, at)
      assert.equal(readUint32(copy, at + 4), FRAME_TYPE_MESSAGE)
      const message = decodeMessage(copy.subarray(at + FRAME_HEADER_BYTES, end))
      const extension = this.takesHeaders ? extensionBytesAt(message.body, 0) : 0
      const headers = message.body.toString('latin1', HEADERS_AT, extension) || undefined
      const body = message.body.toString('latin1', extension)
      this.deliveries.push({ ...message, body, headers })
      at = end
    }
    assert.equal(at, copy.length, 'the slice holds whole frames')
    if (this.#isSlow) this.#unflushed.push({ frames, copy, lender })
    else lender?.release()
  }

  close(): void {
    this.isClosed = true
  }

  // ---- Test actions ---------------------------------------------------------------------------------------------

  /** The deliveries since the last call. */
  take(): Delivery[] {
    const taken = this.deliveries.slice(this.#takenCount)
    this.#takenCount = this.deliveries.length
    return taken
  }

  /** The bodies delivered since the last call. */
  takeBodies(): string[] {
    return this.take().map(({ body }) => body)
  }

  get newest(): Delivery {
    const last = this.deliveries.at(-1)
    assert.ok(last !== undefined, 'nothing was delivered')
    return last
  }

  finish({ id }: { id: string }): ResponseOutcome {
    return this.channel.respond(this, Buffer.from(id), 0, FINISH)
  }

  requeue({ id }: { id: string }, delayMs: number, isCounted = true): ResponseOutcome {
    const how = isCounted ? 'failed' : 'postponed'
    return this.channel.respond(this, Buffer.from(id), 0, { verb: 'requeue', delayMs, how })
  }

  touch({ id }: { id: string }): ResponseOutcome {
    return this.channel.respond(this, Buffer.from(id), 0, TOUCH)
  }

  /** Finishes the deliveries since the last call, and returns the bodies. All must still be in flight. */
  finishAll(): string[] {
    return this.take().map((delivery) => {
      assert.equal(this.finish(delivery), 'done')
      return delivery.body
    })
  }

  setReady(count: number): void {
    this.readyCount = count
    this.channel.ready(this)
  }

  /** Simulates a full socket. */
  pushBack(): void {
    this.isPushedBack = true
  }

  /** Simulates a flushed socket, and asserts that the borrowed bytes have not changed. */
  drain(): void {
    this.isPushedBack = false
    for (const { frames, copy, lender } of this.#unflushed.splice(0)) {
      assert.ok(copy.equals(frames), 'borrowed bytes changed')
      lender?.release()
    }
    this.channel.ready(this)
  }

  leave(): void {
    this.isClosed = true
    this.channel.unsubscribe(this)
  }
}

/** `['m1', 'm2', …]` */
export function bodies(from: number, to: number): string[] {
  return Array.from({ length: to - from + 1 }, (_, i) => `m${from + i}`)
}
