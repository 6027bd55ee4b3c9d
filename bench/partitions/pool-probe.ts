import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { setTimeout as sleep } from 'node:timers/promises'

import { ProducerPool } from '@tsq/client'
import type { NsqdProcess } from '@tsq/testing'
import type { ReplicatedCluster } from '@tsq/testing/cluster'

import type { Invoices } from './invoices.ts'

const KEYS = Array.from({ length: 30 }, (_, key) => String(key))
const INTERVAL_MS = 100
const MAX_POOLS = 50
const PUBLISHES = 'tsq:client:publish'

/** Publishes through a pool with default options, one message at a time for each key, and retries what fails. */
export class PoolProbe implements AsyncDisposable {
  failed = 0
  /** The longest time between two acknowledgements of one key. */
  longestGapMs = 0
  readonly #pool: ProducerPool
  readonly #counts = KEYS.map(() => 0)
  readonly #running: Promise<unknown>
  #isStopping = false
  #isAbandoned = false

  /** A pool chooses its gateway at random, so this creates pools until one chooses `gateway`. */
  static async through(
    gateway: NsqdProcess,
    cluster: ReplicatedCluster,
    topic: string,
    invoices: Invoices,
  ): Promise<PoolProbe> {
    for (let i = 0; i < MAX_POOLS; i++) {
      const pool = new ProducerPool({ nsqd: cluster.nodes.map((node) => node.tcpAddress) })
      // The publish that fails reports it.
      pool.on('error', () => {})
      const publishAll = (): Promise<unknown> =>
        Promise.all(KEYS.map((key) => pool.publish(topic, invoices.next().body, { key })))
      await publishAll()
      const used = new Set<string>()
      const note = (event: unknown): void => void used.add((event as { address: string }).address)
      subscribe(PUBLISHES, note)
      const published = publishAll()
      unsubscribe(PUBLISHES, note)
      await published
      if (used.size === 1 && used.has(gateway.tcpAddress))
        return new PoolProbe(pool, topic, invoices)
      await pool.close()
    }
    throw new Error(`none of ${MAX_POOLS} pools chose ${gateway.tcpAddress} as its gateway`)
  }

  private constructor(pool: ProducerPool, topic: string, invoices: Invoices) {
    this.#pool = pool
    this.#running = Promise.all(KEYS.map((key) => this.#run(key, topic, invoices)))
  }

  /** Of the slowest key. */
  get acknowledged(): number {
    return Math.min(...this.#counts)
  }

  /** Waits for the acknowledgement of the last messages. */
  async stop(): Promise<void> {
    this.#isStopping = true
    await this.#running
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isAbandoned = true
    await Promise.all([this.stop(), this.#pool.close()])
  }

  async #run(key: string, topic: string, invoices: Invoices): Promise<void> {
    let lastMs = performance.now()
    let body: string | undefined
    while (body === undefined ? !this.#isStopping : !this.#isAbandoned) {
      try {
        await this.#pool.publish(topic, (body ??= invoices.next().body), { key })
        body = undefined
        this.#counts[Number(key)]!++
        this.longestGapMs = Math.max(this.longestGapMs, performance.now() - lastMs)
        lastMs = performance.now()
      } catch {
        this.failed++
      }
      await sleep(INTERVAL_MS)
    }
  }
}
