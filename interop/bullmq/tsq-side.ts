import type { Duplex } from 'node:stream'

import { until } from '@tsq/testing'
import {
  Admin,
  type InMemoryBroker,
  type Job,
  type JobCounts,
  Queue,
  type QueueOptions,
  type Schema,
  type QueueWorker,
} from 'tsq'

import { type Calls, type Found, MINUTE_MS, Side, type TsqParts, type Work } from './side.ts'

/** The queue `jobs`, on a broker that it closes in the end. */
/** Without a schema, `add` takes a word with options such as `{ id }` for a name and its data. */
const TEXT: Schema<string> = {
  '~standard': { version: 1, validate: (value) => ({ value: value as string }) },
}

export class TsqSide extends Side {
  readonly #workers: QueueWorker[] = []
  readonly #parts: TsqParts

  constructor(broker: InMemoryBroker, options: QueueOptions<string>) {
    super()
    const queue = new Queue<string>('jobs', { connection: broker, schema: TEXT, ...options })
    queue.on('failed', () => {}).on('warning', () => {})
    this.#parts = {
      options,
      broker,
      admin: new Admin({ nsqd: broker }),
      queue,
      workers: this.#workers,
    }
  }

  async call({ tsq }: Calls): Promise<unknown> {
    await this.#parts.queue.ready()
    return await tsq(this.#parts)
  }

  async work({ tsq, concurrency }: Work = {}): Promise<void> {
    const handler = (job: Job<string>): Promise<void> =>
      this.run(job.data, () => tsq?.(job, this.#parts))
    this.#workers.push(this.#parts.queue.work(handler, { concurrency }))
    await this.pass()
  }

  async crashWorker(isTime: () => Promise<boolean>): Promise<void> {
    const { broker } = this.#parts
    const sockets: Duplex[] = []
    let hasCrashed = false
    const connect = (): Duplex => {
      if (hasCrashed) throw new Error('the worker has crashed')
      sockets.push(broker.connect())
      return sockets.at(-1)!
    }
    const connection = new Proxy(broker, {
      get(target, name): unknown {
        const value: unknown = name === 'connect' ? connect : Reflect.get(target, name)
        return typeof value === 'function' ? value.bind(target) : value
      },
    })
    await using queue = new Queue<string>('jobs', { connection, closeTimeoutMs: 0 })
    for (const event of ['error', 'failed', 'warning'] as const) queue.on(event, () => {})
    queue.work(({ data }) => this.run(data, () => {}))
    await until('it is time to crash', () => this.pass(100).then(isTime))
    hasCrashed = true
    for (const socket of sockets) socket.destroy()
    await this.pass()
    await this.pass(3 * MINUTE_MS) // for its lease to end
  }

  async find(id: string): Promise<Found> {
    const { state = 'none', due } = (await this.#parts.queue.find(id)) ?? {}
    if (due === undefined) return { state }
    const nowMs = this.#parts.broker.clock!.wallMs!()
    return { state, minutes: Math.round((due.getTime() - nowMs) / MINUTE_MS) }
  }

  async counts(): Promise<JobCounts> {
    const { waiting, delayed, running, dead } = await this.#parts.queue.counts()
    return { waiting, delayed, running, dead }
  }

  pass(ms = 10): Promise<void> {
    return this.#parts.broker.advance(ms, { waitMs: 0 })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.release()
    await this.#parts.queue.close()
    await this.#parts.broker.close()
  }
}
