// A publisher and a consumer of a local topic on one node. Whatever happens to NATS or to the other
// nodes, they must be served as on a node without replication.

import type { Volume } from '@tsq/cluster/testing'

import type { Connection } from './connection.ts'
import { LOCAL_TOPIC, type SimulatedNode } from './node.ts'

const INTERVAL_MS = 2_000
/** The limit is several steps on the node's clock, so that a paused process gets time to catch up. */
const STEP_MS = 20
const STEPS = 5

export class LocalTopicClients {
  /** How many messages were acknowledged and delivered in time. */
  served = 0
  readonly #node: SimulatedNode
  readonly #volume: Volume
  readonly #violations: string[]
  #publisher: Connection | undefined
  #isSubscribed = false
  #count = 0
  #current = { body: '', isAcked: false, isDelivered: false, error: '' }

  /** Begins with the node's process, and so before it has reached NATS. */
  constructor(node: SimulatedNode, volume: Volume, violations: string[]) {
    this.#node = node
    this.#volume = volume
    this.#violations = violations
    node.clock.soon(() => this.#publish())
  }

  /** A node without replication would not serve them now either. */
  get #isExcused(): boolean {
    const { broker } = this.#node
    const hasDiskFault = broker.failure() !== undefined || this.#volume.freeBytes !== Infinity
    return hasDiskFault || broker.isDraining || broker.isStopping
  }

  #publish(): void {
    const node = this.#node
    if (node.broker.isStopping) return
    const body = `${node.name} ${this.#count++}`
    this.#current = { body, isAcked: false, isDelivered: false, error: '' }
    if (!this.#isSubscribed) this.#subscribe()
    this.#publisher ??= node.connect({
      onOk: () => (this.#current.isAcked = true),
      onError: (text) => (this.#current.error = text),
      onClosed: () => (this.#publisher = undefined),
    })
    this.#publisher.send(`PUB ${LOCAL_TOPIC}\n`, body)
    this.#check(STEPS, false)
  }

  #subscribe(): void {
    this.#isSubscribed = true
    const connection = this.#node.connect({
      onMessage: (id, body) => {
        if (body === this.#current.body) this.#current.isDelivered = true
        connection.send(`FIN ${id}\n`)
      },
      onClosed: () => (this.#isSubscribed = false),
    })
    connection.send(`SUB ${LOCAL_TOPIC} c\nRDY 100\n`)
  }

  #check(stepsLeft: number, wasExcused: boolean): void {
    const { clock, name } = this.#node
    const isExcused = wasExcused || this.#isExcused
    const { isAcked, isDelivered, error } = this.#current
    if (isAcked && isDelivered) this.served += 1
    else if (stepsLeft > 0) {
      clock.after(STEP_MS, () => this.#check(stepsLeft - 1, isExcused))
      return
    } else if (!isExcused) {
      const what = isAcked ? 'not delivered' : error || 'not acknowledged'
      this.#violations.push(`local topic on ${name} at ${Math.round(clock.timeline.now)}: ${what}`)
    }
    clock.after(INTERVAL_MS, () => this.#publish())
  }
}
