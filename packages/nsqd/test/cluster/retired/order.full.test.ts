// The order of a key that has messages in a retired partition and in the active one.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { send } from '../operator.ts'
import { TOPIC } from '../simulation/clients.ts'
import type { SimulatedCluster } from '../simulation/cluster.ts'
import { CHANNEL, clusterWith, type Delivery, idsOf, leaderOf, subscribe } from '../support.ts'
import {
  addOldNode,
  homeLeader,
  keysOf,
  layoutOf,
  loseRetired,
  publish,
  resize,
} from './support.ts'

const [KEY, OTHER] = keysOf(1, 2) as [number, number]
const jobs = (key: number, ...ids: number[]) => ids.map((id) => ({ id, key }))
const consume = (cluster: SimulatedCluster) => subscribe(cluster, ({ respond }) => respond('FIN'))
const start = (values: object = {}) =>
  clusterWith({ partitions: 2, dedupe_by: 'off', ...values }, { msgTimeoutMs: 60_000 }, false)

/** Finishes the latest delivery, and returns the ids that have been delivered a second later. */
async function finishLast(cluster: SimulatedCluster, deliveries: Delivery[]): Promise<number[]> {
  deliveries.at(-1)!.respond('FIN')
  await cluster.timeline.pass(1_000)
  return idsOf(deliveries)
}

test('a job that waits for its retry holds back its own key, and no other', async () => {
  const cluster = await start()
  const ids: number[] = []
  const consumer = homeLeader(cluster).connect({
    onMessage: (id, body) => {
      const isFirst = ids.push(JSON.parse(body).id) === 1
      consumer.send(isFirst ? `REQ ${id} 10000\n` : `FIN ${id}\n`)
    },
    onClosed: () => undefined,
  })
  consumer.send(`SUB ${TOPIC} ${CHANNEL}\nRDY 10\n`)
  await publish(cluster, jobs(KEY, 1, 2))
  await cluster.timeline.pass(2_000)
  await resize(cluster, 1)
  await publish(cluster, [...jobs(KEY, 3), ...jobs(OTHER, 4)])
  await cluster.timeline.pass(1_000)
  assert.deepEqual(ids, [1, 4])
  await cluster.timeline.pass(10_000)
  assert.deepEqual(ids, [1, 4, 1, 2, 3])
})

test('a delayed job takes its place when it is due, and waits for the job that runs', async () => {
  const cluster = await start()
  const deliveries = subscribe(cluster)
  await publish(cluster, jobs(KEY, 3), 10_000)
  await resize(cluster, 1)
  await publish(cluster, jobs(KEY, 0))
  await cluster.timeline.pass(1_000)
  await finishLast(cluster, deliveries)
  await publish(cluster, jobs(KEY, 1, 2))
  await cluster.timeline.pass(10_000)
  await publish(cluster, jobs(KEY, 4))
  await cluster.timeline.pass(1_000)
  assert.deepEqual(idsOf(deliveries), [0, 1])
  assert.deepEqual(await finishLast(cluster, deliveries), [0, 1, 2])
  assert.deepEqual(await finishLast(cluster, deliveries), [0, 1, 2, 3])
  assert.deepEqual(await finishLast(cluster, deliveries), [0, 1, 2, 3, 4])
})

test('a returned dead letter runs before newer jobs of its key, and not beside them', async () => {
  const cluster = await start({ max_attempts: 1 })
  const deliveries = subscribe(cluster)
  await publish(cluster, jobs(KEY, 1))
  await resize(cluster, 1)
  await cluster.timeline.pass(6_000)
  deliveries[0]!.respond('REQ')
  await publish(cluster, jobs(KEY, 2))
  await cluster.timeline.pass(1_000)
  const node = leaderOf(cluster, layoutOf(cluster).retired![0]!.shard)!
  assert.equal(await cluster.timeline.wait(send(node, `/dead/return?channel=${CHANNEL}`)), 'OK')
  await cluster.timeline.pass(1_000)
  await publish(cluster, jobs(KEY, 3))
  assert.deepEqual(idsOf(deliveries), [1, 2])
  assert.deepEqual(await finishLast(cluster, deliveries), [1, 2, 1])
  assert.deepEqual(await finishLast(cluster, deliveries), [1, 2, 1, 3])
})

test('a failover repeats no older job once a newer one has started', async () => {
  const cluster = await start()
  await publish(cluster, jobs(KEY, 1))
  await resize(cluster, 1)
  const deliveries = subscribe({ listening: [homeLeader(cluster)] })
  await cluster.timeline.pass(3_000)
  deliveries[0]!.respond('FIN')
  await publish(cluster, jobs(KEY, 2))
  assert.ok(await cluster.timeline.until(() => deliveries.length === 2, 1_000, 0.5))
  leaderOf(cluster, layoutOf(cluster).retired![0]!.shard)!.kill()
  deliveries[1]!.respond('FIN')
  await cluster.timeline.pass(20_000)
  assert.deepEqual(idsOf(deliveries), [1, 2])
})

test('every key is held while a retired partition with jobs has no leader', async (t) => {
  const cluster = await start()
  await publish(cluster, jobs(KEY, 1))
  await resize(cluster, 1)
  const recover = loseRetired(t, cluster)
  const deliveries = consume(cluster)
  await publish(cluster, [...jobs(KEY, 2), ...jobs(OTHER, 3)])
  await cluster.timeline.pass(15_000)
  assert.deepEqual(idsOf(deliveries), [])
  recover()
  await cluster.timeline.pass(15_000)
  assert.equal(deliveries.length, 3)
  assert.deepEqual(
    idsOf(deliveries).filter((id) => id !== 3),
    [1, 2],
  )
})

test('a retired partition without keys is not asked until its next job is due', async (t) => {
  const cluster = await start()
  const deliveries = consume(cluster)
  await publish(cluster, jobs(KEY, 3), 15_000)
  await resize(cluster, 1)
  await publish(cluster, jobs(KEY, 1))
  await cluster.timeline.pass(1_000)
  const recover = loseRetired(t, cluster)
  await publish(cluster, jobs(KEY, 2))
  await cluster.timeline.pass(16_000)
  await publish(cluster, jobs(KEY, 4))
  await cluster.timeline.pass(1_000)
  assert.deepEqual(idsOf(deliveries), [1, 2])
  recover()
  await cluster.timeline.pass(15_000)
  assert.deepEqual(idsOf(deliveries), [1, 2, 3, 4])
})

test('more keys than one request takes all keep their order', async () => {
  const cluster = await start()
  const keys = 2_500
  const each = (round: number) =>
    Array.from({ length: keys }, (_, key) => ({ id: round * keys + key, key }))
  await publish(cluster, each(0))
  await resize(cluster, 1)
  await publish(cluster, each(1))
  const deliveries = consume(cluster)
  assert.ok(await cluster.timeline.until(() => deliveries.length === 2 * keys, 30_000, 100))
  const positions = new Map(idsOf(deliveries).map((id, at) => [id, at]))
  assert.deepEqual(
    each(0).filter(({ id }) => positions.get(id)! > positions.get(id + keys)!),
    [],
  )
})

test('a partition takes publishes again only once its backlog is finished', async () => {
  const cluster = await start()
  await publish(cluster, jobs(KEY, 1))
  await resize(cluster, 1)
  await assert.rejects(resize(cluster, 3), /partition 1: channel c has 1 unfinished/)
  consume(cluster)
  await resize(cluster, 3)
})

test('beside a node of the previous release, a change to one partition needs an empty backlog', async (t) => {
  const cluster = await start()
  await publish(cluster, jobs(KEY, 1))
  addOldNode(t, cluster)
  await assert.rejects(resize(cluster, 1), /channel c has 1 unfinished/)
})
