// An application that publishes a few keys through a pool, to a partitioned topic and to a local one.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'

import { ProducerPool } from '@tsq/client'
import { CLUSTER_TOPIC } from '@tsq/nsqd/testing'
import { homeOf } from '@tsq/protocol'
import type { Random } from '@tsq/testing'

import type { EventLoop } from '../event-loop.ts'

export const LOCAL_TOPIC = 'local'
const KEYS = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h']

export interface Invoice {
  /** Its position in call order. */
  readonly id: number
  readonly key: string
}

/** What the diagnostics channel reports of each attempt. */
interface Attempt {
  readonly address: string
  readonly topic: string
  readonly promise: Promise<void>
}

export class Publisher {
  /** The ids of the invoices that were acknowledged. */
  readonly acknowledged = new Set<number>()
  /** The topics for which an attempt went to another node than that of its key. Complete once {@link run} has ended. */
  readonly movedTopics = new Set<string>()
  isBusy = true
  readonly #loop: EventLoop
  readonly #random: Random
  readonly #nodes: readonly { readonly address: string }[]
  readonly #pool: ProducerPool
  readonly #attempts: Attempt[] = []
  readonly #keys = new Map<Promise<void>, string>()
  #lastId = 0

  constructor(loop: EventLoop, random: Random, addresses: readonly string[]) {
    this.#loop = loop
    this.#random = random
    this.#nodes = addresses.map((address) => ({ address }))
    this.#pool = new ProducerPool({
      nsqd: addresses,
      reconnectMaxMs: 1_000,
      retryUnknown: random.chance(0.5),
      // A low limit makes keys leave the gateway and return.
      maxPendingMessages: random.pick([6, 1_000]),
    }).on('error', () => {})
  }

  /** Publishes while {@link isBusy}. */
  async run(): Promise<void> {
    const random = this.#random
    const onAttempt = (attempt: unknown): void => void this.#attempts.push(attempt as Attempt)
    subscribe('tsq:client:publish', onAttempt)
    const pending: Promise<unknown>[] = []
    for (let count = random.pick([0, 0, 10]); count > 0; count--)
      pending.push(this.#publishInTurn())
    while (this.isBusy) {
      for (let calls = random.between(1, 4); calls > 0; calls--) pending.push(this.#publish())
      await this.#loop.sleep(random.chance(0.01) ? 1_500 : random.pick([5, 30, 150]))
    }
    await Promise.all(pending)
    await this.#pool.close()
    unsubscribe('tsq:client:publish', onAttempt)
    for (const { address, topic, promise } of this.#attempts) {
      const owner = homeOf(this.#keys.get(promise)!, this.#nodes)!
      if (address !== owner.address) this.movedTopics.add(topic)
    }
  }

  /** A producer that awaits each publish, so that the pool holds some back for the next round. */
  async #publishInTurn(): Promise<void> {
    while (this.isBusy) if (!(await this.#publish())) await this.#loop.sleep(100)
  }

  /** Resolves to whether it was acknowledged. */
  async #publish(): Promise<boolean> {
    const random = this.#random
    const invoice: Invoice = { id: ++this.#lastId, key: random.pick(KEYS) }
    const topic = random.chance(0.1) ? LOCAL_TOPIC : CLUSTER_TOPIC
    const promise = this.#pool.publish(topic, JSON.stringify(invoice), { key: invoice.key })
    this.#keys.set(promise, invoice.key)
    const isAcknowledged = await promise.then(
      () => true,
      () => false,
    )
    if (isAcknowledged && topic === CLUSTER_TOPIC) this.acknowledged.add(invoice.id)
    return isAcknowledged
  }
}
