import { setTimeout as sleep } from 'node:timers/promises'

import { until } from '@tsq/testing'
import type { JobCounts } from 'tsq'

import type { BullJob, BullMq, BullWorker } from './bullmq-api.ts'
import type { Redis } from './redis.ts'
import { type BullParts, type Calls, type Found, MINUTE_MS, Side, type Work } from './side.ts'

const MOMENT_MS = 50
const STATES: Readonly<Record<string, string>> = {
  active: 'running',
  completed: 'finished',
  failed: 'dead',
  prioritized: 'waiting',
  unknown: 'none',
}

let queueCount = 0

/** A new queue of BullMQ. */
export class BullSide extends Side {
  readonly #workers: BullWorker[] = []
  readonly #parts: BullParts

  constructor(library: BullMq, { connection }: Redis) {
    super()
    const queue = new library.Queue(`jobs-${++queueCount}`, { connection })
    const job = async (id: string): Promise<BullJob> => (await queue.getJob(id))!
    this.#parts = { library, connection, queue, workers: this.#workers, job }
  }

  async call({ bullmq }: Calls): Promise<unknown> {
    return await bullmq(this.#parts)
  }

  async work({ bullmq, bullmqOptions, concurrency = 1 }: Work = {}): Promise<void> {
    const { library, connection, queue } = this.#parts
    const processor = (job: BullJob): Promise<void> =>
      this.run(job.data, () => bullmq?.(job, this.#parts))
    const worker = new library.Worker(queue.name, processor, {
      connection,
      concurrency,
      ...bullmqOptions,
    })
    this.#workers.push(worker)
    await worker.waitUntilReady()
  }

  async crashWorker(isTime: () => Promise<boolean>): Promise<void> {
    await this.work({ bullmqOptions: { lockDuration: 500, stalledInterval: 100 } })
    await until('it is time to crash', isTime)
    await this.#workers.at(-1)!.close(true)
  }

  async find(id: string): Promise<Found> {
    const state = await this.#parts.queue.getJobState(id)
    if (state !== 'delayed') return { state: STATES[state] ?? state }
    return { state, minutes: Math.round((await this.#parts.job(id)).delay / MINUTE_MS) }
  }

  async counts(): Promise<JobCounts> {
    const { waiting, prioritized, delayed, active, failed } = await this.#parts.queue.getJobCounts()
    return { waiting: waiting + prioritized, delayed, running: active, dead: failed }
  }

  pass(): Promise<void> {
    return sleep(MOMENT_MS)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.release()
    for (const worker of this.#workers) await worker.close()
    await this.#parts.queue.close()
  }
}
