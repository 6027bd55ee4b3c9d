// The table "Defaults that differ".

import { Queue } from 'tsq'

import { HOUR_MS, orRejected, same, type Scenario } from '../side.ts'

const NIGHTLY = { cron: '0 2 * * *', data: 'a' }

export const DEFAULTS: readonly Scenario[] = [
  {
    row: 'A job that throws has failed',
    says: '`attempts: 1`',
    options: { retry: 0 },
    async play(side) {
      await side.add('bad')
      await side.work()
      return (await side.settle()).length
    },
    bullmq: 1,
    tsq: 5,
    remedy: { attempts: 1 },
  },
  {
    row: 'Retries are immediate',
    says: "`retry: '0s'`",
    async play(side) {
      await side.add('bad', same({ attempts: 2 }))
      await side.work()
      await side.settle()
      return (await side.find('bad')).state
    },
    bullmq: 'dead',
    tsq: 'delayed',
    remedy: { retry: '0s' },
  },
  {
    row: 'A stalled job runs once more',
    says: 'at least five times',
    options: { attempts: 1 },
    async play(side) {
      const isDead = async (): Promise<boolean> => (await side.counts()).dead > 0
      await side.add('slow')
      for (let i = 0; i < 10 && !(await isDead()); i++)
        await side.crashWorker(async () => side.runs.length > i || isDead())
      return side.runs.length
    },
    bullmq: 2,
    tsq: 5,
  },
  {
    row: 'A job may run for any time',
    says: '`max_run_time`',
    // The clock cannot skip the default of a day, since the job's lease would end first.
    options: { attempts: 1, settings: { max_run_time: '20s' } },
    async play(side) {
      await side.add('slow')
      await side.work()
      await side.started(1)
      await side.pass(22_000)
      return (await side.find('slow')).state
    },
    bullmq: 'running',
    tsq: 'dead',
    remedy: { settings: { max_run_time: '7d' } },
  },
  {
    row: 'Completed jobs are kept',
    says: '`keepFinished`',
    async play(side) {
      await side.add('a')
      await side.work()
      await side.settle()
      await side.pass(2 * HOUR_MS)
      return (await side.find('a')).state
    },
    bullmq: 'finished',
    tsq: 'none',
    remedy: { keepFinished: '7d' },
  },
  {
    row: "A kept job's id is taken",
    says: '`dedupe_for`',
    options: { keepFinished: '7d' },
    async play(side) {
      await side.work()
      for (const hours of [0, 0.9, 2]) {
        await side.pass(hours * HOUR_MS)
        await side.add(`after ${hours}`, {
          bullmq: { jobId: 'a' },
          tsq: { id: 'a', skipIfTaken: true },
        })
        await side.settle()
      }
      return side.runs
    },
    bullmq: ['after 0'],
    tsq: ['after 0', 'after 2'],
    remedy: { settings: { dedupe_for: '1d' } },
  },
  {
    row: 'Cron uses local time',
    says: '`zone`',
    options: { schedules: { nightly: NIGHTLY } },
    async play(side) {
      const next = await side.call({
        bullmq: async ({ queue }) => {
          await queue.upsertJobScheduler('nightly', { pattern: NIGHTLY.cron }, { data: 'a' })
          return (await queue.getJobScheduler('nightly')).next
        },
        tsq: async ({ admin }) => (await admin.listSchedules()).schedules[0]!.next[0],
      })
      return new Date(next as number | string).getUTCHours()
    },
    bullmq: 17,
    tsq: 2,
    remedy: { schedules: { nightly: { ...NIGHTLY, zone: 'Asia/Tokyo' } } },
  },
  {
    row: '`close()` waits for jobs',
    says: '`closeTimeoutMs`',
    options: { closeTimeoutMs: HOUR_MS },
    async play(side) {
      await side.add('slow')
      await side.work()
      await side.started(1)
      let isClosed = false
      const closing = side
        .call({
          bullmq: ({ workers }) => workers[0]!.close(),
          tsq: ({ workers }) => workers[0]!.close(),
        })
        .then(() => (isClosed = true))
      await side.pass()
      const hasWaited = !isClosed
      side.release()
      await closing
      await side.settle()
      return [hasWaited, (await side.find('slow')).state]
    },
    both: [true, 'finished'],
  },
  {
    row: 'Names and ids have any length',
    says: '64 characters for a queue, 256 bytes for an id',
    async play(side) {
      const open = (name: string): Promise<unknown> =>
        side.call({
          bullmq: async ({ library, connection }) => {
            const queue = new library.Queue(name, { connection })
            await queue.add('job', 'a')
            await queue.close()
          },
          tsq: ({ broker }) => new Queue(name, { connection: broker }).close(),
        })
      const calls = [
        open('q'.repeat(64)),
        open('q'.repeat(65)),
        side.add('i'.repeat(256)),
        side.add('i'.repeat(257)),
      ]
      return Promise.all(
        calls.map((call) =>
          orRejected(
            call.then(() => 'ok'),
            /1 to (64|256)/,
          ),
        ),
      )
    },
    bullmq: ['ok', 'ok', 'ok', 'ok'],
    tsq: ['ok', 'rejected', 'ok', 'rejected'],
  },
  {
    row: 'Job data has no limit',
    says: '1 MiB',
    async play(side) {
      const adding = side.add('x'.repeat(2 ** 20), { bullmq: { jobId: 'a' }, tsq: { id: 'a' } })
      return orRejected(
        adding.then(() => 'ok'),
        /maxMessageBytes/,
      )
    },
    bullmq: 'ok',
    tsq: 'rejected',
  },
]
