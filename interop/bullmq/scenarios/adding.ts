// The table "Adding jobs".

import { Queue } from 'tsq'

import {
  HOUR_MS,
  type JobOptions,
  MINUTE_MS,
  orRejected,
  same,
  type Scenario,
  type Side,
} from '../side.ts'

const KEEP_LAST: JobOptions = {
  bullmq: { deduplication: { id: 'doc', keepLastIfActive: true } },
  tsq: { id: 'doc', replace: true },
}

/** The guide's recipe for `keepLastIfActive`. */
async function keepLast(side: Side, ...all: string[]): Promise<void> {
  for (const data of all) {
    await side.call({
      bullmq: () => side.add(data, KEEP_LAST),
      tsq: async ({ queue }) => {
        if ((await queue.find('doc'))?.state !== 'waiting') await side.add(data, KEEP_LAST)
      },
    })
  }
}

/** Adds a job while an equal one waits, while that runs, and after it has finished. */
async function addRepeatedly(side: Side, options: JobOptions): Promise<string[]> {
  await side.addAll(['slow', 'while waiting'], options)
  await side.work()
  await side.started(1)
  await side.add('while running', options)
  side.release()
  await side.settle()
  await side.add('afterwards', options)
  return side.settle()
}

const dataOf = (id: string): string => id.padEnd(100_000)

export const ADDING: readonly Scenario[] = [
  {
    row: '`add(name, data)`',
    says: '`add(data, { name })`',
    async play(side) {
      return side.call({
        bullmq: async ({ queue, job }) => (await job((await queue.add('mail', 'a')).id)).name,
        tsq: async ({ queue }) =>
          (await queue.find((await queue.add('a', { name: 'mail' })).id))?.name,
      })
    },
    both: 'mail',
  },
  {
    row: '`addBulk`',
    says: 'Give each job an `id`',
    options: { settings: { max_depth: 15 } },
    async play(side) {
      const ids = Array.from({ length: 30 }, (_, i) => `job-${i}`)
      // BullMQ is made to fail halfway by a missing parent, and tsq by max_depth. The data is so large
      // that tsq sends the jobs in several rounds.
      const addBulk = (parent?: object): Promise<unknown> =>
        side.call({
          bullmq: ({ queue }) =>
            queue.addBulk(
              ids.map((jobId, i) => ({
                name: 'job',
                data: dataOf(jobId),
                opts: { jobId, ...(i > 20 && { parent }) },
              })),
            ),
          tsq: ({ queue }) => queue.addBulk(ids.map((id) => ({ id, data: dataOf(id) }))),
        })
      await orRejected(addBulk({ id: 'missing', queue: 'bull:missing' }), /parent|full/)
      await side.work()
      const kept = (await side.settle()).length
      await addBulk()
      const runs = await side.settle()
      return {
        isPartial: kept > 0 && kept < ids.length,
        runs: runs.length,
        jobs: new Set(runs).size,
      }
    },
    both: { isPartial: true, runs: 30, jobs: 30 },
  },
  {
    row: '`delay`',
    says: 'The same',
    async play(side) {
      await side.work()
      await side.add('later', same({ delay: HOUR_MS }))
      await side.add('soon', same({ delay: 100 }))
      await side.pass(100)
      return [await side.started(1), await side.find('later')]
    },
    both: [['soon'], { state: 'delayed', minutes: 60 }],
  },
  {
    row: '`priority`',
    says: 'The same',
    async play(side) {
      await side.addAll(['d', 'e'], same({ priority: 9 }))
      await side.add('c', same({ priority: 1 }))
      await side.addAll(['a', 'b'])
      await side.work()
      return side.settle()
    },
    both: ['a', 'b', 'c', 'd', 'e'],
  },
  {
    row: '`jobId`',
    says: '`skipIfTaken: true`',
    async play(side) {
      return addRepeatedly(side, {
        bullmq: { jobId: 'doc' },
        tsq: { id: 'doc', skipIfTaken: true },
      })
    },
    both: ['slow'],
  },
  {
    row: '`deduplication`',
    says: '`reuseId: true`',
    async play(side) {
      return addRepeatedly(side, {
        bullmq: { deduplication: { id: 'doc' } },
        tsq: { id: 'doc', reuseId: true },
      })
    },
    both: ['slow', 'afterwards'],
  },
  {
    row: '`deduplication` with a `ttl`',
    says: '`dedupe_for`',
    options: { settings: { dedupe_for: '2h' } },
    async play(side) {
      return addRepeatedly(side, {
        bullmq: { deduplication: { id: 'doc', ttl: 2 * HOUR_MS } },
        tsq: { id: 'doc', skipIfTaken: true },
      })
    },
    both: ['slow'],
  },
  {
    row: '`deduplication` with a `ttl`',
    says: 'stays taken while its job is pending',
    options: { settings: { dedupe_for: '1s' } },
    async play(side) {
      const options = {
        bullmq: { deduplication: { id: 'doc', ttl: 1 } },
        tsq: { id: 'doc', skipIfTaken: true },
      }
      await side.add('a', options)
      await side.pass(MINUTE_MS)
      await side.add('b', options)
      return (await side.counts()).waiting
    },
    bullmq: 2,
    tsq: 1,
  },
  {
    row: '`jobId` with `removeOnComplete`',
    says: '`reuseId: true`',
    async play(side) {
      return addRepeatedly(side, {
        bullmq: { jobId: 'doc', removeOnComplete: true },
        tsq: { id: 'doc', reuseId: true },
      })
    },
    both: ['slow', 'afterwards'],
  },
  {
    row: '`jobId` with `removeOnComplete`',
    says: "a dead job's id is free too",
    options: { attempts: 1 },
    async play(side) {
      await side.work()
      for (const data of ['bad', 'again']) {
        await side.add(data, {
          bullmq: { jobId: 'doc', removeOnComplete: true },
          tsq: { id: 'doc', reuseId: true },
        })
        await side.settle()
      }
      return side.runs
    },
    bullmq: ['bad'],
    tsq: ['bad', 'again'],
  },
  {
    row: '`keepLastIfActive`',
    says: '`replace: true`',
    async play(side) {
      await side.work({ concurrency: 2 })
      await keepLast(side, 'slow')
      await side.started(1)
      await keepLast(side, 'b')
      await side.pass()
      await keepLast(side, 'c')
      const during = await side.started(1)
      side.release()
      await side.settle()
      return [during, await side.started(2)]
    },
    both: [['slow'], ['slow', 'c']],
  },
  {
    row: '`keepLastIfActive`',
    says: 'unless the job is waiting',
    async play(side) {
      await keepLast(side, 'first')
      await side.add('other')
      await keepLast(side, 'last')
      await side.work()
      await side.settle()
      await keepLast(side, 'afterwards')
      return side.settle()
    },
    both: ['first', 'other', 'afterwards'],
  },
  {
    row: '`keepLastIfActive`',
    says: 'also replaces a waiting job, which loses its place',
    async play(side) {
      await side.add('first', KEEP_LAST)
      await side.add('other')
      await side.add('last', KEEP_LAST)
      await side.work()
      return side.settle()
    },
    bullmq: ['first', 'other'],
    tsq: ['other', 'last'],
  },
  {
    row: '`keepLastIfActive`',
    says: 'a replaced run is not retried',
    options: { retry: 0 },
    async play(side) {
      await side.work()
      await side.add('slow bad', { ...KEEP_LAST, bullmq: { ...KEEP_LAST.bullmq, attempts: 2 } })
      await side.started(1)
      await side.add('b', KEEP_LAST)
      side.release()
      await side.settle()
      return side.started(2)
    },
    bullmq: ['slow bad', 'slow bad', 'b'],
    tsq: ['slow bad', 'b'],
  },
  {
    row: 'Debouncing',
    says: '`replace: true`',
    async play(side) {
      const delay = HOUR_MS
      const options: JobOptions = {
        bullmq: { delay, deduplication: { id: 'doc', ttl: delay, extend: true, replace: true } },
        tsq: { delay, id: 'doc', replace: true },
      }
      await side.work()
      await side.addAll(['first', 'slow'], options)
      // The hour passes, which for BullMQ ends both the delay and the ttl.
      await side.call({
        bullmq: async ({ queue, job }) => {
          await queue.removeDeduplicationKey('doc')
          await (await job('slow')).promote()
        },
        tsq: () => side.pass(delay + 1_000),
      })
      await side.started(1)
      await side.addAll(['third', 'last'], options)
      side.release()
      return [await side.settle(), await side.skipDelays()]
    },
    both: [['slow'], ['slow', 'last']],
  },
  {
    row: '`changeDelay`, `changePriority`, `updateData`',
    says: '`update(id, { delay, priority, data })`',
    async play(side) {
      await side.add('later', same({ delay: HOUR_MS }))
      await side.addAll(['a', 'b'], same({ priority: 5 }))
      await side.call({
        bullmq: async ({ job }) => {
          await (await job('later')).changeDelay(2 * HOUR_MS)
          await (await job('b')).changePriority({ priority: 1 })
          await (await job('b')).updateData('new')
        },
        tsq: async ({ queue }) => {
          await queue.update('later', { delay: 2 * HOUR_MS })
          await queue.update('b', { priority: 1, data: 'new' })
        },
      })
      await side.work()
      return [await side.settle(), await side.find('later')]
    },
    both: [['new', 'a'], { state: 'delayed', minutes: 120 }],
  },
  {
    row: '`changeDelay`, `changePriority`, `updateData`',
    says: 'goes behind the waiting ones',
    async play(side) {
      await side.addAll(['a', 'b'])
      await side.call({
        bullmq: async ({ job }) => (await job('a')).updateData('new'),
        tsq: ({ queue }) => queue.update('a', { data: 'new' }),
      })
      await side.work()
      return side.settle()
    },
    bullmq: ['new', 'b'],
    tsq: ['b', 'new'],
  },
  {
    row: '`changeDelay`, `changePriority`, `updateData`',
    says: 'with all its attempts',
    options: { attempts: 2 },
    async play(side) {
      await side.add('bad', { bullmq: { attempts: 2, backoff: HOUR_MS } })
      await side.work()
      await side.settle()
      await side.call({
        bullmq: async ({ job }) => (await job('bad')).changeDelay(HOUR_MS),
        tsq: ({ queue }) => queue.update('bad', { delay: HOUR_MS }),
      })
      await side.skipDelays()
      return (await side.find('bad')).state
    },
    bullmq: 'dead',
    tsq: 'delayed',
  },
  {
    row: '`changeDelay`, `changePriority`, `updateData`',
    says: 'To change a dead job, add it with `replace: true` and `drop` the old one',
    options: { attempts: 1 },
    async play(side) {
      await side.add('bad')
      await side.work()
      await side.settle()
      await side.call({
        bullmq: async ({ job }) => {
          await (await job('bad')).updateData('fixed')
          await (await job('bad')).retry()
        },
        tsq: async ({ queue }) => {
          await queue.add('fixed', { id: 'bad', replace: true })
          await queue.drop('bad')
        },
      })
      const runs = await side.settle()
      const dead = await side.call({
        bullmq: async ({ queue }) => (await queue.getJobCounts()).failed,
        tsq: async ({ queue }) => (await queue.counts()).dead,
      })
      return [runs, dead]
    },
    both: [['bad', 'fixed'], 0],
  },
  {
    row: '`upsertJobScheduler`',
    says: '`every` does not run a job at once',
    async play(side) {
      const every = 300 * 24 * HOUR_MS
      await side.call({
        bullmq: ({ queue }) => queue.upsertJobScheduler('rare', { every }, { data: 'a' }),
        tsq: async ({ broker }) => {
          await using queue = new Queue('jobs', {
            connection: broker,
            version: 1,
            schedules: { rare: { every, data: 'a' } },
          })
          await queue.ready()
        },
      })
      return (await side.counts()).waiting
    },
    bullmq: 1,
    tsq: 0,
  },
  {
    row: '`upsertJobScheduler`',
    says: '`listSchedules`',
    async play(side) {
      const names = Array.from({ length: 1_001 }, (_, i) => `user:${i}`)
      return side.call({
        bullmq: async ({ queue }) => {
          await Promise.all(
            names.map((name) => queue.upsertJobScheduler(name, { every: HOUR_MS }, { data: 'a' })),
          )
          return queue.getJobSchedulersCount()
        },
        tsq: async ({ broker }) => {
          await using queue = new Queue('many', { connection: broker })
          await Promise.all(
            names.map((name) => queue.schedule(name, { every: HOUR_MS, data: 'a' })),
          )
          return (await queue.listSchedules()).total
        },
      })
    },
    both: 1_001,
  },
  {
    row: '`upsertJobScheduler`',
    says: '`schedules`',
    options: { schedules: { often: { every: 1_000, data: 'a' } } },
    async play(side) {
      await side.work()
      await side.call({
        bullmq: ({ queue }) => queue.upsertJobScheduler('often', { every: 1_000 }, { data: 'a' }),
        tsq: () => side.pass(2_500),
      })
      return (await side.started(2)).slice(0, 2)
    },
    both: ['a', 'a'],
  },
]
