// The network between one process and nsqd.

import { Socket } from 'node:net'

import type { MemoryNsqd } from '@tsq/nsqd/testing'
import type { EmbeddedBroker } from '@tsq/queue'

import type { Connection } from '../network.ts'
import type { SimulatedProcess } from '../process.ts'

export class Route {
  /** What a queue takes as its `connection`. */
  readonly broker: EmbeddedBroker
  #isUp = true
  readonly #connections: Connection[] = []

  constructor({ network, random }: SimulatedProcess, nsqd: MemoryNsqd) {
    const host = `10.0.0.${network.servers.size + 1}`
    network.servers.set(host, {
      latencyMs: random.pick([1, 5, 40]),
      isReachable: () => this.#isUp,
      accept: (connection) => {
        if (!nsqd.isListening) return false
        this.#connections.push(connection)
        nsqd.accept(connection)
        return true
      },
    })
    this.broker = {
      address: host,
      connect: () => new Socket().connect({ host, port: 1 }),
      request: async (method, target, body) =>
        this.#isUp && nsqd.isListening
          ? nsqd.request(method, target, body)
          : { status: 0, text: 'no response' },
      close: async () => {},
      [Symbol.asyncDispose]: async () => {},
    }
  }

  /** Closes or silences its connections, and lets no new one through until {@link repair}. */
  fail(how: 'cut' | 'silence'): void {
    this.#isUp = false
    for (const connection of this.#connections.splice(0)) connection[how]()
  }

  repair(): void {
    this.#isUp = true
  }
}
