// Independent nsqd with one ordered channel, and the network between them and each worker.

import { MemoryNsqd } from '@tsq/nsqd/testing'
import { parseChannelName, parseTopicName } from '@tsq/protocol'

import { CHANNEL, TOPIC } from '../cluster.ts'
import type { Connection } from '../network.ts'
import type { SimulatedProcess } from '../process.ts'

/** The publisher has a route too. */
export const WORKER_COUNT = 2
/** nsqd's default. */
export const GRACE_MS = 10_000

interface Peer {
  readonly connection: Connection
  readonly route: number
  readonly node: MemoryNsqd
}

export class Servers {
  readonly periodMs: number
  readonly maxRunMs: number
  readonly nodes: MemoryNsqd[] = []
  /** The routes on which new connections fail. Each worker has its own. */
  readonly blockedRoutes = new Set<number>()
  readonly #process: SimulatedProcess
  /** The nodes whose machines are down, so that only their announcement tells of a planned stop. */
  readonly #rebooting = new Set<MemoryNsqd>()
  #peers: Peer[] = []

  constructor(process: SimulatedProcess) {
    const { loop, network, random } = process
    this.#process = process
    this.periodMs = random.pick([20_000, 30_000])
    this.maxRunMs = 3 * this.periodMs
    for (let count = random.between(1, 2); count > 0; count--) {
      // Nodes on one host have the same id by default.
      const node = new MemoryNsqd({ nodeId: 1, msgTimeoutMs: this.periodMs }, loop)
      const topic = node.start(() => random.next()).topic(parseTopicName(TOPIC)!)
      topic.changeSettings({
        order_by: 'json:/key',
        max_attempts: 100,
        retry: '500ms..500ms',
        max_run_time: `${this.maxRunMs}ms`,
      })
      topic.channel(parseChannelName(CHANNEL)!)
      const number = this.nodes.push(node)
      for (let route = 0; route <= WORKER_COUNT; route++) {
        network.servers.set(`10.0.${route}.${number}`, {
          latencyMs: random.pick([1, 20, 80]),
          isReachable: () => !this.blockedRoutes.has(route) && !this.#rebooting.has(node),
          accept: (connection) => {
            if (!node.isListening) return false
            this.#peers.push({ connection, route, node })
            node.accept(connection)
            return true
          },
        })
      }
    }
  }

  addressesOn(route: number): string[] {
    return this.nodes.map((_, i) => `10.0.${route}.${i + 1}:1`)
  }

  get isEmpty(): boolean {
    return this.nodes.every(({ broker, isListening }) => {
      if (!isListening) return false
      const channel = broker!.topic(parseTopicName(TOPIC)!).channel(parseChannelName(CHANNEL)!)
      const { depth, inFlightCount, deferredCount } = channel.stats()
      return depth + inFlightCount + deferredCount === 0
    })
  }

  connectionsOn(route: number): Connection[] {
    this.#peers = this.#peers.filter(({ connection }) => connection.isOpen)
    return this.#peers.filter((peer) => peer.route === route).map(({ connection }) => connection)
  }

  /** Resolves when it listens again. */
  async restart(node: MemoryNsqd, how: 'stop' | 'kill', downMs: number): Promise<void> {
    const { loop, random } = this.#process
    if (how === 'stop') {
      this.#rebooting.add(node)
      await node.stop()
    } else {
      node.kill()
      for (const peer of this.#peers) if (peer.node === node) peer.connection.cut()
    }
    await loop.sleep(downMs)
    this.#rebooting.delete(node)
    node.start(() => random.next())
  }
}
