// The number 7 and the string "7" as keys and ids of partitioned topics.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { TOPIC } from '../simulation/clients.ts'
import type { SimulatedCluster } from '../simulation/cluster.ts'
import type { SimulatedNode } from '../simulation/node.ts'
import { clusterWith, idsOf, subscribe } from '../support.ts'

const KEYS = Array.from({ length: 12 }, (_, key) => key)

async function publish(cluster: SimulatedCluster, node: SimulatedNode, bodies: readonly object[]) {
  let stored = 0
  const connection = node.connect({ onOk: () => void stored++, onClosed: () => undefined })
  for (const body of bodies) connection.send(`PUB ${TOPIC}\n`, JSON.stringify(body))
  assert.ok(await cluster.timeline.until(() => stored === bodies.length, 5_000))
  connection.destroy()
}

/** Publishes each key as a number and then as a string. Returns the ids that are delivered while none is finished. */
async function deliveredAtOnce(cluster: SimulatedCluster): Promise<number[]> {
  const node = cluster.listening[0]!
  await publish(
    cluster,
    node,
    KEYS.map((key) => ({ id: key, key })),
  )
  await publish(
    cluster,
    node,
    KEYS.map((key) => ({ id: 100 + key, key: String(key) })),
  )
  const deliveries = subscribe(cluster)
  await cluster.timeline.pass(2_000)
  return idsOf(deliveries).toSorted((a, b) => a - b)
}

const layoutOf = ({ listening }: SimulatedCluster) =>
  listening[0]!.coordinator.catalog.get(TOPIC)!.layout!
const warningsOf = ({ listening }: SimulatedCluster) =>
  listening[0]!.warnings.lines.filter((one) => JSON.stringify(one).includes('gets both numbers'))

test('both forms of a key are one key, also after a change of the partition count', async () => {
  const cluster = await clusterWith({ partitions: 2 })
  await cluster.change({ kind: 'set', values: { partitions: 6 } })
  await cluster.timeline.pass(2_000)
  assert.equal(layoutOf(cluster).partitions.length, 6)
  assert.deepEqual(await deliveredAtOnce(cluster), KEYS)
  assert.deepEqual(warningsOf(cluster), [])
})

test('both forms of an id are one id', async () => {
  const cluster = await clusterWith({ partitions: 6, order_by: 'off' })
  await publish(
    cluster,
    cluster.listening[0]!,
    KEYS.map((id) => ({ id })),
  )
  await publish(
    cluster,
    cluster.listening[1]!,
    KEYS.map((id) => ({ id: String(id) })),
  )
  const deliveries = subscribe(cluster)
  await cluster.timeline.pass(2_000)
  assert.deepEqual(
    idsOf(deliveries).toSorted((a, b) => a - b),
    KEYS,
  )
})

test('a topic that is partitioned beside an older node keeps its rule for good, and warns', async (t) => {
  const cluster = await clusterWith({})
  for (const { coordinator } of cluster.listening)
    t.mock.method(coordinator.peers, 'lacking', (name: string) =>
      name === 'number_keys' ? ['old'] : [],
    )
  await cluster.change({ kind: 'set', values: { partitions: 2 } })
  t.mock.restoreAll()
  await cluster.timeline.pass(2_000)
  await cluster.change({ kind: 'set', values: { partitions: 6 } })
  await cluster.timeline.pass(2_000)
  assert.equal(layoutOf(cluster).joinsNumbers, undefined)
  assert.ok((await deliveredAtOnce(cluster)).length > KEYS.length)
  assert.equal(warningsOf(cluster).length, 1)
})
