// Finds, cancels and adds jobs with any of the libraries, and records each answer for the judge.

import { setTimeout as sleep } from 'node:timers/promises'

import type { Random } from '@tsq/testing'
import type { Queue } from 'tsq'

import type { Caller, TestJob } from '../../libraries/driver.ts'
import { logTo } from '../log.ts'
import type { Answer, Job } from '../verdict/record.ts'
import { MAIL_NAME } from './queue-options.ts'

const REPEAT_MS = 1_000
const ASK_INTERVAL_MS = 1_500
/** Half of the questions are about this many of the latest jobs, whose states still change. */
const LATEST = 12
/**
 * A crash can make a job that has just run wait again, and it could then be cancelled with good
 * reason. So only a job that is this far from its run is cancelled.
 */
const BEFORE_RUN_MS = 10_000
const AFTER_RUN_MS = 120_000

/** Its calls resolve with the `result` of an {@link Answer}. */
export interface Library {
  readonly name: string
  find(job: Job): Promise<string>
  cancel(job: Job): Promise<string>
  add?(job: Job): Promise<string>
}

function stateOf(job: Job, state: string, isCompleted: boolean, data: unknown): string {
  const { to } = (data ?? { to: job.id }) as TestJob
  if (to !== job.id) return `the data of ${to}`
  return state === 'finished' && isCompleted ? 'completed' : state
}

export function nodeLibrary(queueOf: (job: Job) => Queue): Library {
  return {
    name: 'node',
    async find(job) {
      const found = await queueOf(job).find(job.id)
      if (found === undefined) return 'not_found'
      return stateOf(job, found.state, found.outcome === 'completed', found.data)
    },
    cancel: (job) => queueOf(job).cancel(job.id),
  }
}

/** A driver makes one call at a time, so adding has its own and waits for no other call. */
export function drivenLibrary(name: string, adder: Caller, asker: Caller): Library {
  let adds = 0
  return {
    name,
    async find(job) {
      const found = await asker.find(job.id)
      if (found === null) return 'not_found'
      return stateOf(job, found['state'] as string, found['completed'] === true, found['data'])
    },
    cancel: async ({ id }) => ((await asker.cancel(id)) ? 'cancelled' : 'not_waiting'),
    async add({ id, key, dueMs }) {
      // A duration would count from whichever request gets through.
      const atMs = Math.ceil(performance.timeOrigin + dueMs)
      const options = { id, key, name: MAIL_NAME, ...(dueMs > performance.now() && { atMs }) }
      const data = { to: id }
      // A bulk takes another route.
      const [added] =
        adds++ % 2 === 0
          ? [await adder.add(data, options)]
          : await adder.addBulk([{ data, ...options }])
      return added!.duplicate ? 'duplicate' : 'added'
    },
  }
}

export class Calls {
  readonly answers: Answer[] = []
  readonly #triedToCancel = new Set<Job>()
  readonly #underWay = new Set<Promise<string>>()

  /** Waits for the calls that have begun. */
  async untilAnswered(): Promise<void> {
    await Promise.all(this.#underWay)
  }

  /** Repeats a call until it has a result. */
  async ask(library: Library, call: Answer['call'], job: Job): Promise<string> {
    for (; ; await sleep(REPEAT_MS)) {
      const startMs = performance.now()
      const asked = library[call]!(job).catch(({ message }: Error) => {
        logTo('application', `${library.name}: ${call} of ${job.id}: ${message}`)
        return message.includes('unknown whether') ? 'in_doubt' : 'error'
      })
      this.#underWay.add(asked)
      const result = await asked
      this.#underWay.delete(asked)
      const endMs = performance.now()
      this.answers.push({ library: library.name, call, id: job.id, result, startMs, endMs })
      if (result !== 'error' && result !== 'in_doubt') return result
    }
  }

  isCancellable(job: Job): boolean {
    return job.dueMs > performance.now() + BEFORE_RUN_MS && !this.#triedToCancel.has(job)
  }

  async cancel(library: Library, job: Job): Promise<string> {
    this.#triedToCancel.add(job)
    const result = await this.ask(library, 'cancel', job)
    if (result === 'cancelled' || result === 'outbox') job.isCancelled = true
    // An attempt that has failed may have cancelled it. The judge checks that there was one.
    const state = await this.ask(library, 'find', job)
    if (state === 'cancelled' || (state === 'not_found' && job.runs.length === 0))
      job.isCancelled = true
    return result
  }

  /** @param jobs grows by each job once it is acknowledged or rolled back. */
  async keepAsking(
    library: Library,
    jobs: readonly Job[],
    random: Random,
    stop: AbortSignal,
  ): Promise<void> {
    for (; !stop.aborted; await sleep(ASK_INTERVAL_MS)) {
      if (jobs.length === 0) continue
      const job = random.pick(random.chance(0.5) ? jobs.slice(-LATEST) : jobs)
      const state = await this.ask(library, 'find', job)
      const isOld = job.runs.every(({ endMs }) => endMs < performance.now() - AFTER_RUN_MS)
      const cancels =
        state === 'delayed'
          ? this.isCancellable(job) && random.chance(0.7)
          : state === 'completed' && isOld && random.chance(0.1)
      if (cancels) await this.cancel(library, job)
    }
  }
}
