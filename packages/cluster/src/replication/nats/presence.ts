import { randomBytes } from 'node:crypto'

import type { NatsConnection, RequestError } from '@nats-io/transport-node'

import type { Presence } from '../stream/replica-streams.ts'

const TIMEOUT_MS = 1_000

/** Each process subscribes to a subject of its own. NATS reports "no responders" for the subject of a disconnected one. */
export class NatsPresence implements Presence {
  readonly #id = randomBytes(8).toString('hex')
  #connection: NatsConnection | undefined
  #isDenied = false

  get id(): string | undefined {
    return this.#isDenied ? undefined : this.#id
  }

  /** Must be called for each new connection. */
  attach(connection: NatsConnection): void {
    this.#connection = connection
    connection.subscribe(subjectOf(this.#id), {
      callback: (error, request) => {
        if (error === null) request.respond()
        else this.#isDenied = true
      },
    })
  }

  async mayBeConnected(id: string): Promise<boolean> {
    if (id === this.#id) return false
    try {
      await this.#connection?.request(subjectOf(id), '', { timeout: TIMEOUT_MS })
      return true
    } catch (error) {
      return (error as Partial<RequestError>).isNoResponders?.() !== true
    }
  }
}

function subjectOf(id: string): string {
  return `tsq.process.${id}`
}
