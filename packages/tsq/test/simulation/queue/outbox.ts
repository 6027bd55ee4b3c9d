// An outbox table in memory, and a relay that lags. The real relay needs PostgreSQL. This one keeps
// the two rules that a queue relies on: rows are published in order, and deleted only afterwards.

import { IdTakenError, Producer } from '@tsq/client'
import type { EmbeddedBroker } from '@tsq/queue'

import type { SimulatedProcess } from '../process.ts'
import { MemoryTable } from './memory-table.ts'
import { QUEUE } from './server.ts'

/** The real relay moves such a row to another table, and continues. */
function setAsideIfTaken(error: unknown): void {
  if (!(error instanceof IdTakenError)) throw error
}

export class Outbox {
  readonly #process: SimulatedProcess
  readonly #producer: Producer
  readonly #table = new MemoryTable()
  readonly #lagMs: number
  readonly #relaying: Promise<void>
  #isClosed = false

  constructor(process: SimulatedProcess, nsqd: EmbeddedBroker) {
    this.#process = process
    this.#lagMs = process.random.pick([20, 300, 1_500])
    this.#producer = new Producer({ nsqd, declaredOnly: 'jobs', reconnectMaxMs: 500 })
    this.#producer.on('error', () => {})
    this.#relaying = this.#relay()
  }

  get isEmpty(): boolean {
    return this.#table.rows.length === 0
  }

  /** Serves as the pool and as a transaction, in which each statement commits by itself. */
  async query(text: string, values: unknown[]): Promise<unknown> {
    const { loop, random } = this.#process
    await loop.sleep(random.between(1, 10))
    const result = this.#table.execute(text, values)
    await loop.sleep(random.between(1, 10))
    return result
  }

  async #relay(): Promise<void> {
    const { loop, random } = this.#process
    while (!this.#isClosed) {
      await loop.sleep(random.between(10, this.#lagMs))
      try {
        for (const { id, body, headers, due } of this.#table.rows.slice()) {
          const delayMs = Math.max(due - Date.now(), 0)
          await this.#producer.publish(QUEUE, body, { id, headers, delayMs }).catch(setAsideIfTaken)
          await loop.sleep(random.between(1, 30))
          this.#table.rows.shift()
        }
      } catch {
        // The row is published again in the next pass.
      }
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#relaying
    await this.#producer.close()
  }
}
