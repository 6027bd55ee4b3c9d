// The order of a grown queue, beyond its waiting jobs.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { addOldNode } from '../retired/support.ts'
import { unmovedWorld, QUEUE, World } from './world.ts'

async function respond(world: World, verb: string): Promise<void> {
  await world.add(world.a, 1)
  await world.must(world.a, `POST /${verb}?token=${(await world.receive(world.a))[0]!.token}`)
}

const delay = (world: World, machine = world.a) =>
  world.must(machine, `POST /pub?topic=q&id=${machine.host}&key=k&delay=1h`)

const JOBS: [
  state: string,
  settings: object,
  add: (world: World) => Promise<unknown>,
  partitions: number,
][] = [
  ['delayed', {}, delay, 1],
  ['dead', { max_attempts: 1 }, (world) => respond(world, 'requeue'), 1],
  ['recorded', { keep_finished: '1d' }, (world) => respond(world, 'finish'), 1],
  ['finished', {}, (world) => respond(world, 'finish'), 3],
]

for (const [state, settings, add, partitions] of JOBS) {
  test(`an ordered queue with a ${state} job gets ${partitions} of 3 partitions`, async () => {
    const world = await World.held({ order_by: 'key', ...settings })
    await add(world)
    await world.join()
    assert.equal((await world.counts()).waiting, 0)
    assert.equal((await world.grow(3)).partitions, partitions)
  })
}

test('delayed jobs that end up outside the partition of their key cause a warning', async (t) => {
  const world = await World.held({ order_by: 'key' })
  await delay(world)
  await world.join()
  await delay(world, world.b)
  addOldNode(t, world.cluster)
  const { warnings } = await world.must(world.b, 'POST /topic/grow?topic=q&dry_run=true')
  assert.match(warnings.join(), /may run beside newer ones/)
  assert.match((await world.set({ partitions: 3 })).warnings.join(), /may run beside newer ones/)
})

test('backlogs in several logs move at once, and that of a node that is gone goes first', async () => {
  const world = await unmovedWorld({ order_by: 'key' })
  await world.destroyFirst()
  await world.add(world.b, 3, 4, 5)
  await world.add(world.c, 6)
  world.cluster.holdsMoves = false
  await world.cluster.timeline.pass(60_000)
  await world.add(world.c, 7)
  const ids: string[] = []
  for (let left = 7; left > 0; left--) {
    const jobs = await world.receive(world.b)
    ids.push(jobs.map(({ headers }) => headers['##id']).join('+'))
    await world.must(world.b, `POST /finish?token=${jobs[0]!.token}`)
  }
  assert.ok(['1,2,6,3,4,5,7', '1,2,3,4,5,6,7'].includes(ids.join()), ids.join())
})

test("a second channel can declare the order later, but not against an operator's choice", async () => {
  const world = await unmovedWorld({ order_by: 'key' })
  const declare = (settings: object) =>
    world.must(world.b, 'PUT /channel/declare?topic=q&channel=audit&queue=true', { settings })
  await declare({})
  await world.grow()
  assert.equal((await declare({})).settings['order_by'], 'off')
  assert.equal((await declare({ order_by: 'key' })).settings['order_by'], 'key')
  await world.must(world.b, `PUT /topic/settings?${QUEUE}`, { order_by: 'off' })
  const { settings, warnings } = await world.declare(world.b, { order_by: 'key' })
  assert.equal(settings['order_by'], 'off')
  assert.match(warnings.join(), /an operator has set order_by=off/)
})

test('a default does not partition a queue of which its node hears only meanwhile', async () => {
  const world = await World.held({ order_by: 'key' })
  const { a, b, c, cluster } = world
  await world.add(a, 1)
  await cluster.timeline.wait(a.stop())
  await world.resume(b, c)
  const { operations } = world.process(2).coordinator
  const change = operations.change.bind(operations)
  operations.change = async (...args) => {
    operations.change = change
    a.joinCluster(11)
    await a.start()
    return change(...args)
  }
  const { settings } = await world.declare(b, { order_by: 'key' })
  assert.deepEqual([a.isListening, settings['partitions']], [true, 0])
})

test("a default keeps the order of a topic's backlog", async () => {
  const world = await unmovedWorld()
  // A topic that the setting creates would get partitions at once.
  await world.must(world.b, 'POST /topic/create?topic=plain')
  await world.set({ order_by: 'key' }, 'plain')
  await world.cluster.timeline.pass(1_000)
  await world.must(world.a, 'POST /pub?topic=plain&key=k')
  const { warnings } = await world.must(
    world.b,
    'PUT /channel/declare?topic=plain&channel=c&queue=true',
    { defaults: { partitions: 6 } },
  )
  assert.match(warnings.join(), /gets one partition/)
  await world.cluster.timeline.pass(10_000)
  const { settings } = await world.must(world.b, 'GET /topic/settings?topic=plain')
  assert.equal(settings['partitions'], 1)
})
