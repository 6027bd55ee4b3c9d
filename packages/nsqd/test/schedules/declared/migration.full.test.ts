// Declared schedules that an earlier release has stored as named ones move into their queue's log.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { decodeDeclared } from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'

import { DeclaredRecords } from '../../../src/schedules/declared/records.ts'
import { backUp, emptyCluster, restore } from '../../cluster-backup/support.ts'
import { EVERY_SECOND, YEARLY } from '../queue/lone-queue.ts'
import { SETUPS, Stage, withOlderNode } from './stage.ts'

const ZONED = { ...YEARLY, zone: 'Asia/Tokyo', job_name: 'n', retry: '1s..1m', max_run_time: '1m' }
const SCHEDULES = { often: EVERY_SECOND, paused: ZONED }

async function idsIn(stage: Stage): Promise<string[]> {
  return (await stage.records()).map(({ id }) => id)
}

for (const setup of SETUPS) {
  for (const cut of ['no step', 'the freeze', 'the record'] as const) {
    test(`on ${setup}, each run happens once, with a power cut after ${cut}`, async (t) => {
      const upgrade = withOlderNode(t)
      const stage = await Stage.start(setup)
      await stage.declare(SCHEDULES, 3)
      await stage.must('PUT /schedule?name=operators&topic=q', YEARLY)
      const { status: _, ...before } = await stage.must('POST /schedule/pause?name=paused')
      await stage.pass(10_000)
      assert.deepEqual(await idsIn(stage), [])

      const insert = Reflect.get(DeclaredRecords.prototype, 'insert')
      let isCut = false
      const { mock } = t.mock.method(
        DeclaredRecords.prototype,
        'insert',
        async function (this: DeclaredRecords, ...args: Parameters<typeof insert>) {
          if (cut !== 'the freeze') await insert.apply(this, args)
          isCut = true
          if (cut !== 'no step') await new Promise(() => {})
        },
      )
      upgrade()
      if (setup === 'one node') {
        stage.machines[0]!.kill()
        await stage.startMachines()
      }
      assert.ok(await stage.cluster.timeline.until(() => isCut, 10_000))
      await stage.pass(2_000)
      for (const machine of stage.machines) machine.cutPower()
      mock.restore()
      await stage.startMachines()
      await stage.pass(30_000)

      assert.deepEqual(await idsIn(stage), ['often', 'paused'])
      const after = await stage.show('paused')
      assert.deepEqual(after, { ...before, status: 200, declared: true, owner: after.owner })
      assert.ok((await stage.must('POST /schedule/pause?name=often')).runs > 40)
      await stage.assertRanEverySecond('often')
      assert.match((await stage.declare({}, 2)).warnings!.join(), /version 3 has declared/)
      assert.deepEqual((await stage.declare(SCHEDULES, 3)).warnings, [])
      await stage.declare({}, 4)
      const { schedules } = await stage.must('GET /schedules')
      assert.deepEqual(
        schedules.map(({ name }) => name),
        ['operators'],
      )
    })
  }
}

test('once a queue has moved, a node of 0.9.0 that returns finds a version that it cannot exceed', async (t) => {
  const stage = await Stage.start('a cluster')
  await stage.declare({ often: EVERY_SECOND })
  const { settings } = stage.cluster.listening[0]!.broker.find('q')!
  const declared = decodeDeclared(settings.declaredFor('c' as ChannelName))
  assert.equal(Number(declared['version:schedules']), Infinity)
  const upgrade = withOlderNode(t)
  assert.match((await stage.declare({})).warnings!.join(), /must be upgraded/)
  assert.equal((await stage.send('POST /schedule/pause?name=often')).status, 409)
  await stage.pass(5_000)
  upgrade()
  assert.ok((await stage.must('POST /schedule/pause?name=often')).runs >= 5)
  await stage.assertRanEverySecond('often')
})

test('a named schedule that a restore has brought back never runs beside its record', async () => {
  const stage = await Stage.start('a cluster')
  await stage.declare({ often: EVERY_SECOND })
  const { schedules, clock } = stage.cluster.listening[0]!
  const { named } = schedules!.schedules
  const sinceMs = clock.wallMs()
  await stage.pass(5_000)
  const given = { ...EVERY_SECOND, topic: 'q' }
  await stage.cluster.timeline.wait(named.set({ name: 'often' }, given, sinceMs))
  await stage.pass(10_000)
  assert.deepEqual(named.views(), [])
  await stage.must('POST /schedule/pause?name=often')
  await stage.assertRanEverySecond('often')
})

test('a backup from before the move is restored into the log', async (t) => {
  const upgrade = withOlderNode(t)
  const stage = await Stage.start('a cluster')
  await stage.declare(SCHEDULES)
  await stage.must('POST /schedule/pause?name=paused')
  await stage.pass(5_000)
  const { file } = await backUp(stage.cluster)
  upgrade()
  const target = emptyCluster()
  await target.timeline.pass(stage.cluster.timeline.now)
  await restore(target, file)
  const restored = await Stage.start('a cluster', target)
  await restored.pass(20_000)
  const states = (await restored.records()).map(({ id, paused }) => [id, paused])
  assert.deepEqual(states, [
    ['often', undefined],
    ['paused', true],
  ])
  await restored.must('POST /schedule/pause?name=often')
  await restored.assertRanEverySecond('often')
})
