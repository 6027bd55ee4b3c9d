// The table "Operating".

import { Queue } from 'tsq'

import { HOUR_MS, MINUTE_MS, orRejected, same, type Scenario, type Side } from '../side.ts'

const IDS = ['done', 'bad', 'slow', 'next', 'later']

/** Leaves the jobs of {@link IDS} finished, dead, running, waiting and delayed. */
async function fillEveryState(side: Side): Promise<void> {
  await side.addAll(['done', 'bad', 'slow'], same({ attempts: 1 }))
  await side.work()
  await side.started(3)
  await side.add('next', same({ priority: 1 }))
  await side.add('later', same({ delay: HOUR_MS }))
}

function statesOf(side: Side, ids = IDS): Promise<string[]> {
  return Promise.all(ids.map(async (id) => (await side.find(id)).state))
}

function idsOf(jobs: readonly { readonly id: string }[]): string {
  return jobs.map(({ id }) => id).join()
}

export const OPERATING: readonly Scenario[] = [
  {
    row: '`pause`, `resume`, `isPaused`',
    says: 'The same',
    async play(side) {
      const call = (method: 'pause' | 'resume' | 'isPaused'): Promise<unknown> =>
        side.call({
          bullmq: ({ queue }) => queue[method](),
          tsq: ({ queue }) => queue[method](),
        })
      await side.work()
      await call('pause')
      await side.add('a')
      const paused = [await call('isPaused'), await side.started(0)]
      await call('resume')
      return [paused, [await call('isPaused'), await side.settle()]]
    },
    both: [
      [true, []],
      [false, ['a']],
    ],
  },
  {
    row: '`getJobCounts`',
    says: '`waiting` includes jobs with a priority',
    async play(side) {
      await fillEveryState(side)
      return side.counts()
    },
    both: { waiting: 1, delayed: 1, running: 1, dead: 1 },
  },
  {
    row: '`getJob`, `getJobState`',
    says: '`find(id)`',
    options: { keepFinished: '7d' },
    async play(side) {
      await fillEveryState(side)
      return statesOf(side, [...IDS, 'other'])
    },
    both: ['finished', 'dead', 'running', 'waiting', 'delayed', 'none'],
  },
  {
    row: '`remove`',
    says: '`cancel(id)`, or `drop(id)`',
    async play(side) {
      await fillEveryState(side)
      const ids = ['bad', 'next', 'later']
      for (const id of ids)
        await side.call({
          bullmq: async ({ job }) => (await job(id)).remove(),
          tsq: ({ queue }) => (id === 'bad' ? queue.drop(id) : queue.cancel(id)),
        })
      const removed = await statesOf(side, ids)
      await side.addAll(ids)
      return [removed, await statesOf(side, ids)]
    },
    both: [
      ['none', 'none', 'none'],
      ['waiting', 'waiting', 'waiting'],
    ],
  },
  {
    row: '`remove`',
    says: 'A running or finished job stays, and the call resolves with its state',
    async play(side) {
      await fillEveryState(side)
      const remove = (id: string): Promise<unknown> =>
        side.call({
          bullmq: async ({ job }) => (await job(id)).remove(),
          tsq: ({ queue }) => queue.cancel(id),
        })
      return [
        await orRejected(remove('slow'), /locked/),
        await remove('done'),
        await statesOf(side, ['slow', 'done']),
      ]
    },
    bullmq: ['rejected', undefined, ['running', 'none']],
    tsq: ['running', 'finished', ['running', 'finished']],
  },
  {
    row: '`promote`',
    says: 'resolves with the state of a job that is not delayed',
    async play(side) {
      await fillEveryState(side)
      const promote = (id: string): Promise<unknown> =>
        side.call({
          bullmq: async ({ job }) => (await job(id)).promote(),
          tsq: ({ queue }) => queue.promote(id),
        })
      await promote('later')
      return [
        (await side.find('later')).state,
        await orRejected(promote('slow'), /not in the delayed/),
      ]
    },
    bullmq: ['waiting', 'rejected'],
    tsq: ['waiting', 'running'],
  },
  {
    row: '`promote`',
    says: 'goes ahead of the waiting ones',
    async play(side) {
      await side.add('later', same({ delay: HOUR_MS }))
      await side.addAll(['slow', 'a', 'b'])
      await side.work()
      await side.started(1)
      await side.call({
        bullmq: async ({ job }) => (await job('later')).promote(),
        tsq: ({ queue }) => queue.promote('later'),
      })
      side.release()
      return side.settle()
    },
    bullmq: ['slow', 'a', 'b', 'later'],
    tsq: ['slow', 'later', 'a', 'b'],
  },
  {
    row: '`retry`',
    says: 'all its attempts again',
    options: { retry: 0 },
    async play(side) {
      await side.add('bad', same({ attempts: 3 }))
      await side.work()
      await side.settle()
      await side.call({
        bullmq: async ({ job }) => (await job('bad')).retry(),
        tsq: ({ queue }) => queue.retry('bad'),
      })
      return (await side.settle()).length
    },
    bullmq: 4,
    tsq: 6,
  },
  {
    row: "`retry('completed')`",
    says: '`rerun(id)`',
    options: { keepFinished: '7d' },
    async play(side) {
      await side.add('a')
      await side.work()
      await side.settle()
      await side.call({
        bullmq: async ({ job }) => (await job('a')).retry('completed'),
        tsq: ({ queue }) => queue.rerun('a'),
      })
      return side.settle()
    },
    both: ['a', 'a'],
  },
  {
    row: '`retryJobs`',
    says: '`Admin.returnDeadLetters`',
    options: { retry: 0 },
    async play(side) {
      await side.addAll(['bad 1', 'bad 2'], same({ attempts: 2 }))
      await side.work()
      await side.settle()
      await side.call({
        bullmq: ({ queue }) => queue.retryJobs(),
        tsq: ({ admin }) => admin.returnDeadLetters('jobs', 'workers'),
      })
      return (await side.settle()).length
    },
    bullmq: 6,
    tsq: 8,
  },
  {
    row: '`removeOnFail`',
    says: '`keepDead',
    options: { attempts: 1, keepDead: { count: 2 } },
    async play(side) {
      await side.addAll(['bad 1', 'bad 2', 'bad 3'], { bullmq: { removeOnFail: { count: 2 } } })
      await side.work()
      await side.settle()
      await side.pass(MINUTE_MS)
      return (await side.counts()).dead
    },
    both: 2,
  },
  {
    row: '`removeOnFail`',
    says: 'does not free the id',
    options: { attempts: 1, keepDead: { count: 0 } },
    async play(side) {
      await side.work()
      for (let i = 0; i < 2; i++) {
        await side.add('bad', { bullmq: { removeOnFail: true } })
        await side.settle()
      }
      return side.runs.length
    },
    bullmq: 2,
    tsq: 1,
  },
  {
    row: '`removeOnComplete`, `getCompleted`',
    says: '`keepFinished',
    options: { keepFinished: { count: 2 } },
    async play(side) {
      for (const id of ['a', 'b', 'c'])
        await side.add(id, { bullmq: { removeOnComplete: { count: 2 } } })
      await side.work()
      await side.settle()
      await side.pass(MINUTE_MS)
      return side.call({
        bullmq: async ({ queue }) => idsOf(await queue.getCompleted()),
        tsq: async ({ queue }) => idsOf((await queue.list({ state: 'finished' })).jobs),
      })
    },
    both: 'c,b',
  },
  {
    row: '`getJobs`, `getDelayed`, `getFailed`',
    says: 'in the order in which the jobs were added or died',
    options: { attempts: 1 },
    async play(side) {
      await side.addAll(['bad 1', 'bad 2', 'slow', 'a', 'b'])
      await side.add('late', same({ delay: 2 * HOUR_MS }))
      await side.add('soon', same({ delay: HOUR_MS }))
      await side.work()
      await side.started(3)
      return side.call({
        bullmq: async ({ queue }) =>
          [await queue.getJobs(['waiting']), await queue.getDelayed(), await queue.getFailed()].map(
            idsOf,
          ),
        tsq: ({ queue }) =>
          Promise.all(
            (['waiting', 'delayed', 'dead'] as const).map(async (state) =>
              idsOf((await queue.list({ state })).jobs),
            ),
          ),
      })
    },
    bullmq: ['b,a', 'soon,late', 'bad 2,bad 1'],
    tsq: ['a,b', 'late,soon', 'bad 1,bad 2'],
  },
  {
    row: '`drain`',
    says: 'also discards running and delayed jobs',
    async play(side) {
      await fillEveryState(side)
      await side.call({
        bullmq: ({ queue }) => queue.drain(),
        tsq: ({ admin }) => admin.emptyChannel('jobs', 'workers'),
      })
      return side.counts()
    },
    bullmq: { waiting: 0, delayed: 1, running: 1, dead: 1 },
    tsq: { waiting: 0, delayed: 0, running: 0, dead: 1 },
  },
  {
    row: '`drain`',
    says: '`Admin.emptyChannel`',
    async play(side) {
      await side.add('a')
      await side.call({
        bullmq: ({ queue }) => queue.drain(),
        tsq: ({ admin }) => admin.emptyChannel('jobs', 'workers'),
      })
      await side.add('a')
      return (await side.counts()).waiting
    },
    both: 1,
  },
  {
    row: '`obliterate`',
    says: 'even while jobs run',
    async play(side) {
      await fillEveryState(side)
      const deleting = side.call({
        bullmq: ({ queue }) => queue.obliterate(),
        tsq: ({ admin, queue }) => admin.deleteTopic(queue.on('error', () => {}).name),
      })
      return orRejected(
        deleting.then(() => 'ok'),
        /active jobs/,
      )
    },
    bullmq: 'rejected',
    tsq: 'ok',
  },
  {
    row: '`obliterate`',
    says: 'deletes the dead jobs',
    options: { attempts: 1 },
    async play(side) {
      await side.add('bad')
      await side.add('later', same({ delay: HOUR_MS }))
      await side.work()
      await side.settle()
      await side.call({
        bullmq: async ({ queue, workers }) => {
          await workers[0]!.close()
          await queue.obliterate()
        },
        tsq: async ({ admin, workers }) => {
          await workers[0]!.close()
          await admin.deleteTopic('jobs')
        },
      })
      return side.counts()
    },
    both: { waiting: 0, delayed: 0, running: 0, dead: 0 },
  },
  {
    row: '`obliterate`',
    says: 'the finished jobs',
    options: { keepFinished: '1h' },
    async play(side) {
      await side.add('a')
      await side.work()
      await side.settle()
      await side.call({
        bullmq: async ({ queue, workers }) => {
          await workers[0]!.close()
          await queue.obliterate()
        },
        tsq: async ({ admin, workers }) => {
          await workers[0]!.close()
          await admin.deleteTopic('jobs')
        },
      })
      const atOnce = await statesOf(side, ['a'])
      await side.pass(2 * HOUR_MS)
      return [...atOnce, ...(await statesOf(side, ['a']))]
    },
    both: ['none', 'none'],
  },
  {
    row: '`defaultJobOptions`',
    says: 'apply to all its jobs',
    options: { retry: 0 },
    async play(side) {
      for (const version of [2, 1])
        await side.call({
          bullmq: async ({ library, connection, queue: { name } }) => {
            const queue = new library.Queue(name, {
              connection,
              defaultJobOptions: { attempts: version },
            })
            try {
              await queue.add('job', `bad ${version}`)
            } finally {
              await queue.close()
            }
          },
          tsq: async ({ broker }) => {
            await using queue = new Queue('jobs', {
              connection: broker,
              attempts: version,
              version,
            })
            await queue.on('warning', () => {}).add(`bad ${version}`)
          },
        })
      await side.work()
      return (await side.settle()).toSorted()
    },
    bullmq: ['bad 1', 'bad 2', 'bad 2'],
    tsq: ['bad 1', 'bad 1', 'bad 2', 'bad 2'],
  },
]
