// Nodes whose wall clocks are an hour apart decide as if they agreed, even without the cluster's time.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MemoryBroker } from '@tsq/broker/testing'
import { SEED } from '@tsq/testing'

import { send } from './operator.ts'
import { TOPIC } from './simulation/clients.ts'
import { SimulatedCluster } from './simulation/cluster.ts'
import { CHANNEL, clusterWith, idsOf, leaderOf, publishTo, subscribe } from './support.ts'

const HOUR_MS = 3_600_000
const OWN_TIME = { usesSystemClock: true }

/** The second node has a message from before the topic's deletion in its own log. @param aheadMs of its clock. */
async function deletedWhileAway(aheadMs: number, leave: 'stop' | 'kill') {
  const cluster = new SimulatedCluster(SEED)
  cluster.holdsMoves = true
  cluster.add()
  const away = cluster.add(undefined, undefined, OWN_TIME)
  await cluster.timeline.until(() => cluster.listening.length === 2, 10_000)
  away.clock.shiftWall(aheadMs)
  await cluster.change({ kind: 'create', channel: CHANNEL })
  await cluster.timeline.pass(1_000)
  assert.ok(await publishTo(cluster, away, { id: 1, key: 1 }))
  await cluster.timeline.wait(Promise.resolve(away[leave]()))
  await cluster.change({ kind: 'delete' })
  cluster.holdsMoves = false
  return { cluster, away }
}

async function delivered(cluster: SimulatedCluster, afterMs: number) {
  await cluster.timeline.pass(afterMs)
  const deliveries = subscribe(cluster, ({ respond }) => respond('FIN'))
  await cluster.timeline.pass(1_000)
  return idsOf(deliveries)
}

test('a deletion spares what a node with a slow clock took afterwards without replication', async () => {
  const { cluster, away } = await deletedWhileAway(-HOUR_MS, 'stop')
  const alone = new MemoryBroker({ nodeId: away.nodeId }, away.files.afterKill())
  alone.clock.setWall(away.clock.wallMs() + 1_000)
  alone.publish(TOPIC, '{"id":2}')
  await alone.close()
  cluster.add(away.nodeId, alone.files.afterKill())
  assert.deepEqual(await delivered(cluster, 10_000), [1, 2])
})

for (const leave of ['stop', 'kill'] as const) {
  test(`a deletion reaches a node with a fast clock that returns after a ${leave}`, async () => {
    const { cluster, away } = await deletedWhileAway(HOUR_MS, leave)
    cluster.restart(away)
    assert.deepEqual(await delivered(cluster, 2_000), [])
  })
}

test('a deletion reaches the stream of a node with a fast clock that is gone', async () => {
  const { cluster } = await deletedWhileAway(HOUR_MS, 'kill')
  assert.deepEqual(await delivered(cluster, 60_000), [])
  assert.equal(cluster.nats.nodes.byName.size, 0)
})

for (const aheadMs of [HOUR_MS, -HOUR_MS]) {
  test(`a pause lasts for its limit if the clock of its node is off by ${aheadMs} ms`, async () => {
    const cluster = await clusterWith({ partitions: 1 }, OWN_TIME)
    const leader = leaderOf(cluster)!
    const node = cluster.listening.find((one) => one !== leader)!
    assert.ok(await publishTo(cluster, node, { id: 0, key: 0 }))
    node.clock.shiftWall(aheadMs)
    void send(node, '/topic/settings?max_pause=10s', { settings: { partitions: 2 } })
    await cluster.timeline.pass(8_000)
    node.kill()
    assert.equal(await publishTo(cluster, leader, { id: 1, key: 0 }), false)
    await cluster.timeline.pass(7_000)
    assert.ok(await publishTo(cluster, leader, { id: 1, key: 0 }))
  })
}

test('a node with a fast clock looks for duplicates in former partitions, until the window has passed', async () => {
  const cluster = await clusterWith({ partitions: 2, dedupe_for: '10s' }, OWN_TIME)
  const node = cluster.listening.find(({ coordinator }) => coordinator.shards.led.size === 0)!
  const deliveries = subscribe(cluster, ({ respond }) => respond('FIN'))
  const ids = [0, 1, 2, 3]
  for (const id of ids) assert.ok(await publishTo(cluster, node, { id, key: id }))
  await cluster.change({ kind: 'set', values: { partitions: 1 } }, TOPIC, leaderOf(cluster))
  node.clock.shiftWall(HOUR_MS)
  await cluster.timeline.pass(2_000)
  for (const id of ids) assert.ok(await publishTo(cluster, node, { id, key: id }))
  await cluster.timeline.pass(70_000)
  assert.deepEqual(idsOf(deliveries), ids)
  assert.deepEqual(node.coordinator.catalog.get(TOPIC)!.layout!.formerCounts ?? {}, {})
})

test('a clock that differs is logged once by each side, and a late announcement is not', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  const [wrong, late] = cluster.listening
  const warnings = () =>
    cluster.listening.map(({ notes }) => notes.filter((text) => text.includes('the clock of')))
  late!.link.deafUntilMs = cluster.timeline.now + 10_000
  await cluster.timeline.pass(35_000)
  assert.deepEqual(warnings().flat(), [])
  wrong!.clock.shiftWall(HOUR_MS)
  await cluster.timeline.pass(50_000)
  assert.deepEqual(
    warnings().map(({ length }) => length),
    [2, 1, 1],
  )
  assert.ok(warnings()[1]![0]!.includes(`${wrong!.name} is 1h ahead of this node's`))
})

test('a deletion spares what a node took while it was cut off, after its clock was set back', async () => {
  const cluster = new SimulatedCluster(SEED)
  const { timeline } = cluster
  cluster.add(undefined, undefined, { replicatedTopics: 'other' })
  const away = cluster.add(undefined, undefined, { ...OWN_TIME, replicatedTopics: 'other' })
  await timeline.until(() => cluster.listening.length === 2, 10_000)
  await cluster.change({ kind: 'create', channel: CHANNEL }, TOPIC, cluster.nodes[0])
  await timeline.pass(4_000)
  away.link.cutUntilMs = timeline.now + 12_000
  await cluster.change({ kind: 'delete' }, TOPIC, cluster.nodes[0])
  await timeline.pass(7_000)
  away.clock.shiftWall(-HOUR_MS)
  assert.ok(await publishTo(cluster, away, { id: 1, key: 1 }))
  assert.deepEqual(await delivered(cluster, 12_000), [1])
})
