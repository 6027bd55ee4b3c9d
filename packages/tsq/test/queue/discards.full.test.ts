// In every setup, a queue loses its dead jobs and records only if somebody has asked for that.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { Admin, Queue, type QueueOptions } from '../../src/index.ts'
import { preload } from '../contract/simulated/preload.ts'
import { Process } from '../contract/simulated/process.ts'
import { SETUPS, SimulatedSetup } from '../contract/simulated/setups.ts'

const DEAD = 12
const FINISHED = 6
const GENEROUS = { keepDead: { count: 100 }, keepFinished: '7d', keepResults: true } as const
const SCHEDULES = { nightly: { every: '24h', data: 'tick' } }

interface Stage {
  readonly setup: SimulatedSetup
  readonly admin: Admin
  readonly warnings: string[]
  readonly sleep: (ms: number) => Promise<void>
  /** Starts an instance of the application, and stops it after `use`. */
  readonly start: <T>(options: QueueOptions, use: (queue: Queue) => Promise<T>) => Promise<T>
  /** The dead jobs and the records. */
  readonly stored: () => Promise<[number, number | undefined]>
}

/** Plays on a queue that has dead jobs, records and a declared schedule. */
async function withEndedJobs(kind: string, play: (stage: Stage) => Promise<void>): Promise<void> {
  await preload()
  const process = new Process(SEED)
  await process.run(async () => {
    await using setup = await SimulatedSetup.start(process, SETUPS[kind]!)
    using admin = new Admin(setup.admin)
    const warnings: string[] = []
    const sleep = (ms: number): Promise<void> => process.loop.sleep(ms)
    const start: Stage['start'] = async (options, use) => {
      await using queue = new Queue('jobs', { connection: setup.queue, ...options })
      queue.on('warning', (text) => warnings.push(text)).on('failed', () => undefined)
      await queue.ready()
      return await use(queue)
    }
    const stored: Stage['stored'] = async () => {
      await sleep(2_000)
      const { dead, finished } = await start({}, (queue) => queue.counts())
      return [dead, finished]
    }
    await start({ ...GENEROUS, schedules: SCHEDULES, version: 3 }, async (queue) => {
      for (let n = 0; n < DEAD + FINISHED; n++) await queue.add(n, { id: `job${n}` })
      queue.work((job) => (Number(job.data) < DEAD ? job.deadLetter('declined') : 'paid'))
      await sleep(5_000)
    })
    assert.deepEqual(await stored(), [DEAD, FINISHED])
    await play({ setup, admin, warnings, sleep, start, stored })
  })
}

for (const kind of ['restarting', 'partitioned', 'discovered']) {
  test(`${kind}: a declaration discards nothing without a higher version`, () =>
    withEndedJobs(kind, async ({ warnings, start, stored }) => {
      const strict = { keepDead: { count: 1 }, keepFinished: '1s', attempts: 9, version: 3 }
      await start(strict, (queue) => queue.add('still runs'))
      assert.deepEqual(await stored(), [DEAD, FINISHED])
      assert.match(warnings.join('\n'), /max_dead=1 is not applied, because it discards \d+ dead/)
      assert.match(
        warnings.join('\n'),
        /keep_finished=1s is not applied, because it discards 6 rec/,
      )

      await start({ ...strict, version: 4 }, () => Promise.resolve())
      const [dead] = await stored()
      assert.ok(dead < DEAD, `${dead} dead jobs are left`)
    }))
}

for (const kind of ['partitioned', 'discovered']) {
  test(`${kind}: a refused change counts on all nodes, and changes none`, () =>
    withEndedJobs(kind, async ({ admin, stored }) => {
      const change = { keep_finished: '1s', max_attempts: 9 }
      await assert.rejects(admin.setChannelSettings('jobs', 'workers', change), {
        code: 'WOULD_DISCARD',
        message: /keep_finished discards 6 records of channel workers/,
      })
      await assert.rejects(admin.setTopicSettings('jobs', { max_dead: 'none' }), {
        code: 'WOULD_DISCARD',
        message: /max_dead discards 12 dead letters/,
      })
      for (const { settings } of (await admin.channelSettings('jobs', 'workers')).nodes)
        assert.deepEqual([settings['max_attempts'], settings['max_dead']], ['5', '100'])
      assert.deepEqual(await stored(), [DEAD, FINISHED])

      await admin.setTopicSettings('jobs', { max_dead: 'none' }, { discard: true })
      // Each dropped dead job leaves a record.
      assert.deepEqual(await stored(), [0, FINISHED + DEAD])
    }))
}

for (const kind of ['restarting', 'partitioned', 'discovered']) {
  for (const part of ['topic', 'channel']) {
    test(`${kind}: deleting a queue's ${part} deletes its dead jobs, records and schedules`, () =>
      withEndedJobs(kind, async ({ admin, start, stored, sleep }) => {
        const remove = (dryRun: boolean) =>
          part === 'topic'
            ? admin.deleteTopic('jobs', { dryRun })
            : admin.deleteChannel('jobs', 'workers', { dryRun })
        const expected = { deadJobs: DEAD, records: FINISHED, schedules: ['jobs.nightly'] }
        assert.deepEqual((await remove(true)).queue, expected)
        assert.deepEqual(await stored(), [DEAD, FINISHED])

        const { queue: deleted, alsoDiscarded, warnings } = await remove(false)
        assert.deepEqual(deleted, expected)
        assert.deepEqual(alsoDiscarded!.slice(0, 2), ['12 dead jobs', '6 finished records'])
        assert.doesNotMatch(warnings.join('\n'), /kept/)
        assert.deepEqual((await admin.listSchedules()).schedules, [])

        await start(GENEROUS, async (queue) => {
          for (const id of ['job0', `job${DEAD}`]) assert.equal(await queue.find(id), undefined)
          await queue.add(0, { id: 'new' })
          queue.work((job) => job.deadLetter('declined'))
          await sleep(3_000)
        })
        assert.deepEqual(await stored(), [1, 0])
      }))
  }
}

test('a node that was down while its queue was deleted brings no dead job back', () =>
  withEndedJobs('discovered', async ({ setup, admin, start, stored }) => {
    await setup.disturb({ call: 'nodeDown', node: 1, how: 'stop' })
    await admin.deleteTopic('jobs')
    await setup.disturb({ call: 'nodeUp' })
    await start(GENEROUS, () => Promise.resolve())
    assert.deepEqual(await stored(), [0, 0])
  }))

test("a queue's new channel does not take the old jobs for its own, also after a restart", () =>
  withEndedJobs('restarting', async ({ setup, admin, start }) => {
    await admin.deleteChannel('jobs', 'workers')
    await start(GENEROUS, () => Promise.resolve())
    await setup.disturb({ call: 'nodeDown', node: 0, how: 'stop' })
    assert.equal(await start(GENEROUS, (queue) => queue.find(`job${DEAD}`)), undefined)
  }))
