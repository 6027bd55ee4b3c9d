// Hot: sends the batches for one other node.

import type { Clock, Logger } from '@tsq/broker'
import { backoffMs } from '@tsq/daemon'

import { FIRST_INTERVAL_MS } from '../peers/retransmission.ts'
import { encodeFrame, FrameReader } from './frames.ts'
import type { Network, Wire } from './network.ts'

/** The delay before connecting again doubles with each failure, within these limits. */
const BACKOFF = { firstMs: 1_000, maxMs: 60_000 }
/** A connection is replaced once a request has had no response for this long. */
const STUCK_MS = 10_000

export interface LinkContext {
  readonly network: Network
  readonly clock: Clock
  readonly logger: Logger
}

interface Pending {
  readonly sentMs: number
  readonly resolve: (response: Buffer) => void
  readonly reject: (error: Error) => void
}

/** The connection over which this node sends requests to one other process. It connects on demand. */
export class OutgoingLink {
  readonly #context: LinkContext
  readonly #address: string
  readonly #key: string
  /** By frame id, oldest first. */
  readonly #pending = new Map<number, Pending>()
  #lastId = 0
  #lastPingId = -1
  #wire: Wire | undefined
  #isOpen = false
  #connectAtMs = 0
  #retries = 0
  #hasWarned = false

  constructor(context: LinkContext, address: string, key: string) {
    this.#context = context
    this.#address = address
    this.#key = key
  }

  /** Returns undefined, and sends nothing, unless the connection is open and responsive. A rejection leaves the outcome unknown. */
  request(body: Buffer, isPing = false): Promise<Buffer> | undefined {
    const nowMs = this.#context.clock.now()
    if (this.#wire === undefined && nowMs >= this.#connectAtMs) this.#connect()
    if (!this.#isOpen) return undefined
    const [oldest] = this.#pending.values()
    const waitedMs = nowMs - (oldest?.sentMs ?? nowMs)
    if (waitedMs >= STUCK_MS) this.close()
    // While the network drops packets, every request would wait for its retransmission. But a publish
    // may merely be waiting for NATS, and a ping through NATS would then make a healthy node look slow.
    const isSuspect = isPing ? this.#pending.has(this.#lastPingId) : waitedMs >= FIRST_INTERVAL_MS
    if (isSuspect || !this.#isOpen) return undefined
    const id = (this.#lastId = (this.#lastId + 1) >>> 0)
    if (isPing) this.#lastPingId = id
    this.#wire!.write(encodeFrame(id, body))
    return new Promise((resolve, reject) => {
      this.#pending.set(id, { sentMs: nowMs, resolve, reject })
    })
  }

  close(): void {
    this.#isOpen = false
    this.#wire?.close()
  }

  #connect(): void {
    const { network, clock, logger } = this.#context
    let hasOpened = false
    const frames = new FrameReader((id, body) => {
      const pending = this.#pending.get(id)
      this.#pending.delete(id)
      this.#retries = 0
      if (body.length > 0) pending?.resolve(body)
      else pending?.reject(new Error('a later request has overtaken it'))
    })
    this.#wire = network.connect(this.#address, this.#key, {
      onOpen: () => {
        hasOpened = this.#isOpen = true
        this.#hasWarned = false
        logger.info(`forwarding directly to ${this.#address}`)
      },
      onBytes: (bytes) => {
        if (!frames.read(bytes)) this.close()
      },
      onClose: (reason) => {
        this.#wire = undefined
        this.#isOpen = false
        this.#connectAtMs = clock.now() + backoffMs(BACKOFF, this.#retries)
        this.#retries += 1
        for (const { reject } of this.#pending.values()) reject(new Error(reason))
        this.#pending.clear()
        if (hasOpened || this.#hasWarned) return
        this.#hasWarned = true
        logger.warn(
          `cannot connect to ${this.#address}, so publishes are forwarded through NATS, which is slower - ${reason}`,
          { about: 'cluster' },
        )
      },
    })
  }
}
