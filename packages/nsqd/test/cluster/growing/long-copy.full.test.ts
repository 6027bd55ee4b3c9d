// What may happen while a large log is being copied.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { partitionWithoutMoving } from '../simulation/earlier/without-moving.ts'
import { unmovedWorld, type World } from './world.ts'

/** Sets `partitions`, and runs `meanwhile` before the first machine can finish its copy. Returns the status. */
async function duringCopy(
  t: TestContext,
  world: World,
  values: object,
  meanwhile: () => Promise<unknown>,
): Promise<number> {
  const { timeline } = world.cluster
  const reserve = t.mock.method(world.first.coordinator.shards, 'reserve', () => undefined)
  const response = world.b.request('PUT', '/topic/settings?topic=q', JSON.stringify(values))
  await timeline.pass(10_000)
  await meanwhile()
  reserve.mock.restore()
  return (await timeline.wait(response)).status
}

async function stateOf(world: World): Promise<string> {
  return (await world.must(world.b, 'POST /topic/grow?topic=q&dry_run=true')).state
}

test('what a small log takes meanwhile is copied before the pause', async (t) => {
  const world = await unmovedWorld()
  await world.add(world.c, 3)
  const topic = world.process(3).broker.find('q')!
  const scanFrom = topic.log.scanFrom.bind(topic.log)
  const reads = new Set<string>()
  await duringCopy(t, world, { partitions: 2 }, async () => {
    await world.add(world.c, 4, 5)
    t.mock.method(topic.log, 'scanFrom', (...args: Parameters<typeof scanFrom>) => {
      reads.add(topic.switchover === undefined ? 'while serving' : 'in the pause')
      return scanFrom(...args)
    })
  })
  assert.deepEqual([...reads], ['while serving'])
  assert.deepEqual([await stateOf(world), (await world.counts()).waiting], ['done', 5])
})

test('one failed request does not end the copy', async (t) => {
  const world = await unmovedWorld()
  await duringCopy(t, world, { partitions: 2 }, async () => {
    const { mock } = t.mock.getter(world.process(3).replication, 'streamName')
    mock.mockImplementationOnce(() => assert.fail('no report this time'))
    await world.cluster.timeline.pass(2_000)
    assert.ok(mock.callCount() > 1)
  })
  assert.equal(await stateOf(world), 'done')
})

test('a setting that is changed meanwhile stays, although the copy starts again', async (t) => {
  const world = await unmovedWorld()
  await duringCopy(t, world, { partitions: 2, retain_for: '1h' }, async () => {
    await world.set({ retain_for: '5h' })
    await world.add(world.c, 3)
    await world.cluster.timeline.pass(2_000)
  })
  const { settings } = await world.must(world.c, 'GET /topic/settings?topic=q')
  assert.deepEqual([await stateOf(world), settings['retain_for']], ['done', '5h'])
})

test("a partition that another request puts into the copy's shard is unharmed", async (t) => {
  const world = await unmovedWorld()
  await world.add(world.c, 3)
  const status = await duringCopy(t, world, { partitions: 12 }, async () => {
    await partitionWithoutMoving(world.cluster, 12, 'q')
    const led = [...world.process(3).coordinator.shards.led.values()]
    assert.ok(!led.some(({ isReserved }) => isReserved))
    await world.add(world.b, ...Array.from({ length: 40 }, (_, i) => 10 + i))
  })
  assert.equal(status, 200)
  world.c.kill()
  await world.cluster.timeline.pass(15_000)
  await world.resume(world.c)
  assert.equal((await world.counts()).waiting, 43)
})
