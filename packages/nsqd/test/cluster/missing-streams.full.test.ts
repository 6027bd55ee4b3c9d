// Changes that need a new stream, while NATS lacks its third server and creates none.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { TOPIC } from './simulation/clients.ts'
import { SimulatedCluster } from './simulation/cluster.ts'
import { clusterWith, idsOf, publishTo, subscribe } from './support.ts'

const REFUSED = { name: 'ResizeFailed', message: /cannot create the streams.*three NATS servers/ }

const setCount = (cluster: SimulatedCluster, partitions: number, topic: string = TOPIC) =>
  cluster.change({ kind: 'set', values: { partitions } }, topic)

const shardsOf = ({ listening }: SimulatedCluster, topic: string = TOPIC) =>
  listening[0]!.coordinator.catalog.get(topic)?.layout?.partitions.map(({ shard }) => shard)

test('a higher count is refused, every key is still accepted, and it works once the server is back', async () => {
  const cluster = await clusterWith({ partitions: 2, order_by: 'off' })
  cluster.nats.shards.lacksThirdServer = true
  await assert.rejects(setCount(cluster, 4), REFUSED)
  assert.deepEqual(shardsOf(cluster), [0, 1])
  for (let id = 0; id < 12; id++)
    assert.ok(await publishTo(cluster, cluster.listening[0]!, { id, key: id }))
  cluster.nats.shards.lacksThirdServer = false
  await setCount(cluster, 4)
  assert.deepEqual(shardsOf(cluster), [0, 1, 2, 3])
})

test('a new topic shares the existing streams, unless they are too few', async () => {
  const cluster = await clusterWith({ partitions: 2 })
  cluster.nats.shards.lacksThirdServer = true
  await assert.rejects(setCount(cluster, 3, 'other'), REFUSED)
  assert.equal(shardsOf(cluster, 'other'), undefined)
  await setCount(cluster, 2, 'other')
  assert.deepEqual(shardsOf(cluster, 'other'), [0, 1])
})

test('a topic with messages stays as it is', async () => {
  const cluster = await SimulatedCluster.justUpgraded(SEED)
  const node = cluster.listening[0]!
  assert.ok(await publishTo(cluster, node, { id: 1, key: 1 }))
  cluster.nats.shards.lacksThirdServer = true
  await assert.rejects(setCount(cluster, 3), REFUSED)
  assert.equal(shardsOf(cluster), undefined)
  assert.ok(await publishTo(cluster, node, { id: 2, key: 1 }))
})

test("a topic's messages move into the shards that exist", async () => {
  const cluster = await SimulatedCluster.justUpgraded(SEED)
  await setCount(cluster, 3, 'other')
  for (const id of [0, 1])
    assert.ok(await publishTo(cluster, cluster.listening[id]!, { id, key: id }))
  cluster.nats.shards.lacksThirdServer = true
  await setCount(cluster, 3)
  const { layout } = cluster.listening[0]!.coordinator.catalog.get(TOPIC)!
  assert.equal(layout!.partitions.filter(({ movedAt }) => movedAt !== undefined).length, 2)
  assert.deepEqual(new Set(shardsOf(cluster)), new Set([0, 1, 2]))
  const deliveries = subscribe(cluster, ({ respond }) => respond('FIN'))
  await cluster.timeline.pass(3_000)
  assert.deepEqual(
    idsOf(deliveries).toSorted((a, b) => a - b),
    [0, 1],
  )
})
