// A publisher and a consumer of a local topic on every node. No fault of NATS or of another node may affect them.

import { setTimeout as sleep } from 'node:timers/promises'

import { Client } from '@tsq/testing'
import type { ReplicatedCluster, ReplicatedNode } from '@tsq/testing/cluster'

const TOPIC = 'clicks'
const INTERVAL_MS = 500

export class LocalLoad {
  readonly #cluster: ReplicatedCluster
  readonly #violations: string[] = []
  readonly #rounds = new Map<ReplicatedNode, Promise<unknown>>()
  readonly #running: Promise<void>
  #served = 0
  #sent = 0
  #isClosed = false

  constructor(cluster: ReplicatedCluster) {
    this.#cluster = cluster
    this.#running = this.#run()
  }

  async #run(): Promise<void> {
    while (!this.#isClosed) {
      for (const node of this.#cluster.nodes) {
        if (this.#rounds.has(node)) continue
        this.#rounds.set(
          node,
          this.#round(node).finally(() => this.#rounds.delete(node)),
        )
      }
      await sleep(INTERVAL_MS)
    }
  }

  /** A node that is down, paused or stopping would not serve them without replication either. */
  async #round(node: ReplicatedNode): Promise<void> {
    const { pauseCount } = node
    if (node.isPaused) return
    using client = await Client.open(node.tcpAddress).catch(() => undefined)
    if (client === undefined) return
    const body = String(this.#sent++)
    let isDelivered = false
    client.onMessage = (message) => {
      client.finish(message)
      isDelivered ||= message.text === body
    }
    try {
      await client.subscribe(TOPIC, 'work', 10)
      const response = await client.publish(TOPIC, body)
      if (response !== 'OK') throw new Error(response)
      await client.until(() => isDelivered || client.isEnded)
      if (isDelivered) this.#served += 1
    } catch (error) {
      const { message } = error as Error
      const isAnswer = message.startsWith('E_')
      const isExcused = isAnswer
        ? message.includes('draining')
        : client.isEnded || node.pauseCount !== pauseCount
      if (!isExcused) this.#violations.push(`${node.name}: ${message}`)
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#running
    await Promise.all(this.#rounds.values())
  }

  /** Call after {@link close}. */
  check(): void {
    if (this.#served === 0) throw new Error('the local topic was never served')
    if (this.#violations.length > 0)
      throw new Error(`the local topic failed on ${this.#violations.slice(0, 5).join('; ')}`)
  }
}
