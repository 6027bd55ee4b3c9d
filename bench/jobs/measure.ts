// One run: adds jobs in three ways, then processes them all.

import { until } from '@tsq/testing'

import { BULK, CONCURRENCY, type Job, type JobQueue } from './system.ts'

/** Makes a job about 100 bytes of JSON. */
const TEXT = 'x'.repeat(75)
const DRAINED = { timeoutMs: 120_000, everyMs: 2 }

/** Jobs per second. */
export interface Rates {
  readonly serial: number
  readonly concurrent: number
  readonly bulk: number
  readonly processed: number
}

/** @param seconds how long each way of adding lasts. */
export async function measure(queue: JobQueue, seconds: number): Promise<Rates> {
  let added = 0
  const next = (): Job => ({ number: added++, text: TEXT })
  const rateOf = async (callers: number, add: () => Promise<unknown>): Promise<number> => {
    const [before, start] = [added, performance.now()]
    const call = async (): Promise<void> => {
      do await add()
      while (performance.now() - start < seconds * 1_000)
    }
    await Promise.all(Array.from({ length: callers }, call))
    return perSecond(added - before, start)
  }
  const serial = await rateOf(1, () => queue.add(next()))
  const concurrent = await rateOf(CONCURRENCY, () => queue.add(next()))
  const bulk = await rateOf(2, () => queue.addBulk(Array.from({ length: BULK }, next)))
  return { serial, concurrent, bulk, processed: await drain(queue, added) }
}

/** Times a worker from its start until the server has confirmed every completion. */
async function drain(queue: JobQueue, count: number): Promise<number> {
  const deliveries = new Uint8Array(count)
  let handled = 0
  const start = performance.now()
  await using worker = queue.work(({ number }) => {
    deliveries[number]!++
    handled++
  })
  await until('every job is completed', () => handled >= count && queue.isEmpty(), DRAINED)
  if (queue.confirmsAtClose === true) await worker[Symbol.asyncDispose]()
  const rate = perSecond(count, start)
  if (handled !== count || deliveries.some((times) => times !== 1)) {
    throw new Error(`${queue.label}: not every job was processed exactly once`)
  }
  return rate
}

function perSecond(count: number, start: number): number {
  return (count * 1_000) / (performance.now() - start)
}
