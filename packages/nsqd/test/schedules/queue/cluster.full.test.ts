import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { JobAnswer } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { QUEUE, World } from '../../cluster/growing/world.ts'
import type { SimulatedMachine } from '../../support/simulated-machine.ts'
import { runClusterScenario } from './cluster-scenario.ts'
import { EVERY_SECOND, type Reply, YEARLY } from './lone-queue.ts'

const COUNT = Number(process.env['TSQ_SCENARIOS'] ?? 6)

test(`each due time makes one job, through failovers and resizes, in ${COUNT} scenarios`, async () => {
  for (let seed = SEED; seed < SEED + COUNT; seed++) {
    const { violations, runs } = await runClusterScenario(seed)
    assert.deepEqual(violations, [], `seed ${seed}`)
    assert.ok(runs > 60)
  }
})

async function startWorld(settings?: object): Promise<World> {
  const world = await World.start(settings)
  world.cluster.hasSchedules = true
  return world
}

async function call(world: World, machine: SimulatedMachine, fields: object): Promise<Reply> {
  const body = JSON.stringify({ calls: [{ topic: 'q', each_node: true, ...fields }] })
  const { text } = await world.cluster.timeline.wait(machine.request('POST', '/calls', body))
  return JSON.parse(text).replies[0]
}

async function set(
  world: World,
  machine: SimulatedMachine,
  id: string,
  definition: object = YEARLY,
) {
  const { result, code } = await call(world, machine, { op: 'schedule', id, definition })
  return result ?? code
}

async function idsIn(world: World): Promise<string[]> {
  const reply = await call(world, world.b, { op: 'list_schedules' })
  assert.ok(reply.schedule_page, JSON.stringify(reply))
  return (reply as JobAnswer).schedule_page!.schedules.map(({ id }) => id)
}

/** Finishes the waiting jobs, and asserts that they are those of consecutive seconds. */
async function assertRanEverySecond(world: World, minCount: number): Promise<void> {
  const times: number[] = []
  for (let round = 0; round < 8; round++) {
    const { messages } = await world.must(
      world.b,
      `POST /receive?${QUEUE}&max=100&wait=2s&lease=10m`,
    )
    times.push(...messages.map((one) => Number((one as { body?: string }).body)))
  }
  times.sort((a, b) => a - b)
  assert.ok(times.length >= minCount, `${times.length} jobs`)
  assert.deepEqual(
    times,
    times.map((_, i) => times[0]! + i * 1_000),
  )
}

test('schedules go on while their queue grows from one node to partitions', async () => {
  const world = await startWorld()
  await set(world, world.a, 'often', EVERY_SECOND)
  await set(world, world.a, 'removed')
  await world.join()
  assert.equal(await set(world, world.b, 'joined'), 'added')
  assert.equal(await set(world, world.b, 'often', EVERY_SECOND), 'unchanged')
  assert.equal((await call(world, world.c, { op: 'unschedule', id: 'removed' })).result, 'removed')
  assert.equal((await world.grow(3)).state, 'done')
  assert.equal(world.first.broker.find('q')!.own.schedules, undefined)
  await world.destroyFirst()
  assert.equal(await set(world, world.b, 'partitioned'), 'added')
  assert.deepEqual(await idsIn(world), ['joined', 'often', 'partitioned'])
  await assertRanEverySecond(world, 40)
})

test('the schedules of a joining node outlast it, and one that is removed does not return with it', async () => {
  const world = await startWorld()
  for (const id of 'ab') await set(world, world.a, id)
  await world.join()
  await world.destroyFirst()
  assert.equal((await call(world, world.b, { op: 'unschedule', id: 'a' })).result, 'removed')
  await world.resume(world.a)
  assert.deepEqual(await idsIn(world), ['b'])
})

test('a schedule is found in whichever partition its log has become', async () => {
  const world = await startWorld()
  await set(world, world.a, 'a')
  await world.join(async () => {
    await world.declare(world.b)
    await world.add(world.b, 1, 2, 3)
  })
  await world.cluster.timeline.pass(10_000)
  const { layout } = world.process(2).coordinator.catalog.get('q')!
  assert.equal(layout!.retired?.length, 1)
  assert.equal(await set(world, world.b, 'a'), 'unchanged')
  assert.equal(await set(world, world.c, 'b'), 'added')
  assert.deepEqual(await idsIn(world), ['a', 'b'])
  const first = await call(world, world.b, { op: 'list_schedules', limit: 1 })
  assert.deepEqual([first.schedule_page!.next, first.schedule_page!.total], ['a', 2])
  // The delayed attempt of a removal spares the next schedule with the id, which is in another log.
  const removal = { op: 'unschedule', id: 'a', token: 'stale' }
  await call(world, world.b, removal)
  assert.equal(await set(world, world.b, 'a'), 'added')
  assert.equal((await call(world, world.c, removal)).result, 'removed')
  assert.deepEqual(await idsIn(world), ['a', 'b'])
})

test('a queue that has just joined a cluster takes its first schedule', async () => {
  const world = await startWorld()
  await world.join()
  assert.equal(await set(world, world.b, 'a'), 'added')
})
