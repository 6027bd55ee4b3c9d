// What a shard's leader may do, and what its successor finds, when a fault strikes at the worst moment.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { TOPIC } from '../simulation/clients.ts'
import {
  beginPublish,
  CHANNEL,
  clusterWith,
  type Delivery,
  idsOf,
  leaderOf,
  publishTo,
  subscribe,
  untilStored,
} from '../support.ts'

const FAILOVER_MS = 12_000
const finish = ({ respond }: Delivery) => respond('FIN')

async function onePartition(values = {}, flags = {}) {
  const cluster = await clusterWith({ partitions: 1, ...values }, flags)
  const leader = leaderOf(cluster)!
  const others = cluster.listening.filter((node) => node !== leader)
  return { cluster, timeline: cluster.timeline, leader, others }
}

test('a successor whose catalog lags does not take a deleted partition for lost', async (t) => {
  const cluster = await clusterWith({ partitions: 1 })
  const leader = leaderOf(cluster)!
  for (const { coordinator } of cluster.nodes.filter((node) => node !== leader))
    t.mock.method(coordinator.catalog, 'refresh', () => Promise.reject(new Error('no response')))
  await cluster.change({ kind: 'delete' }, undefined, leader)
  await cluster.timeline.wait(leader.stop())
  await cluster.timeline.pass(2_000)
  assert.deepEqual(
    leaderOf(cluster)!
      .coordinator.shards.led.get(0)!
      .servedParts.map(({ name }) => name),
    [],
  )
  assert.deepEqual(cluster.history.violations, [])
})

test('a publish waits while a successor finds out whether its partition is lost', async (t) => {
  const { cluster, timeline, leader, others } = await onePartition()
  await timeline.pass(2_000)
  for (const { coordinator } of others)
    t.mock.method(coordinator.catalog, 'refresh', () => Promise.reject(new Error('no response')))
  leader.kill()
  cluster.nats.shards.byName.clear()
  assert.ok(await timeline.until(() => leaderOf(cluster) !== undefined, 30_000))
  timeline.after(3_000, () => t.mock.restoreAll())
  assert.ok(await publishTo(cluster, others[0]!, { id: 1, key: 1 }))
})

test('a message is delivered only once NATS has it', async () => {
  const { cluster, timeline, leader } = await onePartition()
  const deliveries = subscribe(cluster, finish)
  await timeline.pass(500)
  cluster.nats.noQuorumUntilMs = timeline.now + 1_500
  beginPublish(leader, 1)
  await timeline.pass(1_500)
  assert.deepEqual(idsOf(deliveries), [])
  await timeline.pass(3_000)
  assert.deepEqual(idsOf(deliveries), [1])
})

test('a record waits for the retry of the one before it', async () => {
  const { cluster, timeline, leader, others } = await onePartition()
  const deliveries = subscribe(cluster, finish)
  await timeline.pass(500)
  cluster.nats.noQuorumUntilMs = timeline.now + 100
  const first = beginPublish(leader, 1)
  await timeline.pass(100)
  const second = beginPublish(others[0]!, 2)
  await timeline.pass(3_000)
  assert.deepEqual([first, second], [['OK'], ['OK']])
  assert.deepEqual(idsOf(deliveries), [1, 2])
})

test('an acknowledgement that arrives after a takeover renews no lease', async () => {
  const { cluster, timeline, leader } = await onePartition()
  const deliveries = subscribe(cluster, finish)
  await timeline.pass(500)
  beginPublish(leader, 1)
  await untilStored(cluster, '"id":1')
  leader.clock.pauseFor(FAILOVER_MS)
  await timeline.pass(FAILOVER_MS + 3_000)
  assert.deepEqual(idsOf(deliveries), [1])
  assert.notEqual(deliveries[0]!.node, leader)
  assert.match(leader.notes.join('\n'), /no longer leading shard 0: another node has taken over/)
})

test('a publish that timed out without a quorum, and its retry, are delivered as one', async () => {
  const { cluster, timeline, leader, others } = await onePartition({}, { quorumTimeoutMs: 2_000 })
  const deliveries = subscribe(cluster, finish)
  await timeline.pass(500)
  // So that no takeover rebuilds the deduplication window.
  for (const { link } of others) link.cutUntilMs = Infinity
  cluster.nats.noQuorumUntilMs = timeline.now + 4_000
  const response = beginPublish(leader, 1)
  await timeline.pass(4_000)
  assert.deepEqual(response, ['closed'])
  await timeline.pass(FAILOVER_MS)
  assert.ok(await publishTo(cluster, leader, { id: 1, key: 0 }))
  await timeline.pass(1_000)
  assert.deepEqual(idsOf(deliveries), [1])
})

test('a new channel is confirmed only once the shard has stored it', async () => {
  const { cluster, leader, others } = await onePartition()
  leader.clock.pauseFor(2_000)
  await cluster.change({ kind: 'create', channel: 'audit' as ChannelName }, TOPIC, others[0])
  const { records } = cluster.nats.shards.byName.get('0')!
  assert.ok([...records.values()].some((record) => record.includes('audit')))
})

test('the successor has the last record of its predecessor, and knows its ids', async () => {
  const { cluster, timeline, leader, others } = await onePartition()
  beginPublish(leader, 1)
  await untilStored(cluster, '"id":1')
  leader.kill()
  const deliveries = subscribe(cluster, finish)
  await timeline.pass(FAILOVER_MS)
  assert.deepEqual(idsOf(deliveries), [1])
  for (const id of [1, 2]) assert.ok(await publishTo(cluster, others[0]!, { id, key: 0 }))
  await timeline.pass(500)
  assert.deepEqual(idsOf(deliveries), [1, 2])
})

test('a message whose dead letter is stored is settled, although no checkpoint says so', async () => {
  const { cluster, timeline, leader } = await onePartition({ max_attempts: 1 })
  assert.ok(await publishTo(cluster, leader, { id: 1, key: 0, padding: 'poison' }))
  const deliveries = subscribe(cluster, ({ respond }) => respond('REQ'))
  await untilStored(cluster, 'poison', 2)
  leader.kill()
  await timeline.pass(FAILOVER_MS)
  assert.deepEqual(idsOf(deliveries), [1])
  const letters: string[] = []
  leaderOf(cluster)!
    .connect({ onMessage: (_, body) => letters.push(body), onClosed: () => undefined })
    .send(`SUB ${TOPIC}.${CHANNEL}.dead kept\nRDY 10\n`)
  await timeline.pass(1_000)
  assert.equal(letters.length, 1)
})
