// The users of the queue `reports`. They wait for a result, merge children, stop a running job, or
// store a schedule. The queue's worker runs in this process, so that every run is recorded.

import { setTimeout as sleep } from 'node:timers/promises'

import type { Random } from '@tsq/testing'
import { type Job, Queue, type QueueOptions, JobResultError } from 'tsq'

import { logTo } from '../log.ts'
import { PAGES, type Report, REPORT_KINDS } from '../verdict/reports.ts'

export const REPORTS = 'reports'

const INTERVAL_MS = 3_000
const REPEAT_MS = 1_000
/** Long enough for a fault to find parents that wait, and results that nobody has read. */
const WAIT_MS = [0, 20_000] as const
/** A job that is to be stopped ends by itself after this, which fails the run. */
const ENDLESS_MS = 900_000

interface Data {
  readonly id: string
  readonly part: string
}

const log = (text: unknown): void => logTo('application', `${REPORTS}: ${String(text)}`)

export class Reports {
  readonly all: Report[] = []
  #queue!: Queue<Data>

  /** An earlier connection stays open for the jobs that it is running, but takes no more. */
  #pauseEarlier: (() => void) | undefined

  async connect(connection: QueueOptions['connection']): Promise<void> {
    const queue = new Queue<Data>(REPORTS, { connection, keepResults: true })
    queue.on('error', log).on('warning', log)
    const worker = queue.work((job) => this.#handle(job), { concurrency: 50 })
    this.#queue = queue
    this.#pauseEarlier?.()
    this.#pauseEarlier = () => worker.pause()
    await this.#repeat(() => queue.ready())
  }

  async keepAsking(random: Random, stop: AbortSignal): Promise<void> {
    for (; !stop.aborted; await sleep(INTERVAL_MS)) {
      const number = this.all.length
      const kind = REPORT_KINDS[number % REPORT_KINDS.length]!
      const times = { startMs: performance.now(), endMs: Infinity }
      const report: Report = { id: `${kind}-${number}`, kind, ...times, runs: [] }
      this.all.push(report)
      void this.#ask(report, random.between(...WAIT_MS)).then((answer) =>
        Object.assign(report, { answer, endMs: performance.now() }),
      )
    }
  }

  async #ask(report: Report, waitMs: number): Promise<string> {
    const { id, kind } = report
    if (kind === 'schedule') return this.#schedule(report, waitMs)
    const children = Array.from({ length: PAGES }, (_, n) => ({
      data: { id, part: String(n) },
      ...(n === 0 && { delay: waitMs }),
    }))
    const options = kind === 'family' ? { id, children } : { id }
    await this.#repeat((queue) => queue.add({ id, part: 'own' }, options))
    if (kind === 'stopped') await untilItRuns(report)
    await sleep(waitMs)
    if (kind === 'stopped') {
      await this.#repeat((queue) => queue.cancel(id, { running: true }))
      report.stoppedMs = performance.now()
    }
    return this.#repeat((queue) =>
      queue.result(id).then(String, (error: unknown) => {
        if (error instanceof JobResultError) return error.reason
        throw error
      }),
    )
  }

  async #schedule(report: Report, waitMs: number): Promise<string> {
    const { id } = report
    const find = (): Promise<unknown> => this.#repeat((queue) => queue.findSchedule(id))
    const data = { id, part: '{{due_ms}}' }
    await this.#repeat((queue) => queue.schedule(id, { every: '10s', data }))
    await untilItRuns(report)
    await sleep(waitMs)
    const before = (await find()) === undefined ? 'missing' : 'stored'
    await this.#repeat((queue) => queue.unschedule(id))
    report.stoppedMs = performance.now()
    return `${before}, ${(await find()) === undefined ? 'removed' : 'still stored'}`
  }

  async #handle(job: Job<Data>): Promise<string> {
    const { id, part } = job.data
    const report = this.all.find((one) => one.id === id)!
    const name = report.kind === 'schedule' ? Number(part) - performance.timeOrigin : part
    report.runs.push({ part: String(name), messageId: job.message.id, startMs: performance.now() })
    if (report.kind === 'stopped') await sleep(ENDLESS_MS, undefined, { signal: job.signal })
    if (report.kind !== 'family' || part !== 'own') return `${id}/${part}`
    const children = await job.children()
    return children.map(({ state, result }) => (state === 'finished' ? result : state)).join()
  }

  /** Every call here may be repeated, and the judge checks that a repetition has had no effect. */
  async #repeat<T>(call: (queue: Queue<Data>) => Promise<T>): Promise<T> {
    for (; ; await sleep(REPEAT_MS)) {
      try {
        return await call(this.#queue)
      } catch (error) {
        log(error)
      }
    }
  }
}

async function untilItRuns({ runs }: Report): Promise<void> {
  while (runs.length === 0) await sleep(REPEAT_MS)
}
