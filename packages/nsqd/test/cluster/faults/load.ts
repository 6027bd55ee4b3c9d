// Steady clients on every node, which record when things happen.

import { DeliveryChecker } from '@tsq/testing'

import { TOPIC } from '../simulation/clients.ts'
import type { SimulatedCluster } from '../simulation/cluster.ts'
import type { Connection } from '../simulation/connection.ts'
import type { SimulatedNode } from '../simulation/node.ts'

export const LIVE = 'live'
/** Its consumers can be held back, so that it has a backlog when a fault begins. */
export const HELD = 'held'
export const INTERVAL_MS = 500
const KEY_COUNT = 4
/** Longer than `--quorum-timeout`, so that nsqd answers first if it can. */
const CLIENT_TIMEOUT_MS = 20_000

/** One attempt to publish a message. */
export interface Publish {
  readonly id: number
  readonly key: number
  readonly node: SimulatedNode
  readonly sentMs: number
  readonly atMs: number
}

export interface Delivery {
  readonly id: number
  readonly key: number
  readonly node: SimulatedNode
  readonly channel: string
  readonly atMs: number
}

export class Load {
  readonly checker = new DeliveryChecker([LIVE, HELD])
  readonly acknowledged: Publish[] = []
  readonly failed: Publish[] = []
  readonly deliveries: Delivery[] = []
  isPublishing = true
  /** How long handlers take. */
  handlerMs = 1
  /** Whether operators, and no fault, are changing the cluster. */
  isPlanned = false
  readonly #cluster: SimulatedCluster
  readonly #hasKeys: boolean
  readonly #producing = new Set<SimulatedNode>()
  readonly #consumers = { [LIVE]: new Map(), [HELD]: new Map<SimulatedNode, Connection>() }
  /** Failed publishes, which any producer sends again. Only a topic with ids can store them once. */
  readonly #retries: { id: number; key: number }[] = []
  #isHolding = false

  constructor(cluster: SimulatedCluster, hasKeys: boolean) {
    this.#cluster = cluster
    this.#hasKeys = hasKeys
    this.#connectAll()
  }

  hold(isHolding: boolean): void {
    this.#isHolding = isHolding
    for (const connection of this.#consumers[HELD].values()) this.#sendReady(connection, HELD)
  }

  #connectAll(): void {
    const { timeline, listening } = this.#cluster
    timeline.after(INTERVAL_MS, () => this.#connectAll())
    for (const node of listening) {
      for (const channel of [LIVE, HELD] as const) {
        if (!this.#consumers[channel].has(node)) this.#consume(node, channel)
      }
      if (this.isPublishing && !this.#producing.has(node)) this.#publish(node)
    }
  }

  #publish(node: SimulatedNode): void {
    const { timeline } = this.#cluster
    const { checker } = this
    const { id, key } = this.#retries.shift() ?? {
      id: checker.count,
      key: checker.count % KEY_COUNT,
    }
    const sentMs = timeline.now
    const end = (results: Publish[]): void => {
      if (!this.#producing.delete(node)) return
      cancel()
      results.push({ id, key, node, sentMs, atMs: timeline.now })
      if (results === this.acknowledged) checker.acknowledge(id)
      else if (this.#hasKeys) this.#retries.push({ id, key })
      connection.destroy()
    }
    const cancel = timeline.after(CLIENT_TIMEOUT_MS, () => end(this.failed))
    const connection = node.connect({
      onOk: () => end(this.acknowledged),
      onClosed: () => end(this.failed),
    })
    this.#producing.add(node)
    checker.send(id, this.#hasKeys ? { key: String(key) } : {})
    connection.send(`PUB ${TOPIC}\n`, JSON.stringify({ id, key }))
  }

  #consume(node: SimulatedNode, channel: typeof LIVE | typeof HELD): void {
    const { timeline } = this.#cluster
    const connection = node.connect({
      onMessage: (messageId, body) => {
        const { id, key } = JSON.parse(body) as Delivery
        this.#cluster.checkDelivery(node, messageId)
        this.checker.deliver(channel, id, { messageId, isPlanned: this.isPlanned })
        this.deliveries.push({ id, key, node, channel, atMs: timeline.now })
        timeline.after(this.handlerMs, () => {
          this.checker.finish(channel, id)
          connection.send(`FIN ${messageId}\n`)
        })
      },
      onClosed: () => this.#consumers[channel].delete(node),
    })
    this.#consumers[channel].set(node, connection)
    connection.send(`SUB ${TOPIC} ${channel}\n`)
    this.#sendReady(connection, channel)
  }

  #sendReady(connection: Connection, channel: string): void {
    connection.send(`RDY ${channel === HELD && this.#isHolding ? 0 : 50}\n`)
  }
}
