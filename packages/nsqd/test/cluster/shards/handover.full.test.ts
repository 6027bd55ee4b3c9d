// Without a successor, a node gives up a shard only at a shutdown, once its handlers have finished.
// `../leases/` has the other handovers.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { silentLogger } from '@tsq/daemon'

import { Drain } from '../../../src/drain.ts'
import { clusterWith, idsOf, justUpgradedWith, leaderOf, publishTo, subscribe } from '../support.ts'

const FLAGS = { msgTimeoutMs: 60_000 }

/** Message 1 is in flight from the leader, and message 2 of its key waits. */
async function withRunningHandler() {
  const cluster = await clusterWith({ partitions: 1 }, FLAGS)
  const leader = leaderOf(cluster)!
  const others = cluster.listening.filter((node) => node !== leader)
  const standDown = (value: boolean): void => {
    for (const { coordinator } of others) coordinator.shards.standsDown = () => value
  }
  standDown(true)
  await cluster.timeline.pass(1_100)
  for (const id of [1, 2]) assert.ok(await publishTo(cluster, leader, { id, key: 0 }))
  const deliveries = subscribe(cluster)
  await cluster.timeline.pass(100)
  assert.deepEqual(idsOf(deliveries), [1])
  return { cluster, timeline: cluster.timeline, leader, others, deliveries, standDown }
}

test('a drain keeps delivering until it has a successor', async () => {
  const { cluster, timeline, leader, others, deliveries, standDown } = await withRunningHandler()
  leader.broker.isDraining = true
  await timeline.pass(5_000)
  assert.ok(await publishTo(cluster, others[0]!, { id: 3, key: 3 }))
  await timeline.pass(500)
  assert.deepEqual([idsOf(deliveries), leaderOf(cluster)], [[1, 3], leader])
  standDown(false)
  assert.ok(await timeline.until(() => others.includes(leaderOf(cluster)!), 10_000))
  deliveries[0]!.respond('FIN')
  await timeline.pass(1_000)
  assert.deepEqual(idsOf(deliveries), [1, 3, 2])
})

test('the last node to drain takes over a shard without a leader, and delivers its backlog', async () => {
  const cluster = await clusterWith({ partitions: 1 }, FLAGS)
  const { timeline } = cluster
  const leader = leaderOf(cluster)!
  assert.ok(await publishTo(cluster, leader, { id: 1, key: 0 }))
  const [last, ...others] = cluster.listening.filter((node) => node !== leader)
  // Like a node that has just started, it has not claimed the shard yet.
  last!.coordinator.shards.standsDown = () => true
  for (const node of [...others, leader]) node.kill()
  await timeline.pass(10_000)
  const { broker, replication } = last!
  const drain = new Drain({
    broker,
    logger: silentLogger(),
    replication,
    schedules: { localNames: [] },
  })
  let isDrained = false
  void drain.drained.then(() => (isDrained = true))
  drain.begin()
  last!.coordinator.shards.standsDown = () => false
  await timeline.pass(60_000)
  assert.deepEqual([isDrained, drain.left], [false, 1])
  const deliveries = subscribe(cluster)
  assert.ok(await timeline.until(() => deliveries.length === 1, 10_000))
  deliveries[0]!.respond('FIN')
  assert.ok(await timeline.until(() => isDrained, 10_000))
})

test('a shutdown waits for a handler within the grace period, and delivers no more', async () => {
  const { cluster, timeline, leader, others, deliveries, standDown } = await withRunningHandler()
  void leader.stop()
  await timeline.pass(100)
  assert.ok(await publishTo(cluster, others[0]!, { id: 3, key: 3 }))
  standDown(false)
  await timeline.pass(18_000)
  assert.deepEqual(idsOf(deliveries), [1])
  deliveries[0]!.respond('FIN')
  await timeline.pass(900)
  assert.ok(leader.clock.isDead)
  await timeline.until(() => deliveries.length >= 3, 10_000)
  assert.deepEqual(
    idsOf(deliveries).toSorted((a, b) => a - b),
    [1, 2, 3],
  )
})

test('a shutdown redelivers after the grace period, also during a drain, and logs it', async () => {
  const { timeline, leader, deliveries, standDown } = await withRunningHandler()
  leader.broker.isDraining = true
  await timeline.pass(5_000)
  void leader.stop()
  await timeline.pass(100)
  standDown(false)
  await timeline.pass(21_000)
  assert.ok(leader.clock.isDead)
  await timeline.until(() => deliveries.length >= 2, 10_000)
  assert.deepEqual(idsOf(deliveries), [1, 1])
  assert.match(leader.notes.join('\n'), /--shutdown-grace has passed/)
})

test('a shutdown waits for the handlers of a log that has not moved yet', async () => {
  const cluster = await justUpgradedWith({ order_by: 'off' }, FLAGS)
  const { timeline } = cluster
  assert.ok(await publishTo(cluster, cluster.listening[0]!, { id: 1, key: 0 }))
  const deliveries = subscribe(cluster)
  await timeline.until(() => deliveries.length > 0, 30_000)
  const { node, respond } = deliveries[0]!
  void node.stop()
  await timeline.pass(15_000)
  respond('FIN')
  await timeline.pass(10_000)
  assert.ok(node.clock.isDead)
  cluster.holdsMoves = false
  subscribe({ listening: [cluster.restart(node)] }, (one) => deliveries.push(one))
  await timeline.pass(20_000)
  assert.deepEqual(idsOf(deliveries), [1])
})
