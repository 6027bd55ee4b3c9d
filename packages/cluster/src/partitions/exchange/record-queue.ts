// Hot: carries every fetch, and every batch of responses.

import { NotDelivered } from '../../replication/transport.ts'
import type { RemoteContext } from './context.ts'
import {
  type Bodies,
  encodeBatch,
  encodeHead,
  FETCH_MS,
  type Kind,
  SLOW_FETCH_MS,
} from './records.ts'

const GIVE_UP_MS = 30_000
const RETRY_MS = 500
/** A fetch and its messages may each wait for the batch before them. One more is to spare. */
const ROUND_TRIPS_PER_FETCH = 4
/** How long a record that nothing waits for may wait for others. */
const LINGER_MS = 20
/** With this much queued, fetches wait. Their messages would otherwise expire in the queue. */
const BUSY_BYTES = 512 * 1024
/** With this much queued, further records are dropped. */
const MAX_BYTES = 32 * 1024 * 1024

export type QueueOf = (node: string) => RecordQueue

/** Sends records to one other process, in order and at most once. If one is lost, its messages time out. */
export class RecordQueue {
  readonly #context: RemoteContext
  readonly #node: string
  readonly #onRoom: () => void
  #pieces: Uint8Array[] = []
  #bytes = 0
  #dropped = 0
  #isDue = false
  #cancelLinger: (() => void) | undefined
  #sending: Promise<void> | undefined
  /** When the batch that has no response yet was sent. */
  #sentMs = Infinity
  #roundTripMs = 0

  /** @param onRoom called when the queue has been emptied. */
  constructor(context: RemoteContext, node: string, onRoom: () => void) {
    this.#context = context
    this.#node = node
    this.#onRoom = onRoom
  }

  get isBusy(): boolean {
    return this.#bytes >= BUSY_BYTES
  }

  get isIdle(): boolean {
    return this.#sending === undefined && this.#bytes === 0
  }

  get isStalled(): boolean {
    return this.#context.broker.clock.now() - this.#sentMs > SLOW_FETCH_MS
  }

  /** The time limit for a fetch from that process. */
  get fetchMs(): number {
    const ms = Math.ceil(ROUND_TRIPS_PER_FETCH * this.#roundTripMs)
    return Math.min(Math.max(ms, FETCH_MS), SLOW_FETCH_MS)
  }

  /** Keeps the payload. */
  send<K extends Kind>(
    kind: K,
    watch: number,
    body: Bodies[K],
    payload: readonly Uint8Array[] = [],
  ): void {
    this.#add(kind, watch, body, payload)
    void this.flush()
  }

  /** Sends it with the next record, which saves a request. Keeps the payload. */
  sendLater<K extends Kind>(
    kind: K,
    watch: number,
    body: Bodies[K],
    payload: readonly Uint8Array[] = [],
  ): void {
    this.#add(kind, watch, body, payload)
    this.#cancelLinger ??= this.#context.broker.clock.after(LINGER_MS, () => void this.flush())
  }

  #add<K extends Kind>(
    kind: K,
    watch: number,
    body: Bodies[K],
    payload: readonly Uint8Array[],
  ): void {
    if (this.#bytes >= MAX_BYTES) {
      this.#dropped += 1
      return
    }
    const payloadBytes = payload.reduce((sum, piece) => sum + piece.length, 0)
    const head = encodeHead(kind, watch, body, payloadBytes)
    this.#pieces.push(head, ...payload)
    this.#bytes += head.length + payloadBytes
  }

  /** Resolves once all records have arrived or were given up. */
  flush(): Promise<void> {
    this.#isDue = this.#bytes > 0
    return (this.#sending ??= this.#run())
  }

  async #run(): Promise<void> {
    const { broker, peers } = this.#context
    // The records of one turn leave together.
    await Promise.resolve()
    while (this.#isDue) {
      const batch = encodeBatch(peers.self.id, this.#pieces)
      if (this.isBusy) broker.clock.soon(this.#onRoom)
      if (this.#dropped > 0) this.#warn(`${this.#dropped} records did not fit in its queue`)
      this.#cancelLinger?.()
      this.#cancelLinger = undefined
      this.#pieces = []
      this.#bytes = this.#dropped = 0
      this.#isDue = false
      this.#sentMs = broker.clock.now()
      await this.#transmit(batch)
      this.#roundTripMs = broker.clock.now() - this.#sentMs
    }
    this.#sentMs = Infinity
    this.#sending = undefined
  }

  async #transmit(batch: Buffer): Promise<void> {
    const { broker, requests, signal } = this.#context
    const { clock } = broker
    const endMs = clock.now() + GIVE_UP_MS
    for (;;) {
      try {
        await requests.send(this.#node, 'relay', 0, batch, GIVE_UP_MS)
        return
      } catch (error) {
        if (signal.aborted) return
        if (!(error instanceof NotDelivered) || clock.now() >= endMs) {
          this.#warn((error as Error).message)
          return
        }
      }
      await new Promise<void>((resolve) => clock.after(RETRY_MS, resolve))
    }
  }

  #warn(reason: string): void {
    const address = this.#context.peers.find(this.#node)?.address
    // A node that has gone is reported as such.
    if (address === undefined) return
    this.#context.logger.warn(
      `cannot pass deliveries and responses to ${address}, so their messages will time out - ${reason}`,
      { about: 'cluster' },
    )
  }
}
