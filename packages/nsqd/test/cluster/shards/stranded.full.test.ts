import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { findingsOf } from '../../support/status.ts'
import { TOPIC } from '../simulation/clients.ts'
import type { SimulatedCluster } from '../simulation/cluster.ts'
import type { SimulatedNode } from '../simulation/node.ts'
import {
  adminOf,
  formerCopies,
  keptCopies,
  removePositions,
  snapshotOf,
} from '../simulation/rollback/tools.ts'
import {
  CHANNEL,
  clusterWith,
  type Delivery,
  idsOf,
  justUpgradedWith,
  leaderOf,
  publishTo,
  subscribe,
} from '../support.ts'

const OTHER = 'other' as ChannelName
const PLAIN = { partitions: 1, dedupe_by: 'off' }
const finish = ({ respond }: Delivery) => respond('FIN')
const codesOf = ({ listening }: SimulatedCluster) => findingsOf(listening).map(({ code }) => code)
const deliver = (cluster: SimulatedCluster, dryRun = false) =>
  cluster.timeline.wait(adminOf(cluster).deliverStrandedCopies({ dryRun }))

async function publish(cluster: SimulatedCluster, node: SimulatedNode, ids: number[]) {
  const padding = 'x'.repeat(1_000)
  for (const id of ids) assert.ok(await publishTo(cluster, node, { id, key: id, padding }))
}

async function drain(cluster: SimulatedCluster, channel: string = CHANNEL): Promise<number[]> {
  const deliveries = subscribe(cluster, finish, channel)
  await cluster.timeline.pass(3_000)
  return idsOf(deliveries)
}

test('a message goes to the channels that had not finished it, and a failed delivery continues', async () => {
  const cluster = await clusterWith(PLAIN)
  await cluster.change({ kind: 'create', channel: OTHER })
  const rollBack = snapshotOf(cluster.nats.shards)
  const leader = leaderOf(cluster)!
  subscribe({ listening: [leader] }, (one) => one.id === 1 && finish(one), OTHER)
  await publish(cluster, leader, [1, 2, 3])
  await cluster.timeline.pass(3_000)
  leader.kill()
  rollBack()
  cluster.restart(leader)
  await cluster.timeline.pass(15_000)
  assert.deepEqual(
    (await deliver(cluster, true)).nodes.map(({ count }) => count),
    [3],
  )

  await cluster.change({ kind: 'delete', channel: OTHER })
  await cluster.timeline.pass(1_000)
  const { failed } = await deliver(cluster)
  assert.match(failed[0]!.message, /is kept, after 1 messages: .*channel other does not exist/)
  await cluster.change({ kind: 'create', channel: OTHER })
  await cluster.timeline.pass(1_000)
  assert.ok((await deliver(cluster)).ok)
  assert.deepEqual(
    [await drain(cluster), await drain(cluster, OTHER)],
    [
      [1, 2, 3],
      [2, 3],
    ],
  )
  assert.deepEqual(keptCopies(cluster), [])
})

test('a message is delivered although other content has taken its id meanwhile', async () => {
  const cluster = await clusterWith({ partitions: 1, dedupe_by: 'id', order_by: 'off' })
  const rollBack = snapshotOf(cluster.nats.shards)
  const publishAs = async (publishId: string, id: number): Promise<void> => {
    const headers = `{"##id":"${publishId}"}`
    const producer = leaderOf(cluster)!.connect({ onClosed: () => undefined })
    producer.send(
      `PUB_EXT ${TOPIC}\n`,
      `\0${String.fromCharCode(headers.length)}${headers}{"id":${id}}`,
    )
    await cluster.timeline.pass(3_000)
  }
  await publishAs('a', 1)
  await publishAs('b', 2)
  const leader = leaderOf(cluster)!
  leader.kill()
  rollBack()
  cluster.restart(leader)
  await cluster.timeline.pass(15_000)
  await publishAs('a', 3)
  await publishAs('b', 2)
  assert.deepEqual((await deliver(cluster)).failed, [])
  assert.deepEqual(await drain(cluster), [3, 2, 1])
})

test('messages keep their headers, whether they go to all channels or to one', async () => {
  const cluster = await clusterWith(PLAIN)
  await cluster.change({ kind: 'create', channel: OTHER })
  const rollBack = snapshotOf(cluster.nats.shards)
  const leader = leaderOf(cluster)!
  subscribe({ listening: [leader] }, (one) => one.id === 1 && finish(one), OTHER)
  const headers = '{"##key":"ann","tenant":"a"}'
  const messages = [1, 2].map(
    (id) => `\0${String.fromCharCode(headers.length)}${headers}{"id":${id}}`,
  )
  const producer = leader.connect({ onClosed: () => undefined })
  for (const message of messages) producer.send(`PUB_EXT ${TOPIC}\n`, message)
  await cluster.timeline.pass(3_000)
  leader.kill()
  rollBack()
  cluster.restart(leader)
  await cluster.timeline.pass(15_000)
  assert.deepEqual((await deliver(cluster)).failed, [])

  const received: string[] = []
  const consumer = leaderOf(cluster)!.connect({
    onMessage: (id, body) => {
      received.push(body)
      consumer.send(`FIN ${id}\n`)
    },
    onClosed: () => undefined,
  })
  consumer.send('IDENTIFY\n', '{"feature_negotiation":true,"extend_support":true}')
  consumer.send(`SUB ${TOPIC} ${CHANNEL}\nRDY 2\n`)
  assert.deepEqual(await drain(cluster, OTHER), [2])
  assert.deepEqual(
    received,
    messages.map((message) => `\x04${message}`),
  )
})

test('a deferred message keeps its due time', async () => {
  const cluster = await clusterWith(PLAIN)
  const rollBack = snapshotOf(cluster.nats.shards)
  leaderOf(cluster)!
    .connect({ onClosed: () => undefined })
    .send(`DPUB ${TOPIC} 30000\n`, '{"id":1}')
  await cluster.timeline.pass(2_000)
  rollBack()
  await cluster.timeline.pass(18_000)
  await deliver(cluster)
  const deliveries = subscribe(cluster, finish)
  await cluster.timeline.pass(8_000)
  assert.deepEqual(idsOf(deliveries), [])
  await cluster.timeline.pass(3_000)
  assert.deepEqual(idsOf(deliveries), [1])
})

test('a copy that cannot be verified is kept without an error, until it is dropped', async () => {
  const cluster = await clusterWith(PLAIN)
  const leader = leaderOf(cluster)!
  await publish(cluster, leader, [1, 2, 3, 4])
  leader.kill()
  removePositions(leader)
  subscribe(cluster, finish)
  await cluster.timeline.pass(30_000)
  cluster.restart(leader)
  await cluster.timeline.pass(5_000)
  assert.deepEqual(
    codesOf(cluster).filter((code) => /COPY|LOST/.test(code)),
    ['UNVERIFIED_COPY'],
  )
  assert.deepEqual((await deliver(cluster)).nodes, [])
  await assert.rejects(adminOf(cluster).dropStrandedCopy('../topics'), { code: 'COPY_NOT_FOUND' })
  await adminOf(cluster).dropStrandedCopy(keptCopies(cluster)[0]!)
  assert.deepEqual(formerCopies(cluster), [])
})

test('the copy of an earlier release is deleted if the stream has purged only finished messages', async () => {
  const cluster = await clusterWith(PLAIN)
  const leader = leaderOf(cluster)!
  leader.connect({ onClosed: () => undefined }).send(`DPUB ${TOPIC} 900000\n`, '{"id":0}')
  subscribe(cluster, finish)
  await publish(cluster, leader, [1, 2, 3, 4, 5, 6])
  await cluster.timeline.pass(20_000)
  leader.kill()
  removePositions(leader)
  cluster.restart(leader)
  await cluster.timeline.pass(10_000)
  assert.deepEqual(formerCopies(cluster), [])
})

/** A topic that has not moved yet, whose node has just acknowledged a message and been killed. */
async function withNodeStream() {
  const cluster = await justUpgradedWith({ dedupe_by: 'off' })
  const node = cluster.listening[0]!
  await publish(cluster, node, [1])
  await cluster.timeline.pass(12_000)
  const { byName } = cluster.nats.nodes
  const name = node.replication.streamName!
  const older = { ...byName.get(name)!, records: new Map(byName.get(name)!.records) }
  await publish(cluster, node, [2])
  node.kill()
  cluster.holdsMoves = false
  return { cluster, node, rollBack: () => byName.set(name, older) }
}

test('a node keeps its last messages if its stream has moved without them', async () => {
  const { cluster, node, rollBack } = await withNodeStream()
  rollBack()
  await cluster.timeline.pass(40_000)
  cluster.restart(node)
  await cluster.timeline.pass(15_000)
  assert.deepEqual(new Set(await drain(cluster)), new Set([1, 2]))
})

test('a node that resumes its stream replicates the lost messages again', async () => {
  const { cluster, node, rollBack } = await withNodeStream()
  rollBack()
  const restarted = cluster.restart(node)
  await cluster.timeline.pass(8_000)
  restarted.kill()
  await cluster.timeline.pass(40_000)
  assert.deepEqual(await drain(cluster), [1, 2])
})

test('a node that has restored a stream keeps its copy if the stream is then rolled back', async () => {
  const { cluster, rollBack } = await withNodeStream()
  const restorer = () =>
    cluster.listening.find(({ replication }) => replication.adopted[0]?.state === 'served')
  assert.ok(await cluster.timeline.until(() => restorer() !== undefined, 40_000, 5))
  const node = restorer()!
  node.kill()
  rollBack()
  cluster.restart(node)
  await cluster.timeline.pass(60_000)
  assert.deepEqual(new Set(await drain(cluster)), new Set([1, 2]))
})
