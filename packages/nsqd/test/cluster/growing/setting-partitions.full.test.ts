// Setting `partitions` succeeds where `tsq cluster grow` would stop, and says what it could not keep.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { partitionWithoutMoving } from '../simulation/earlier/without-moving.ts'
import { unmovedWorld, QUEUE, type Reply } from './world.ts'

const [FOUND, NOT_FOUND, CANNOT_TELL] = [200, 404, 503]

function assertPartitioned({ settings, warnings }: Reply, count: number, warning: RegExp): void {
  assert.equal(Number(settings['partitions']), count)
  assert.match(warnings.join('; '), warning)
}

test('while a node is down, searches cannot tell until its log has moved', async () => {
  const world = await unmovedWorld()
  await world.stop(world.a)
  const warning = /no messages were moved: 10\.0\.0\.1:2 is down/
  assertPartitioned(await world.set({ partitions: 2 }), 2, warning)
  assert.equal(await world.find(1), CANNOT_TELL)
  await world.resume(world.a)
  assert.equal(await world.find(1), FOUND)
  assert.equal((await world.grow()).state, 'done')
  await world.stop(world.a)
  assert.deepEqual([await world.find(1), await world.find(9)], [FOUND, NOT_FOUND])
})

for (const end of ['stop', 'kill'] as const) {
  test(`the messages move although a node's former process is still announced after a ${end}`, async () => {
    const world = await unmovedWorld()
    const { timeline } = world.cluster
    await timeline.wait(Promise.resolve(world.a[end]()))
    await timeline.wait(world.a.start())
    await timeline.pass(500)
    assert.equal(world.process(2).coordinator.peers.others.length, 3)
    const reply = await world.set({ partitions: 1 })
    assert.doesNotMatch(JSON.stringify(reply), /no messages were moved/)
    await world.stop(world.a)
    assert.deepEqual([await world.find(1), await world.find(9)], [FOUND, NOT_FOUND])
  })
}

test('a node that has only just stopped keeps the messages from moving', async () => {
  const world = await unmovedWorld()
  await world.cluster.timeline.wait(world.a.stop())
  assertPartitioned(await world.set({ partitions: 2 }), 2, /no messages were moved: 10\.0\.0\.1:2/)
  assert.equal(await world.find(1), CANNOT_TELL)
})

test('a stopped node does not affect a queue that it has never had', async () => {
  const world = await unmovedWorld()
  await world.stop(world.a)
  const declared = await world.must(
    world.b,
    'PUT /channel/declare?topic=new&channel=c&queue=true',
    {
      settings: { partitions: 1 },
    },
  )
  assertPartitioned(declared, 1, /^$/)
  assert.equal(await world.find(1, 'new'), NOT_FOUND)
})

test('a log that was left outside the partitions is known after a full restart, until it is empty', async () => {
  const world = await unmovedWorld({ dedupe_for: '1s' })
  const { a, b, c, cluster } = world
  await partitionWithoutMoving(cluster, 2, 'q')
  await cluster.timeline.pass(3_000)
  await cluster.timeline.wait(Promise.all([a.stop(), b.stop(), c.stop()]))
  await world.resume(b, c)
  await world.add(b, 3)
  assert.deepEqual([await world.find(1), await world.find(3)], [CANNOT_TELL, FOUND])
  await world.resume(a)
  await world.must(b, `POST /channel/empty?${QUEUE}`)
  await cluster.timeline.pass(10_000)
  await world.stop(a)
  assert.equal(await world.find(9), NOT_FOUND)
})

for (const logs of [1, 2]) {
  test(`an ordered backlog in ${logs} logs gets the count, and keeps its ids`, async () => {
    const world = await unmovedWorld({ order_by: 'key' })
    await world.add(logs === 1 ? world.a : world.b, 3)
    assertPartitioned(await world.set({ partitions: 3 }), 3, /not in order with new ones/)
    assertPartitioned(await world.set({ partitions: 3 }), 3, /^$/)
    await world.add(world.c, 1, 2, 3)
    assert.equal((await world.counts()).waiting, 3)
  })
}

test('a pause on one node holds for all partitions', async () => {
  const world = await unmovedWorld()
  await world.add(world.b, 3)
  await world.must(world.a, `POST /channel/pause?${QUEUE}`)
  assertPartitioned(await world.set({ partitions: 2 }), 2, /the nodes disagree: channel c/)
  assert.equal((await world.counts()).paused, true)
})

test('without room for a copy, the messages stay and are delivered', async () => {
  const world = await unmovedWorld()
  world.cluster.nats.space = { freeBytes: 10, isLow: false }
  assertPartitioned(
    await world.set({ partitions: 2 }),
    2,
    /no messages were moved.*NATS has 0 MiB free/,
  )
  assert.notEqual((await world.receive(world.b)).length, 0)
})

test('a large log without an order or ids does not delay the request', async (t) => {
  const world = await unmovedWorld()
  await world.must(world.a, 'POST /pub?topic=plain')
  t.mock.getter(world.first.broker.find('plain')!.log, 'diskBytes', () => 2 ** 30)
  assertPartitioned(
    await world.set({ partitions: 2 }, 'plain'),
    2,
    /no messages were moved.*too long/,
  )
})

test('a topic that becomes a queue gets its default count although the copy fails', async (t) => {
  const world = await unmovedWorld()
  await world.must(world.a, 'POST /pub?topic=plain')
  t.mock.method(world.first.broker.find('plain')!.log, 'scanFrom', () => {
    throw Object.assign(new Error('EIO'), { code: 'EIO', errno: -5, syscall: 'read' })
  })
  const declared = await world.must(
    world.b,
    'PUT /channel/declare?topic=plain&channel=c&queue=true',
    {
      defaults: { partitions: 2 },
    },
  )
  assertPartitioned(declared, 2, /no messages were moved.*could not be read/)
})
