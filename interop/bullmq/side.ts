// What a scenario can do with either library. Where a row of the guide translates an option or a
// call, the scenario gives both forms, and each side uses its own.

import { until } from '@tsq/testing'
import type {
  AddOptions,
  Admin,
  InMemoryBroker,
  Job,
  JobCounts,
  Queue,
  QueueOptions,
  QueueWorker,
} from 'tsq'

import type { BullJob, BullMq, BullQueue, BullWorker } from './bullmq-api.ts'
import type { Redis } from './redis.ts'

export const MINUTE_MS = 60_000
export const HOUR_MS = 3_600_000

/** A scenario for one row of the guide. A row may have several. */
export type Scenario = {
  /** The row's first cell. */
  readonly row: string
  /** Text that the row must have: the recipe that is tested, or the difference that is expected. */
  readonly says: string
  /** The options of tsq's queue. */
  readonly options?: QueueOptions<string>
  readonly play: (side: Side) => Promise<unknown>
} & (
  | { readonly both: unknown }
  | {
      readonly bullmq: unknown
      readonly tsq: unknown
      /** Further options, with which tsq must give BullMQ's result. */
      readonly remedy?: QueueOptions<string>
    }
)

export interface BullParts {
  readonly library: BullMq
  readonly connection: Redis['connection']
  readonly queue: BullQueue
  readonly workers: readonly BullWorker[]
  readonly job: (id: string) => Promise<BullJob>
}

export interface TsqParts {
  readonly options: QueueOptions<string>
  readonly broker: InMemoryBroker
  readonly admin: Admin
  readonly queue: Queue<string>
  readonly workers: readonly QueueWorker[]
}

export interface Calls {
  readonly bullmq: (parts: BullParts) => unknown
  readonly tsq: (parts: TsqParts) => unknown
}

export interface JobOptions {
  readonly bullmq?: object
  readonly tsq?: AddOptions
}

export interface Work {
  readonly bullmq?: (job: BullJob, parts: BullParts) => unknown
  readonly tsq?: (job: Job<string>, parts: TsqParts) => unknown
  readonly bullmqOptions?: object
  readonly concurrency?: number
}

export interface Found {
  /** In tsq's words; `none` if there is no such job. */
  readonly state: string
  /** The delay, rounded. */
  readonly minutes?: number
}

/** A job's data says what every worker does with it: `slow` waits for {@link release}, and `bad` throws. */
export abstract class Side implements AsyncDisposable {
  /** The data of each run, in the order of their starts. */
  readonly runs: string[] = []
  release!: () => void
  readonly #released = new Promise<void>((resolve) => (this.release = resolve))

  abstract call(calls: Calls): Promise<unknown>
  abstract work(work?: Work): Promise<void>
  /** Starts a worker, and cuts it off for good once `isTime` holds, as a crash would. */
  abstract crashWorker(isTime: () => Promise<boolean>): Promise<void>
  abstract find(id: string): Promise<Found>
  abstract counts(): Promise<JobCounts>
  /**
   * Gives the workers a chance to start jobs that they should not. tsq's clock moves by `ms`. The
   * clock of Redis cannot be moved, so BullMQ only gets a moment.
   */
  abstract pass(ms?: number): Promise<void>
  abstract [Symbol.asyncDispose](): Promise<void>

  /** Adds a job. Its id is its data, unless the options say otherwise. */
  add(data: string, { bullmq, tsq }: JobOptions = {}): Promise<unknown> {
    return this.call({
      bullmq: ({ queue }) => queue.add('job', data, { jobId: data, ...bullmq }),
      tsq: ({ queue }) => queue.add(data, { id: data, ...tsq }),
    })
  }

  async addAll(all: readonly string[], options?: JobOptions): Promise<void> {
    for (const data of all) await this.add(data, options)
  }

  /** Ends the delay of every delayed job, and then waits like {@link settle}. */
  async skipDelays(): Promise<string[]> {
    await this.call({
      bullmq: async ({ queue }) => {
        for (const job of await queue.getDelayed()) await job.promote()
      },
      tsq: async ({ queue }) => {
        for (const { id } of (await queue.list({ state: 'delayed' })).jobs) await queue.promote(id)
      },
    })
    return this.settle()
  }

  /** Waits until this many runs have started, and a moment for any further ones. Returns them all. */
  async started(count: number): Promise<string[]> {
    await until(`${count} runs have started`, () => this.runs.length >= count)
    await this.pass()
    return [...this.runs]
  }

  /** Waits until no job is waiting or running, and returns the runs so far. */
  async settle(): Promise<string[]> {
    await until('no job is waiting or running', async () => {
      await this.pass()
      const { waiting, running } = await this.counts()
      return waiting + running === 0
    })
    return [...this.runs]
  }

  /** Records a run, calls the scenario's handler, and then does what the data says. */
  protected async run(data: string, handle: () => unknown): Promise<void> {
    this.runs.push(data)
    await handle()
    if (data.includes('slow')) await this.#released
    if (data.includes('bad')) throw new Error('it failed')
  }
}

/** Options that both libraries spell alike. */
export function same(options: AddOptions): JobOptions {
  return { bullmq: options, tsq: options }
}

/** Resolves with `rejected` if the call fails with this error, and otherwise as the call does. */
export function orRejected(call: Promise<unknown>, expected: RegExp): Promise<unknown> {
  return call.catch((error: Error) =>
    expected.test(error.message) ? 'rejected' : Promise.reject(error),
  )
}
