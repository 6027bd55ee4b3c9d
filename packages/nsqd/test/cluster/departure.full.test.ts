import assert from 'node:assert/strict'
import { test } from 'node:test'

import { STAND_DOWN_MS } from '@tsq/cluster/testing'
import type { TopicName } from '@tsq/protocol'

import { TOPIC } from './simulation/clients.ts'
import type { SimulatedCluster } from './simulation/cluster.ts'
import { clusterWith, publishTo } from './support.ts'

const NAME = TOPIC as TopicName
const loads = ({ listening }: SimulatedCluster) =>
  listening.map(({ coordinator }) => coordinator.shards.led.size)

test('a tombstoned node hands its shards over, still forwards, and gets its share back later', async () => {
  const cluster = await clusterWith({ partitions: 6 })
  const node = cluster.listening[0]!
  node.coordinator.departure.standDown(NAME)
  await cluster.timeline.pass(5_000)
  assert.deepEqual(loads(cluster), [0, 3, 3])
  assert.ok(await publishTo(cluster, node, { id: 1, key: 1 }))
  await cluster.timeline.pass(STAND_DOWN_MS - 10_000)
  assert.deepEqual(loads(cluster), [0, 3, 3])
  await cluster.timeline.pass(30_000)
  assert.deepEqual(loads(cluster), [2, 2, 2])
})

test('a tombstoned node leads again when no other can', async () => {
  const cluster = await clusterWith({ partitions: 3 })
  const [node, ...others] = cluster.listening
  node!.coordinator.departure.standDown(NAME)
  await cluster.timeline.pass(5_000)
  for (const other of others) other.kill()
  await cluster.timeline.pass(20_000)
  assert.deepEqual(loads(cluster), [3])
})

test('an ambiguous request is a deletion only if all nodes get it together', async () => {
  const cluster = await clusterWith({ partitions: 3 })
  const { listening, timeline } = cluster
  const request = (i: number) =>
    timeline.wait(listening[i]!.coordinator.departure.requestDeletion(NAME))
  assert.equal(await request(0), false)
  await timeline.pass(10_000)
  assert.equal(loads(cluster)[0], 0)
  assert.deepEqual([await request(1), await request(2), await request(0)], [false, false, true])
})
