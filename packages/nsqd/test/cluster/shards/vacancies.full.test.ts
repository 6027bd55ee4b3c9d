// When a shard is claimed, and what its new leader may do while the lease of the old one lasts.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import {
  assertWithin,
  DELIVERY_AFTER_KILL,
  ELECTION_MS,
  FAILOVER,
  FAILOVER_AFTER_OUTAGE,
  FAILOVER_OF_KILLED,
  MANDATE_MS,
} from '../faults/documented.ts'
import type { SimulatedCluster } from '../simulation/cluster.ts'
import { clusterWith, idsOf, leaderOf, publishTo, subscribe } from '../support.ts'

async function onePartition() {
  const cluster = await clusterWith({ partitions: 1 })
  await cluster.timeline.pass(3_000)
  return { cluster, timeline: cluster.timeline, nats: cluster.nats, leader: leaderOf(cluster)! }
}

const termsOf = ({ listening }: SimulatedCluster) =>
  listening.flatMap(({ coordinator }) =>
    [...coordinator.shards.led.values()].map(({ term }) => term),
  )

/** The leader's last record becomes visible only after an election. Returns at the earliest time at which that can be. */
async function afterLostMachine() {
  const { cluster, timeline, nats, leader } = await onePartition()
  for (const { link } of cluster.listening)
    if (link !== leader.link) link.cutUntilMs = timeline.now + 200
  assert.ok(await publishTo(cluster, leader, { id: 1, key: 0 }))
  leader.kill()
  nats.elect(['0'], ELECTION_MS)
  const deliveries = subscribe(cluster)
  await timeline.pass(ELECTION_MS)
  return { cluster, timeline, deliveries, seenMs: timeline.now }
}

test('a new leader takes publishes at once, and delivers when the former lease has provably ended', async () => {
  const { cluster, timeline, deliveries, seenMs } = await afterLostMachine()
  assert.ok(await publishTo(cluster, cluster.listening[0]!, { id: 2, key: 0 }))
  assertWithin('publishing', timeline.now - seenMs, [0, 2_000])
  await timeline.until(() => deliveries.length > 0, 10_000, 10)
  assertWithin('delivering', timeline.now - seenMs, [MANDATE_MS, MANDATE_MS + 400])
})

test('it does not pass the shard on before that', async () => {
  const { cluster, timeline, deliveries, seenMs } = await afterLostMachine()
  await timeline.until(() => leaderOf(cluster) !== undefined, 2_000, 10)
  void leaderOf(cluster)!.stop()
  await timeline.until(() => deliveries.length > 0, 10_000, 10)
  assertWithin('delivering', timeline.now - seenMs, [MANDATE_MS, MANDATE_MS + 1_000])
})

test('it confirms no change before that, so a former leader with a lease sees none', async () => {
  const { cluster, timeline, seenMs } = await afterLostMachine()
  await timeline.until(() => leaderOf(cluster) !== undefined, 2_000, 10)
  await cluster.change({ kind: 'create', channel: 'other' as ChannelName })
  assertWithin('confirming', timeline.now - seenMs, [MANDATE_MS, MANDATE_MS + 1_000])
})

test('the election of another stream delays no failover', async () => {
  const { cluster, timeline, nats, leader } = await onePartition()
  assert.ok(await publishTo(cluster, leader, { id: 1, key: 0 }))
  await nats.shards.create('7', 0, 'other')
  nats.elect(['7'], 60_000)
  await timeline.pass(10_000)
  const startMs = timeline.now
  leader.kill()
  const deliveries = subscribe(cluster)
  await timeline.until(() => leaderOf(cluster) !== undefined, 30_000, 10)
  assert.ok(timeline.now - startMs <= FAILOVER_OF_KILLED[1])
  await timeline.until(() => deliveries.length > 0, 10_000, 10)
  assert.ok(timeline.now - startMs <= DELIVERY_AFTER_KILL[1] + 1_000)
})

test('a leader keeps its shard through pauses of four seconds', async () => {
  const { cluster, timeline, leader } = await onePartition()
  for (let i = 0; i < 5; i++) {
    leader.clock.pauseFor(4_000)
    await timeline.pass(6_230)
  }
  assert.deepEqual(termsOf(cluster), [1])
})

test('a leader keeps its shard through elections, also when its own NATS server has frozen', async () => {
  const { cluster, timeline, nats, leader } = await onePartition()
  for (const electionMs of [0, 4_000, 9_000, 30_000]) {
    for (const awayMs of [0, 3_500]) {
      nats.elect(['0'], electionMs)
      leader.link.cutUntilMs = timeline.now + awayMs
      await timeline.pass(electionMs + 6_230)
      assert.deepEqual(termsOf(cluster), [1], `${electionMs} ms, away for ${awayMs} ms`)
    }
  }
})

test('a node that was paused or cut off itself does not depose a leader that waits for NATS', async () => {
  const { cluster, timeline, nats, leader } = await onePartition()
  const [paused, cut] = cluster.listening.filter((node) => node !== leader)
  paused!.clock.pauseFor(12_000)
  cut!.link.cutUntilMs = nats.noQuorumUntilMs = timeline.now + 12_000
  await timeline.pass(25_000)
  assert.deepEqual(termsOf(cluster), [1])
})

test('a leader keeps its shard if it is the last to come back from an outage', async () => {
  const { cluster, timeline, nats, leader } = await onePartition()
  for (const outageMs of [6_000, 15_000]) {
    for (const lateMs of [1_500, 4_500]) {
      for (const { link } of cluster.listening) link.cutUntilMs = timeline.now + outageMs
      leader.link.cutUntilMs += lateMs
      // NATS knows meanwhile that it has no connection.
      leader.link.close()
      await timeline.pass(outageMs + lateMs)
      nats.links.add(leader.link)
      await timeline.pass(12_230)
      assert.deepEqual(termsOf(cluster), [1], `${lateMs} ms late after ${outageMs} ms`)
    }
  }
})

test('a leader that has died in an outage is replaced six seconds after it', async () => {
  const { cluster, timeline, leader } = await onePartition()
  const endMs = timeline.now + 15_000
  for (const { link } of cluster.listening) link.cutUntilMs = endMs
  leader.kill()
  await timeline.until(() => leaderOf(cluster) !== undefined, 60_000, 10)
  assertWithin('the failover', timeline.now - endMs, FAILOVER_AFTER_OUTAGE)
})

test('a move to another NATS server is no outage, and delays no failover', async () => {
  const { cluster, timeline, leader } = await onePartition()
  const startMs = timeline.now
  for (const { link } of cluster.listening) link.cutUntilMs = startMs + 3_500
  leader.link.cutUntilMs = Infinity
  leader.clock.pauseFor(Infinity)
  const others = cluster.listening.filter((node) => node !== leader)
  await timeline.until(() => others.some(({ coordinator }) => coordinator.leads(0)), 60_000, 10)
  assertWithin('the failover', timeline.now - startMs, FAILOVER)
})

/** Kills the leader, and returns the node that claims its shard, whose reads fail. */
async function withUnreadableRestore() {
  const { cluster, timeline, nats, leader } = await onePartition()
  assert.ok(await publishTo(cluster, leader, { id: 1, key: 0 }))
  leader.kill()
  for (const { link } of cluster.listening) link.readDelayMs = Infinity
  const claimant = () => cluster.listening.find(({ coordinator }) => coordinator.shards.led.has(0))
  assert.ok(await timeline.until(() => claimant() !== undefined, 10_000, 10))
  const stuck = claimant()!
  const other = cluster.listening.find((node) => node !== stuck)!
  other.link.readDelayMs = 0
  return { cluster, timeline, nats, stuck, other }
}

test('a node that can write to NATS but not read gives the shard up', async () => {
  const { cluster, timeline, stuck, other } = await withUnreadableRestore()
  const deliveries = subscribe({ listening: [other] })
  await timeline.pass(72_000)
  assert.deepEqual(idsOf(deliveries), [1])
  assert.match(stuck.notes.join('\n'), /cannot restore shard 0 - this node cannot read from NATS/)
  assert.deepEqual(termsOf(cluster), [3])
})

test('a restore is not given up for an outage of NATS', async () => {
  const { cluster, timeline, nats, stuck } = await withUnreadableRestore()
  nats.noQuorumUntilMs = timeline.now + 80_000
  await timeline.pass(80_000)
  stuck.link.readDelayMs = 0
  await timeline.pass(10_000)
  assert.deepEqual([leaderOf(cluster) === stuck, termsOf(cluster)], [true, [2]])
})
