// Twelve long jobs on worker processes, for tests that disturb the servers while they run. The jobs
// have six keys, so they run in two waves. The servers are the caller's: one node or a cluster.

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'

import { DEFAULT_LEASE_GRACE_MS } from '@tsq/protocol'
import { until } from '@tsq/testing'
import type { Queue, QueueOptions } from 'tsq'

import type { WorkerReport, WorkerSetup } from './worker-main.ts'

export const KEY_COUNT = 6
const JOBS_PER_KEY = 2
const WORKER_COUNT = 2
const NAME = 'exports'
const ROOT = path.resolve(import.meta.dirname, '../../../..')
/** The limit for a wait, beyond the length of the jobs that it includes. */
const SLACK_MS = 90_000
/** A log that has moved or restarted no longer knows that its earlier jobs have succeeded. */
const ENDED = new Set<string | undefined>(['finished', 'finished_or_removed'])

export interface LongJobsOptions {
  readonly connection: QueueOptions['connection']
  /** How long each job runs at least. */
  readonly jobMs: number
  /** The built checkout whose `Queue` adds and runs the jobs; by default this one. */
  readonly checkout?: string
}

/** One call of a handler. */
export interface Run {
  readonly id: string
  readonly attempts: number
  readonly worker: ChildProcess
  /** Its number in its worker. */
  readonly number: number
  readonly startedAtMs: number
  state: 'running' | 'ended' | 'killed'
}

export class LongJobs implements AsyncDisposable {
  /** In the order of their starts. */
  readonly runs: Run[] = []
  readonly #options: LongJobsOptions
  readonly #queueOptions: QueueOptions
  readonly #queue: Queue
  readonly #workers = new Set<ChildProcess>()
  /** A job's id is its key and its position in that key, as in `k3-0`. */
  readonly #ids = Array.from(
    { length: KEY_COUNT * JOBS_PER_KEY },
    (_, i) => `k${i % KEY_COUNT}-${Math.floor(i / KEY_COUNT)}`,
  )
  readonly #problems: string[] = []
  readonly #timer = setInterval(() => this.#endDueRuns(), 20)
  /** Whether a job ends as soon as it has run for `jobMs`. */
  #isFinishing = false

  /** Adds the jobs and starts the workers. No job ends before {@link endWave} or {@link finish}. */
  static async start(options: LongJobsOptions): Promise<LongJobs> {
    const library = pathToFileURL(libraryOf(options.checkout)).href
    const jobs = new LongJobs(options, ((await import(library)) as { Queue: typeof Queue }).Queue)
    try {
      await jobs.#queue.addBulk(jobs.#ids.map((id) => ({ id, key: keyOf(id), data: {} })))
      for (let i = 0; i < WORKER_COUNT; i++) jobs.addWorker()
      return jobs
    } catch (error) {
      await jobs[Symbol.asyncDispose]()
      throw error
    }
  }

  private constructor(options: LongJobsOptions, QueueClass: typeof Queue) {
    this.#options = options
    this.#queueOptions = { connection: options.connection, orderBy: 'key' }
    this.#queue = new QueueClass(NAME, this.#queueOptions).on('error', () => {})
  }

  get running(): Run[] {
    return this.runs.filter(({ state }) => state === 'running')
  }

  /**
   * Waits until a job of every key runs, and then calls `disturb`. None of those jobs ends until
   * the next call of {@link endWave} or {@link finish}, however slow the machine is.
   */
  async during<T>(disturb: () => Promise<T>): Promise<T> {
    const isFull = (): boolean =>
      new Set(this.running.map(({ id }) => keyOf(id))).size === KEY_COUNT
    await this.#until('a job of every key runs', isFull)
    return disturb()
  }

  /** Lets the running jobs end once they have run for `jobMs`, and waits for that. */
  async endWave(): Promise<void> {
    for (const run of this.running) {
      await sleep(Math.max(0, run.startedAtMs + this.#options.jobMs - performance.now()))
      this.#end(run)
    }
  }

  /** Lets all jobs end, and waits until nsqd reports that each has ended. */
  async finish(): Promise<void> {
    this.#isFinishing = true
    for (const id of this.#ids) {
      const isFinished = async (): Promise<boolean> =>
        this.runs.some((run) => run.id === id && run.state === 'ended') &&
        ENDED.has((await this.#queue.find(id))?.state)
      await this.#until(`job ${id} is finished`, isFinished)
    }
  }

  /** After {@link finish}: how the run differs from each job once, in order and in one attempt. */
  violations(): string[] {
    const repeated = this.#ids.flatMap((id) => {
      const attempts = this.runs.filter((run) => run.id === id).map((run) => run.attempts)
      return attempts.join() === '1' ? [] : [`job ${id} ran as attempts [${attempts.join()}]`]
    })
    return [...this.#problems, ...repeated]
  }

  /** Each worker could run a whole wave, so that one may be killed. */
  addWorker(checkout = this.#options.checkout): ChildProcess {
    const setup: WorkerSetup = {
      library: libraryOf(checkout),
      name: NAME,
      options: this.#queueOptions,
      concurrency: 2 * KEY_COUNT,
    }
    const main = path.join(import.meta.dirname, 'worker-main.js')
    const worker = fork(main, [JSON.stringify(setup)], { execArgv: [] })
    worker.on('message', (report: WorkerReport) => this.#onReport(worker, report))
    worker.on('exit', (code) => {
      if (this.#workers.delete(worker)) this.#problems.push(`a worker exited with ${code}`)
    })
    this.#workers.add(worker)
    return worker
  }

  /** Destroys the sockets of every worker. Resolves once leases that nobody reclaims would have ended. */
  async dropConnections(): Promise<void> {
    for (const worker of this.#workers) worker.send('drop')
    await sleep(DEFAULT_LEASE_GRACE_MS + 2_000)
  }

  /** Kills a worker with SIGKILL. Returns the runs that it had. */
  async kill(worker: ChildProcess): Promise<Run[]> {
    const runs = this.running.filter((run) => run.worker === worker)
    for (const run of runs) run.state = 'killed'
    this.#workers.delete(worker)
    worker.kill('SIGKILL')
    await once(worker, 'exit')
    return runs
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer)
    await Promise.all([...this.#workers].map((worker) => this.kill(worker)))
    await this.#queue.close()
  }

  #onReport(worker: ChildProcess, { event, run, id, attempts, reason }: WorkerReport): void {
    if (event !== 'start') {
      this.#problems.push(`job ${id}: ${event}: ${reason}`)
      return
    }
    const ofKey = this.runs.filter((one) => keyOf(one.id) === keyOf(id))
    for (const other of ofKey.filter(({ state }) => state === 'running'))
      this.#problems.push(`job ${id} started while ${other.id} was running`)
    const ended = new Set(ofKey.filter(({ state }) => state === 'ended').map((one) => one.id))
    if (id !== `${keyOf(id)}-${ended.size}`)
      this.#problems.push(`job ${id} started after ${ended.size} jobs of its key had ended`)
    const startedAtMs = performance.now()
    this.runs.push({ id, attempts, worker, number: run, startedAtMs, state: 'running' })
  }

  #endDueRuns(): void {
    if (!this.#isFinishing) return
    const dueMs = performance.now() - this.#options.jobMs
    for (const run of this.running) if (run.startedAtMs <= dueMs) this.#end(run)
  }

  #end(run: Run): void {
    run.state = 'ended'
    run.worker.send(run.number)
  }

  #until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const timeoutMs = JOBS_PER_KEY * this.#options.jobMs + SLACK_MS
    return until(what, holds, { timeoutMs, everyMs: 50 })
  }
}

function libraryOf(checkout = ROOT): string {
  return path.resolve(checkout, 'packages/tsq/dist/src/index.js')
}

function keyOf(id: string): string {
  return id.split('-')[0]!
}
