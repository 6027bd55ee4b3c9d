// Where an order is kept, on a channel or on its topic, as declarations and the partition count change.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { backUp, restore } from '../../cluster-backup/support.ts'
import { joinedWorld, type Reply, type World } from '../growing/world.ts'

const OTHERS = ['plain', 'chosen', 'later']

const declare = (world: World, channel: string, settings: object): Promise<Reply> =>
  world.must(world.b, `PUT /channel/declare?topic=e&channel=${channel}`, { settings })

const turnOff = (world: World, channel: string): Promise<Reply> =>
  world.must(world.b, `PUT /topic/settings?topic=e&channel=${channel}`, { order_by: 'off' })

async function ordersIn(world: World, channels = OTHERS, topic = 'e'): Promise<unknown[]> {
  const orders: unknown[] = []
  for (const channel of channels) {
    const line = `GET /topic/settings?topic=${topic}&channel=${channel}`
    orders.push((await world.must(world.b, line)).settings['order_by'])
  }
  return orders
}

async function withPartitions(partitions: number): Promise<World> {
  const world = await joinedWorld()
  await world.set({ partitions }, 'e')
  return world
}

test('a grown queue keeps its order to itself, and can declare another', async () => {
  const world = await joinedWorld({ order_by: 'key' })
  await world.grow()
  await world.must(world.b, 'POST /channel/create?topic=q&channel=audit')
  assert.deepEqual(
    (await world.declare(world.b, { order_by: 'json:/a' })).settings['order_by'],
    'json:/a',
  )
  assert.deepEqual(await ordersIn(world, ['c', 'audit'], 'q'), ['json:/a', 'off'])
})

test('with one partition, declarations give each channel its order, and correct the ids', async () => {
  const world = await withPartitions(1)
  await declare(world, 'a', { order_by: 'key', dedupe_by: 'json:/di' })
  const { settings } = await declare(world, 'b', { order_by: 'json:/b', dedupe_by: 'json:/id' })
  assert.equal(settings['dedupe_by'], 'json:/id')
  assert.deepEqual(await ordersIn(world, ['a', 'b']), ['key', 'json:/b'])
})

test('a declaration raises the count once, and its order can change after an operator has gone back', async () => {
  const world = await withPartitions(1)
  const first = await declare(world, 'a', { partitions: 3, order_by: 'json:/a' })
  assert.deepEqual([first.settings['partitions'], first.warnings], [3, []])
  await assert.rejects(declare(world, 'a', { order_by: 'json:/b' }), /set partitions=1 first/)
  await world.set({ partitions: 1 }, 'e')
  const { settings, warnings } = await declare(world, 'a', { partitions: 3, order_by: 'json:/b' })
  assert.deepEqual([settings['partitions'], settings['order_by']], [1, 'json:/b'])
  assert.doesNotMatch(warnings.join(), /order_by=.* is not applied/)
  assert.equal((await declare(world, 'a', { order_by: null })).settings['order_by'], 'off')
})

/** Several partitions that follow the order of one channel. An operator has turned the order off for two others. */
async function spreadWithChannels(): Promise<World> {
  const world = await withPartitions(1)
  await declare(world, 'ordered', { order_by: 'key' })
  for (const channel of OTHERS)
    await world.must(world.b, `POST /channel/create?topic=e&channel=${channel}`)
  await turnOff(world, 'chosen')
  await world.set({ partitions: 2 }, 'e')
  await turnOff(world, 'later')
  return world
}

test("setting the topic's order reaches the channels for which no operator has turned it off", async () => {
  const world = await spreadWithChannels()
  await declare(world, 'ordered', { order_by: 'key' })
  await world.set({ retain_for: '1h' }, 'e')
  assert.deepEqual(await ordersIn(world, ['ordered', ...OTHERS]), ['key', 'off', 'off', 'off'])
  await world.set({ order_by: 'key' }, 'e')
  assert.deepEqual(await ordersIn(world), ['key', 'off', 'off'])
})

test('a declared order reaches the same channels', async () => {
  const world = await spreadWithChannels()
  for (const channel of OTHERS) await declare(world, channel, { order_by: 'key' })
  assert.deepEqual(await ordersIn(world), ['key', 'off', 'off'])
})

test("setting the topic's order reaches the same channels after a restore", async () => {
  const world = await spreadWithChannels()
  await world.must(world.b, 'POST /topic/delete?topic=q&cluster=true')
  const { file } = await backUp(world.cluster)
  await world.must(world.b, 'POST /topic/delete?topic=e&cluster=true')
  assert.deepEqual((await restore(world.cluster, file, { topics: ['e'] })).problems, [])
  await world.cluster.timeline.pass(10_000)
  assert.deepEqual(await ordersIn(world), ['off', 'off', 'off'])
  await world.set({ order_by: 'key' }, 'e')
  assert.deepEqual(await ordersIn(world), ['key', 'off', 'off'])
})
