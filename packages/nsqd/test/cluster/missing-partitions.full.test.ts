import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MemoryBroker } from '@tsq/broker/testing'

import { TOPIC } from './simulation/clients.ts'
import { CHANNEL, clusterWith, idsOf, publishTo, subscribe } from './support.ts'

test('without --replicate-to, only partitioned topics refuse publishes', async () => {
  const cluster = await clusterWith({ partitions: 2 })
  const node = cluster.listening[0]!
  await cluster.timeline.wait(node.stop())
  const alone = new MemoryBroker({ nodeId: node.nodeId }, node.files.afterKill())
  const topic = alone.find(TOPIC)!
  assert.throws(() => topic.openPublisher(), /invoices is partitioned.*without --replicate-to/)
  alone.publish('other', 'x')
  topic.changeSettings({ partitions: null })
  assert.equal(topic.openPublisher(), topic)
})

test('a topic stays closed until its node has read the catalog, even if no pattern selects it', async () => {
  const cluster = await clusterWith({ partitions: 2 })
  const { timeline } = cluster
  await timeline.wait(cluster.listening[0]!.stop())
  const node = cluster.restart(cluster.nodes[0]!, { replicatedTopics: 'other' })
  node.link.cutUntilMs = timeline.now + 5_000
  await timeline.pass(1_000)
  assert.equal(node.broker.find(TOPIC), undefined)
  await timeline.pass(20_000)
  assert.ok(await publishTo(cluster, node, { id: 1, key: 1 }))
  assert.equal(node.broker.find(TOPIC)!.own.stats().messageCount, 0)
})

test('what was changed without --replicate-to does not reach the partitions', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  const { timeline } = cluster
  const [node, ...others] = cluster.listening
  await timeline.wait(node!.stop())
  const alone = new MemoryBroker({ nodeId: node!.nodeId }, node!.files.afterKill())
  alone.find(TOPIC)!.changeSettings({ partitions: null, order_by: null, dedupe_by: null })
  alone.find(TOPIC)!.deleteChannel(CHANNEL)
  await alone.close()
  const back = cluster.add(node!.nodeId, alone.files.afterKill())
  for (const other of others) other.kill()
  await timeline.pass(30_000)
  for (const id of [1, 1, 2]) assert.ok(await publishTo(cluster, back, { id, key: 1 }))
  const deliveries = subscribe(cluster)
  await timeline.pass(500)
  assert.deepEqual(idsOf(deliveries), [1])
  assert.equal(back.broker.find(TOPIC)!.stats().duplicateCount, 1)
})
