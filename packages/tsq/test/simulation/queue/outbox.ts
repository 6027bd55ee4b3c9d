// An outbox table in memory, and a relay that lags. The real relay needs PostgreSQL. This one keeps
// the two rules that a queue relies on: rows are published in order, and deleted only afterwards.

import { Producer } from '@tsq/client'
import type { EmbeddedBroker } from '@tsq/queue'

import type { SimulatedProcess } from '../process.ts'
import { QUEUE } from './server.ts'

interface Row {
  readonly seq: string
  readonly id: string
  readonly body: string
  readonly headers: Record<string, string>
  readonly due: number
}

const COLUMNS = 7

export class Outbox {
  readonly #process: SimulatedProcess
  readonly #producer: Producer
  readonly #rows: Row[] = []
  readonly #lagMs: number
  readonly #relaying: Promise<void>
  #isClosed = false
  #lastSeq = 0

  constructor(process: SimulatedProcess, nsqd: EmbeddedBroker) {
    this.#process = process
    this.#lagMs = process.random.pick([20, 300, 1_500])
    this.#producer = new Producer({ nsqd, declaredOnly: 'jobs', reconnectMaxMs: 500 })
    this.#producer.on('error', () => {})
    this.#relaying = this.#relay()
  }

  get isEmpty(): boolean {
    return this.#rows.length === 0
  }

  /** Serves as the pool and as a transaction, in which each statement commits by itself. */
  async query(text: string, values: unknown[]): Promise<unknown> {
    const { loop, random } = this.#process
    await loop.sleep(random.between(1, 10))
    const result = this.#execute(text, values)
    await loop.sleep(random.between(1, 10))
    return result
  }

  #execute(text: string, values: unknown[]): unknown {
    if (text.startsWith('SELECT')) return this.#select(values)
    if (!text.includes('RETURNING')) return this.#insert(values)
    // A replacement, on the condition that the row that was read still decides.
    const [id, seq] = values.slice(-2)
    const last = this.#rows.findLast(
      (row) => row.id === id && (row.seq === seq || !('##once' in row.headers)),
    )
    if (last?.seq !== seq) return []
    this.#insert(values.slice(0, -3))
    return [{ id }]
  }

  #insert(values: unknown[]): void {
    for (let at = 0; at < values.length; at += COLUMNS) {
      const [, body, , , id, headers, delayMs] = values.slice(at) as string[]
      const due = Date.now() + Number(delayMs)
      this.#rows.push({
        seq: String(++this.#lastSeq),
        id: id!,
        body: body!,
        headers: JSON.parse(headers!),
        due,
      })
    }
  }

  #select(values: unknown[]): object[] {
    const ids = JSON.parse(values[1] as string) as string[]
    return this.#rows
      .filter(({ id }) => ids.includes(id))
      .map(({ headers, ...row }) => ({
        ...row,
        key: null,
        delay: row.due - Date.now(),
        headers: JSON.stringify(headers),
        cancels: '##cancel' in headers,
        replaces: '##replace' in headers,
      }))
  }

  async #relay(): Promise<void> {
    const { loop, random } = this.#process
    while (!this.#isClosed) {
      await loop.sleep(random.between(10, this.#lagMs))
      try {
        for (const { id, body, headers, due } of this.#rows.slice()) {
          const delayMs = Math.max(due - Date.now(), 0)
          await this.#producer.publish(QUEUE, body, { id, headers, delayMs })
          await loop.sleep(random.between(1, 30))
          this.#rows.shift()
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
