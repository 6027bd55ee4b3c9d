import type { NatsConnection, RequestError } from '@nats-io/transport-node'

import { type Bus, type BusHandler, NotDelivered } from '../transport.ts'
import type { Names } from './names.ts'

/** Messages between nodes, over core NATS. */
export class NatsBus implements Bus {
  readonly #names: Names
  readonly #limits: { readonly maxRecordBytes: number }
  readonly #handlers = new Map<string, BusHandler>()
  #connection: NatsConnection | undefined

  constructor(names: Names, limits: { readonly maxRecordBytes: number }) {
    this.#names = names
    this.#limits = limits
  }

  get maxBodyBytes(): number {
    return this.#limits.maxRecordBytes
  }

  /** Must be called for each new connection. */
  attach(connection: NatsConnection): void {
    this.#connection = connection
    for (const [subject, handler] of this.#handlers) this.#listen(subject, handler)
  }

  get #open(): NatsConnection | undefined {
    const connection = this.#connection
    return connection?.isClosed() === false && !connection.isDraining() ? connection : undefined
  }

  publish(subject: string, body: Uint8Array): void {
    this.#open?.publish(this.#names.busSubject(subject), body)
  }

  subscribe(subject: string, handler: BusHandler): void {
    this.#handlers.set(subject, handler)
    this.#listen(subject, handler)
  }

  #listen(subject: string, handler: BusHandler): void {
    this.#open?.subscribe(this.#names.busSubject(subject), {
      callback: (error, message) => {
        if (error !== null) return
        const { data, reply } = message
        // The response may have to take a newer connection.
        handler(Buffer.from(data.buffer, data.byteOffset, data.length), (body) => {
          if (reply) this.#open?.publish(reply, body)
        })
      },
    })
  }

  async request(subject: string, body: Uint8Array, timeoutMs: number): Promise<Buffer> {
    const connection = this.#open
    if (connection === undefined) throw new NotDelivered('no NATS server is connected')
    try {
      const to = this.#names.busSubject(subject)
      const { data } = await connection.request(to, body, { timeout: timeoutMs })
      return Buffer.from(data.buffer, data.byteOffset, data.length)
    } catch (cause) {
      if ((cause as Partial<RequestError>).isNoResponders?.() !== true) throw cause
      throw new NotDelivered('the receiving nsqd is down, or not connected to NATS', { cause })
    }
  }
}
