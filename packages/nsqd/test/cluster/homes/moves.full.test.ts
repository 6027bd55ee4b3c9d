// Logs that are outside the shards move without a command. `../simulation/upgrade/` adds load and faults.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName, TopicName } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { QUEUE, unmovedWorld, World } from '../growing/world.ts'
import { TOPIC } from '../simulation/clients.ts'
import { SimulatedCluster } from '../simulation/cluster.ts'
import { idsOf, justUpgradedWith, publishTo, subscribe } from '../support.ts'
import { partitionWithoutMoving } from '../simulation/earlier/without-moving.ts'

test('a single node that joins brings its jobs, ids, lease and pause along', async () => {
  const world = await World.start({ order_by: 'key' })
  const { a, b, c } = world
  await world.add(a, 1, 2, 3)
  const [job] = await world.receive(a)
  await world.must(a, `POST /channel/pause?${QUEUE}`)
  await world.join()
  await world.destroyFirst()
  await world.add(c, 1, 2, 3)
  const { paused, waiting, in_flight: running } = await world.counts()
  assert.deepEqual([paused, waiting, running], [true, 2, 1])
  await world.must(b, `POST /finish?token=${job!.token}`)
  await world.must(b, `POST /channel/unpause?${QUEUE}`)
  assert.equal((await world.receive(c))[0]!.headers['##id'], '2')
})

test('a move waits while the nodes disagree, says why, and loses no publish meanwhile', async () => {
  const world = await unmovedWorld()
  const { b, cluster } = world
  await world.add(b, 3)
  await world.must(b, `PUT /topic/settings?${QUEUE}`, { ttl: '1h' })
  cluster.holdsMoves = false
  await cluster.timeline.pass(70_000)
  assert.match(world.first.coordinator.homes.unmoved[0]!.reason, /ttl of channel c/)
  assert.match(world.first.notes.join('\n'), /topic q cannot move to its leader yet - .*ttl/)
  await world.add(b, 4)
  await world.must(b, `PUT /topic/settings?${QUEUE}&cluster=true`, { ttl: '1h' })
  await cluster.timeline.pass(60_000)
  assert.deepEqual([(await world.counts()).waiting, cluster.nats.nodes.byName.size], [4, 0])
})

test('a stopped node keeps its stream for five minutes, and then the others move it', async () => {
  const cluster = await justUpgradedWith({})
  const { timeline, nats } = cluster
  const node = cluster.listening[2]!
  assert.ok(await publishTo(cluster, node, { id: 1, key: 0 }))
  await timeline.wait(node.stop())
  cluster.holdsMoves = false
  const deliveries = subscribe(cluster, ({ respond }) => respond('FIN'))
  await timeline.pass(290_000)
  assert.deepEqual(deliveries, [])
  await timeline.pass(90_000)
  assert.deepEqual([idsOf(deliveries), nats.nodes.byName.size], [[1], 0])
})

test('a channel of one node is named while a node of 0.9.0 still runs, and before it changes', async () => {
  const cluster = await new SimulatedCluster(SEED).withNodes(2, { isReleased: true })
  const [first, second] = cluster.listening
  first!.broker.topic(TOPIC as TopicName).channel('host1' as ChannelName)
  for (const node of [first!, second!]) assert.ok(await publishTo(cluster, node, { id: 1, key: 0 }))
  await cluster.timeline.wait(first!.stop())
  const upgraded = cluster.restart(first!)
  await cluster.timeline.pass(15_000)
  assert.match(upgraded.notes.join('\n'), /host1/)
  assert.equal(upgraded.coordinator.catalog.get(TOPIC)?.layout, undefined)
})

test('the stream of a node that is gone waits for a free shard, and names the way out', async () => {
  const cluster = await justUpgradedWith({ order_by: 'off', dedupe_by: 'off' })
  const { timeline } = cluster
  const node = cluster.listening[2]!
  assert.ok(await publishTo(cluster, node, { id: 1, key: 0 }))
  await partitionWithoutMoving(cluster, 12)
  node.kill()
  cluster.holdsMoves = false
  await timeline.pass(30_000)
  const reasons = cluster.listening.flatMap(({ coordinator }) => coordinator.homes.unmoved)
  assert.match(reasons[0]!.reason, /need a shard each.*give the topic fewer partitions/)
  await cluster.change({ kind: 'set', values: { partitions: 6 } })
  const deliveries = subscribe(cluster, ({ respond }) => respond('FIN'))
  assert.ok(await timeline.until(() => deliveries.length > 0, 180_000))
})

test('a queue gets no empty home while the node that has joined with it opens its backlog', async (t) => {
  const world = await World.start()
  const { a, b, c, cluster } = world
  await world.add(a, 1, 2)
  await cluster.timeline.wait(a.stop())
  await world.resume(b, c)
  a.joinCluster(11)
  const starting = a.start()
  await cluster.timeline.pass(1)
  const { broker, clock } = cluster.nodes.at(-1)!
  const open = broker.replicated.open.bind(broker.replicated)
  t.mock.method(broker.replicated, 'open', (renews: boolean) => {
    open(renews)
    clock.pauseFor(10_000)
  })
  await cluster.timeline.pass(9_000)
  const entry = () => world.process(2).coordinator.catalog.get('q')!
  assert.equal(entry().layout, undefined)
  await cluster.timeline.wait(starting)
  await cluster.timeline.pass(10_000)
  await world.add(b, 1, 2)
  assert.equal((await world.counts()).waiting, 2)
  assert.deepEqual([entry().layout!.partitions.length, entry().outside], [1, undefined])
})
