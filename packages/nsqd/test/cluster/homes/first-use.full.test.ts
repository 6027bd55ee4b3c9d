// A replicated topic gets one leader at its first use, whichever client comes first.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName, TopicName } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { TOPIC } from '../simulation/clients.ts'
import { SimulatedCluster } from '../simulation/cluster.ts'
import { beginPublish, idsOf, publishTo, subscribe } from '../support.ts'

async function threeNodes(): Promise<SimulatedCluster> {
  const cluster = await SimulatedCluster.start(SEED)
  await cluster.timeline.pass(5_000)
  return cluster
}

const shardsOf = ({ listening }: SimulatedCluster, topic: string = TOPIC) =>
  listening[0]!.coordinator.catalog.get(topic)?.layout?.partitions.map(({ shard }) => shard)

test('first publishes on every node at once share one log, and no node has a stream', async () => {
  const cluster = await threeNodes()
  const { listening, nats, timeline } = cluster
  const responses = listening.map((node, id) => beginPublish(node, id))
  await timeline.pass(2_000)
  assert.deepEqual(responses, [['OK'], ['OK'], ['OK']])
  assert.deepEqual([shardsOf(cluster)?.length, nats.nodes.byName.size], [1, 0])
  for (const { broker } of listening) assert.equal(broker.find(TOPIC)!.own.stats().messageCount, 0)
  const deliveries = subscribe({ listening: [listening[2]!] }, ({ respond }) => respond('FIN'))
  await timeline.pass(1_000)
  assert.deepEqual(new Set(idsOf(deliveries)), new Set([0, 1, 2]))
})

test('a consumer that comes first gets what other nodes take, in the order of the acknowledgements', async () => {
  const cluster = await threeNodes()
  const { listening, timeline } = cluster
  const deliveries = subscribe({ listening: [listening[0]!] }, ({ respond }) => respond('FIN'))
  const ids = Array.from({ length: 9 }, (_, id) => id)
  for (const id of ids)
    assert.ok(await publishTo(cluster, listening[(id + 1) % 3]!, { id, key: 0 }))
  await timeline.pass(1_000)
  assert.deepEqual(idsOf(deliveries), ids)
})

test('the first acknowledged message survives the loss of its node', async () => {
  const cluster = await threeNodes()
  const node = cluster.listening[1]!
  assert.ok(await publishTo(cluster, node, { id: 1, key: 0 }))
  node.kill()
  const deliveries = subscribe(cluster, ({ respond }) => respond('FIN'))
  await cluster.timeline.pass(10_000)
  assert.deepEqual(idsOf(deliveries), [1])
})

test('without a quorum, the first publish is refused with the reason, and works afterwards', async () => {
  const cluster = await threeNodes()
  const { nats, timeline } = cluster
  const node = cluster.listening[0]!
  nats.noQuorumUntilMs = timeline.now + 30_000
  assert.equal(await publishTo(cluster, node, { id: 1, key: 0 }), false)
  assert.match(node.notes.join('\n'), /topic invoices has no leader yet: /)
  await timeline.pass(30_000)
  assert.ok(await publishTo(cluster, node, { id: 2, key: 0 }))
  const deliveries = subscribe(cluster, ({ respond }) => respond('FIN'))
  await timeline.pass(1_000)
  assert.deepEqual(idsOf(deliveries), [2])
})

test('the topics of one producer are led by all nodes', async () => {
  const cluster = await threeNodes()
  const topics = Array.from({ length: 9 }, (_, i) => `topic${i}`)
  for (const topic of topics)
    cluster.listening[0]!.connect({ onClosed: () => undefined }).send(`PUB ${topic}\n`, 'x')
  await cluster.timeline.pass(5_000)
  const led = cluster.listening.map(({ coordinator }) =>
    topics.filter((topic) => coordinator.leads(shardsOf(cluster, topic)![0]!)),
  )
  assert.deepEqual(
    led.map(({ length }) => length),
    [3, 3, 3],
  )
})

test("one node's wider --replicated-topics does not change the channels of each host", async () => {
  const flags = { replicatedTopics: 'other' }
  const cluster = await new SimulatedCluster(SEED).withNodes(2, flags)
  const { timeline } = cluster
  const hosts = cluster.listening
  for (const node of hosts) {
    node.broker.topic(TOPIC as TopicName).channel(`host${node.nodeId}` as ChannelName)
    assert.ok(await publishTo(cluster, node, { id: node.nodeId, key: 0 }))
  }
  const wider = cluster.add()
  await timeline.pass(5_000)
  assert.equal(await publishTo(cluster, wider, { id: 3, key: 0 }), false)
  assert.match(wider.notes.join('\n'), /it is local on .*the same --replicated-topics/)

  await timeline.wait(wider.stop())
  const corrected = cluster.restart(wider, flags)
  await timeline.pass(10_000)
  assert.ok(await publishTo(cluster, corrected, { id: 3, key: 0 }))
  assert.equal(shardsOf(cluster), undefined)

  await cluster.change({ kind: 'set', values: { durability: 'replicated' } })
  await timeline.pass(10_000)
  assert.equal(shardsOf(cluster)?.length, 1)
})
