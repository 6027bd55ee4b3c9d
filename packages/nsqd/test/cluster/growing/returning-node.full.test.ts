// A node that was down while `partitions` was first set brings along what only it had.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { unmovedWorld, QUEUE, type World } from './world.ts'

/** Without `cluster=true`, these requests change only the first machine. */
async function stoppedWithOwnValues(): Promise<World> {
  const world = await unmovedWorld()
  await world.must(world.a, 'PUT /topic/settings?topic=q', { retain_for: '1h' })
  await world.must(world.a, `PUT /topic/settings?${QUEUE}`, { max_attempts: 9 })
  await world.must(world.a, 'POST /topic/pause?topic=q')
  await world.must(world.a, `POST /channel/pause?${QUEUE}`)
  await world.stop(world.a)
  return world
}

async function assertEverywhere(world: World, expected: readonly unknown[]): Promise<void> {
  for (const machine of [world.a, world.b]) {
    const topic = await world.must(machine, 'GET /topic/settings?topic=q')
    const channel = await world.must(machine, `GET /topic/settings?${QUEUE}`)
    const { isPaused, channels } = world.process(machine === world.a ? 11 : 2).broker.find('q')!
    const pauses = [isPaused, [...channels.values()][0]!.isPaused]
    const settings = [topic.settings['retain_for'], channel.settings['max_attempts']]
    assert.deepEqual([...pauses, ...settings], expected)
  }
}

test('its pauses and settings hold for all partitions once it is back', async () => {
  const world = await stoppedWithOwnValues()
  await world.set({ partitions: 2 })
  await world.resume(world.a)
  await assertEverywhere(world, [true, true, '1h', 9])
  assert.match(world.first.notes.join('\n'), /partitioned while this node was down.*retain_for/)

  await world.must(world.b, 'POST /topic/unpause?topic=q')
  await world.stop(world.a)
  await world.resume(world.a)
  await assertEverywhere(world, [false, true, '1h', 9])
})

for (const when of ['before', 'after']) {
  test(`what was changed for the cluster ${when} the partitioning wins`, async () => {
    const world = await stoppedWithOwnValues()
    if (when === 'after') await world.set({ partitions: 2 })
    await world.set({ retain_for: '2h' })
    await world.must(world.b, `PUT /topic/settings?${QUEUE}&cluster=true`, { max_attempts: 3 })
    await world.must(world.b, 'POST /topic/unpause?topic=q&cluster=true')
    await world.must(world.b, `POST /channel/unpause?${QUEUE}&cluster=true`)
    if (when === 'before') await world.set({ partitions: 2 })
    await world.resume(world.a)
    await assertEverywhere(world, [false, false, '2h', 3])
  })
}

test('a setting that partitioning has fixed is given up with a warning', async () => {
  const world = await unmovedWorld()
  await world.must(world.a, 'PUT /topic/settings?topic=q', { order_by: 'key' })
  await world.stop(world.a)
  await world.set({ partitions: 2 })
  await world.resume(world.a)
  const { settings } = await world.must(world.a, 'GET /topic/settings?topic=q')
  assert.equal(settings['order_by'], 'off')
  assert.match(world.first.notes.join('\n'), /gives up its order_by=key/)
})
