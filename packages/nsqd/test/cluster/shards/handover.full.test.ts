// A successor that knows no leases gets a shard only once its handlers have finished.
// `../leases/` has the other handovers.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { poseAsOld } from '../leases/support.ts'
import type { SimulatedCluster } from '../simulation/cluster.ts'
import { clusterWith, idsOf, leaderOf, publishTo, subscribe } from '../support.ts'

const FLAGS = { msgTimeoutMs: 60_000 }

/** Message 1 is in flight from the leader, and message 2 of its key waits. */
async function withRunningHandler() {
  const cluster = await clusterWith({ partitions: 1 }, FLAGS)
  const leader = leaderOf(cluster)!
  const others = cluster.listening.filter((node) => node !== leader)
  await poseAsOld(cluster, ...others)
  for (const id of [1, 2]) assert.ok(await publishTo(cluster, leader, { id, key: 0 }))
  const deliveries = subscribe(cluster)
  await cluster.timeline.pass(100)
  assert.deepEqual(idsOf(deliveries), [1])
  return { cluster, timeline: cluster.timeline, leader, others, deliveries }
}

const loads = ({ listening }: SimulatedCluster) =>
  listening.map(({ coordinator }) => coordinator.shards.led.size)

test('a drain waits for a handler that extends its timeout, and publishes continue', async () => {
  const { cluster, timeline, leader, others, deliveries } = await withRunningHandler()
  const tail = subscribe(cluster, ({ respond }) => respond('FIN'), 'tail#ephemeral')
  leader.broker.isDraining = true
  for (const id of [3, 4, 5]) {
    await timeline.pass(40_000)
    deliveries[0]!.respond('TOUCH')
    const startMs = timeline.now
    assert.ok(await publishTo(cluster, others[0]!, { id, key: id }))
    assert.ok(timeline.now - startMs < 500)
  }
  assert.deepEqual(idsOf(deliveries), [1])
  assert.deepEqual(idsOf(tail), [3, 4, 5])
  deliveries[0]!.respond('FIN')
  await timeline.pass(1_000)
  assert.deepEqual(
    idsOf(deliveries).toSorted((a, b) => a - b),
    [1, 2, 3, 4, 5],
  )
  assert.ok(deliveries.slice(1).every(({ node }) => node !== leader))
})

test('a drain waits no longer than the message timeout', async () => {
  const { timeline, leader, deliveries } = await withRunningHandler()
  leader.broker.isDraining = true
  await timeline.pass(59_000)
  assert.deepEqual(idsOf(deliveries), [1])
  await timeline.pass(2_000)
  assert.deepEqual(idsOf(deliveries), [1, 1])
  assert.notEqual(deliveries[1]!.node, leader)
})

test('deliveries resume when the successor dies during the wait', async () => {
  const { cluster, timeline, leader, others, deliveries } = await withRunningHandler()
  leader.broker.isDraining = true
  await timeline.pass(3_000)
  assert.ok(await publishTo(cluster, others[0]!, { id: 3, key: 3 }))
  for (const node of others) node.kill()
  await timeline.pass(5_000)
  assert.deepEqual(idsOf(deliveries), [1, 3])
  assert.match(leader.notes.join('\n'), /keeping shard 0 for now: its successor is not ready/)
})

test('a shutdown waits for a handler within the grace period', async () => {
  const { timeline, leader, deliveries } = await withRunningHandler()
  void leader.stop()
  await timeline.pass(19_000)
  deliveries[0]!.respond('FIN')
  await timeline.pass(900)
  assert.deepEqual(idsOf(deliveries), [1, 2])
  assert.ok(leader.clock.isDead)
})

test('a shutdown redelivers after the grace period, also during a drain, and logs it', async () => {
  const { timeline, leader, deliveries } = await withRunningHandler()
  leader.broker.isDraining = true
  await timeline.pass(5_000)
  void leader.stop()
  await timeline.pass(21_000)
  assert.deepEqual(idsOf(deliveries), [1, 1])
  assert.ok(leader.clock.isDead)
  assert.match(leader.notes.join('\n'), /--shutdown-grace has passed/)
})

test('a rebalance redelivers nothing, and is put off rather than stall deliveries', async () => {
  const cluster = await clusterWith({ partitions: 12 }, FLAGS)
  const { timeline } = cluster
  for (let id = 0; id < 80; id++) await publishTo(cluster, cluster.listening[0]!, { id, key: id })
  const added = cluster.add(undefined, undefined, FLAGS)
  await timeline.pass(1_000)
  await poseAsOld(cluster, added)
  const deliveries = subscribe(cluster)
  const all = () =>
    cluster.listening.flatMap(({ coordinator }) => [...coordinator.shards.led.values()])
  for (let i = 0; i < 9; i++) {
    await timeline.pass(30_000)
    for (const { respond } of deliveries) respond('TOUCH')
  }
  assert.deepEqual(loads(cluster), [4, 4, 4, 0])
  assert.ok(all().every(({ state }) => state === 'serving'))
  assert.match(cluster.listening.flatMap(({ notes }) => notes).join(), /still in flight/)
  for (const { respond } of deliveries) respond('FIN')
  assert.ok(await timeline.until(() => loads(cluster).every((count) => count === 3), 700_000))
  assert.equal(deliveries.length, 80)
})

for (const whose of ['its own', 'an adopted']) {
  test(`a shutdown waits for the handlers of ${whose} replica stream`, async () => {
    const cluster = await clusterWith({ order_by: 'off' }, { ...FLAGS, adoptStoppedAfterMs: 0 })
    const { timeline } = cluster
    const [first] = cluster.listening
    assert.ok(await publishTo(cluster, first!, { id: 1, key: 0 }))
    if (whose === 'an adopted') first!.kill()
    const deliveries = subscribe(cluster)
    await timeline.until(() => deliveries.length > 0, 30_000)
    const { node, respond } = deliveries[0]!
    void node.stop()
    await timeline.pass(15_000)
    respond('FIN')
    await timeline.pass(60_000)
    assert.ok(node.clock.isDead)
    assert.deepEqual(idsOf(deliveries), [1])
  })
}
