// Queues, of which each stored form has two, because an order excludes children. In the ordered queue,
// each log has a key that runs at once, and one whose first job runs until the end. In the other, it
// has a parent with a child that runs until the end.

import assert from 'node:assert/strict'

import { until } from '@tsq/testing'
import type * as Tsq from 'tsq'

import { WAIT_MS, type Workload } from './workload.ts'

export type Library = Pick<typeof Tsq, 'Queue'>
type Data = { readonly text?: string }
export type Queue = Tsq.Queue<Data, Data, string>

export const CHANNEL = 'workers'
const WAIT = { timeoutMs: WAIT_MS, everyMs: 100 }
const OPTIONS = {
  keepResults: true,
  schedules: { declared: { every: '5s', name: 'tick', data: {} } },
  timeoutMs: 60_000,
  closeTimeoutMs: 1_000,
} as const

export const queuesOf = (form: string): string[] => [form, `${form}-parents`]
export const isOrdered = (name: string): boolean => !name.endsWith('-parents')

export function openQueue(
  { Queue }: Library,
  name: string,
  connection: string | readonly string[],
  settings: Tsq.QueueSettings = {},
): Queue {
  const orderBy = isOrdered(name) ? 'key' : undefined
  const queue = new Queue<Data, Data, string>(name, { ...OPTIONS, orderBy, connection, settings })
  // Nodes stop and vanish, and 0.9.0 warns of a queue without partitions.
  return queue.on('error', () => {}).on('warning', () => {})
}

/** Runs a queue's jobs, and remembers how often. */
export class Worker {
  /** By id, the runs of the jobs that wait for {@link release}. */
  readonly longRuns = new Map<string, number>()
  ticks = 0
  readonly #released = Promise.withResolvers<void>()
  readonly #workload: Workload

  constructor(workload: Workload) {
    this.#workload = workload
  }

  work(queue: Queue): Tsq.QueueWorker {
    const { checker } = this.#workload
    const handlers: Record<string, Tsq.JobHandler<Data, string>> = {
      step: async ({ id, message }) => {
        checker.deliver(CHANNEL, id, { messageId: message.id })
        if (id.endsWith('-held/0')) await this.#runLong(id)
        checker.finish(CHANNEL, id)
      },
      echo: ({ data }) => data.text,
      slow: async ({ data, parent }) => {
        await this.#runLong(`${parent}/child`)
        return data.text
      },
      merge: async (job) => (await job.children<string>()).map(({ result }) => result).join(' '),
      tick: () => void (this.ticks += 1),
    }
    return queue.work(handlers, { concurrency: 100 })
  }

  release(): void {
    this.#released.resolve()
  }

  #runLong(id: string): Promise<void> {
    this.longRuns.set(id, (this.longRuns.get(id) ?? 0) + 1)
    return this.#released.promise
  }
}

export function addSteps(queue: Queue, workload: Workload, log: string): void {
  if (isOrdered(queue.name))
    workload.write(log, ['live', 'held'], (id, key) => queue.add({}, { id, key, name: 'step' }))
  else workload.write(log, ['live'], (id) => queue.add({}, { id, name: 'step' }))
}

/** In 0.9.0, a replicated queue without partitions could only declare schedules. */
function storesSchedules({ name }: Queue): boolean {
  return !name.startsWith('unpartitioned')
}

/** Needs a worker. */
export async function addFinished(queue: Queue, log: string): Promise<void> {
  await queue.add({ text: log }, { id: `${log}-done`, name: 'echo' })
  const isFinished = async (): Promise<boolean> =>
    (await queue.find(`${log}-done`))?.state === 'finished'
  await until(`the job of ${log} has finished`, isFinished, WAIT)
}

export async function addPending(queue: Queue, log: string): Promise<void> {
  await queue.add({ text: log }, { id: `${log}-later`, name: 'echo', delay: '30d' })
  if (storesSchedules(queue))
    await queue.schedule(`${log}-yearly`, { every: '365d', name: 'echo', data: { text: log } })
  if (isOrdered(queue.name)) return
  const children = [
    { name: 'echo', data: { text: 'first' } },
    { name: 'slow', data: { text: log } },
  ]
  await queue.add({ text: log }, { id: `${log}-parent`, name: 'merge', children })
}

/** Call before the worker is released. */
export async function checkPending(queue: Queue, log: string): Promise<void> {
  const about = `${log} in ${queue.name}`
  assert.equal((await queue.find(`${log}-done`))?.result, log, `the result of ${about}`)
  assert.equal((await queue.find(`${log}-later`))?.state, 'delayed', `the delayed job of ${about}`)
  const key = `${log}-held`
  const waiting = isOrdered(queue.name) ? { id: `${key}/1`, key } : { id: `${log}-parent` }
  for (const options of [{ id: `${log}-later` }, waiting]) {
    const { status } = await queue.add({}, { ...options, name: 'step', skipIfTaken: true })
    assert.equal(status, 'duplicate', `${options.id} in ${queue.name}`)
  }
  if (storesSchedules(queue)) {
    const schedule = await queue.findSchedule(`${log}-yearly`)
    assert.equal(schedule?.options.data.text, log, `the schedule of ${about}`)
  }
  if (isOrdered(queue.name)) return
  assert.equal((await queue.find(`${log}-parent`))?.children?.total, 2, `the parent of ${about}`)
}

/** Call once the worker is released. */
export async function checkReleased(queue: Queue, log: string): Promise<void> {
  if (!isOrdered(queue.name))
    assert.equal(await queue.result(`${log}-parent`, { timeout: WAIT_MS }), `first ${log}`)
  assert.equal(await queue.cancel(`${log}-later`), 'cancelled')
  if (storesSchedules(queue)) assert.equal(await queue.unschedule(`${log}-yearly`), 'removed')
}
