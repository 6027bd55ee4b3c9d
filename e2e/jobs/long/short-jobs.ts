// A steady flow of instant jobs on another queue, to see whether long jobs hold it up.

import { setTimeout as sleep } from 'node:timers/promises'

import { until } from '@tsq/testing'
import { Queue, type QueueOptions } from 'tsq'

const EVERY_MS = 50

export class ShortJobs implements AsyncDisposable {
  /** The longest time from a call of `add` to its job's start. */
  longestWaitMs = 0
  readonly #queue: Queue<number>
  /** When each job that has not started was added, by its number. */
  readonly #waiting = new Map<number, number>()
  readonly #failures: unknown[] = []
  #adding: Promise<void> | undefined
  #isStopped = false

  /** Resolves once a first job has run. */
  static async start(options: Pick<QueueOptions, 'connection'>): Promise<ShortJobs> {
    const jobs = new ShortJobs(options)
    try {
      await jobs.#add(0)
      await jobs.#drained()
    } catch (error) {
      await jobs[Symbol.asyncDispose]()
      throw error
    }
    jobs.longestWaitMs = 0
    jobs.#adding = jobs.#keepAdding()
    return jobs
  }

  private constructor({ connection }: Pick<QueueOptions, 'connection'>) {
    this.#queue = new Queue<number>('mail', { connection }).on('error', () => {})
    this.#queue.work(({ data }) => this.#onStart(data), { concurrency: 10 })
  }

  /**
   * Stops adding, and waits until every job has run.
   *
   * @throws if an add has failed.
   */
  async finish(): Promise<void> {
    this.#isStopped = true
    await this.#adding
    await this.#drained()
  }

  /** Waits until the jobs that were added so far have run. */
  async caughtUp(): Promise<void> {
    const numbers = [...this.#waiting.keys()]
    const hasRun = (): boolean =>
      this.#failures.length > 0 || numbers.every((number) => !this.#waiting.has(number))
    await until('the short jobs have caught up', hasRun, { timeoutMs: 90_000 })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true
    await this.#queue.close()
  }

  async #keepAdding(): Promise<void> {
    for (let number = 1; !this.#isStopped; number++) {
      this.#add(number).catch((error: unknown) => this.#failures.push(error))
      await sleep(EVERY_MS)
    }
  }

  async #add(number: number): Promise<void> {
    this.#waiting.set(number, performance.now())
    await this.#queue.add(number)
  }

  #onStart(number: number): void {
    const addedAtMs = this.#waiting.get(number)
    if (addedAtMs === undefined) return
    this.#waiting.delete(number)
    this.longestWaitMs = Math.max(this.longestWaitMs, performance.now() - addedAtMs)
  }

  async #drained(): Promise<void> {
    const isOver = (): boolean => this.#waiting.size === 0 || this.#failures.length > 0
    await until('every short job has run', isOver, { timeoutMs: 90_000 })
    if (this.#failures.length > 0) throw new AggregateError(this.#failures, 'adds have failed')
  }
}
