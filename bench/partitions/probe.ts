import { setTimeout as sleep } from 'node:timers/promises'

import { Producer } from '@tsq/client'

import type { Invoices } from './invoices.ts'

const INTERVAL_MS = 10
/** Reconnecting after a refusal must not add to the time that is measured. */
const RECONNECT_MAX_MS = 100

/** Publishes to one nsqd, one message at a time, and retries what fails. */
export class Probe implements AsyncDisposable {
  acknowledged = 0
  failed = 0
  /** The longest time between two acknowledgements. */
  longestGapMs = 0
  readonly #producer: Producer
  readonly #running: Promise<void>
  #isStopping = false
  #isAbandoned = false

  constructor(nsqd: string, topic: string, invoices: Invoices) {
    const reconnect = { reconnectMinMs: INTERVAL_MS, reconnectMaxMs: RECONNECT_MAX_MS }
    this.#producer = new Producer({ nsqd, ...reconnect })
    // The publish that fails reports it.
    this.#producer.on('error', () => {})
    this.#running = this.#run(topic, invoices)
  }

  /** Waits for the acknowledgement of the last message. */
  async stop(): Promise<void> {
    this.#isStopping = true
    await this.#running
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isAbandoned = true
    await Promise.all([this.stop(), this.#producer.close()])
  }

  async #run(topic: string, invoices: Invoices): Promise<void> {
    let lastMs: number | undefined
    while (!this.#isStopping) {
      await this.#publish(topic, invoices.next().body)
      const nowMs = performance.now()
      this.longestGapMs = Math.max(this.longestGapMs, nowMs - (lastMs ?? nowMs))
      lastMs = nowMs
      await sleep(INTERVAL_MS)
    }
  }

  async #publish(topic: string, body: string): Promise<void> {
    while (!this.#isAbandoned) {
      try {
        await this.#producer.publish(topic, body)
        this.acknowledged++
        return
      } catch {
        this.failed++
        await sleep(INTERVAL_MS)
      }
    }
  }
}
