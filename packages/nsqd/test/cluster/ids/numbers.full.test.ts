// The number 7 and the string "7" as keys and ids of partitioned topics.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { beginChange } from '@tsq/cluster/testing'
import type { TopicName } from '@tsq/protocol'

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

/** A cluster whose topic has a stored layout that sends the two forms to different partitions. */
async function withSplitNumbers(values: object): Promise<SimulatedCluster> {
  const cluster = await clusterWith(values)
  const { coordinator, clock } = cluster.listening[0]!
  const updated = coordinator.catalog.update(TOPIC as TopicName, (entry) => {
    beginChange(entry, clock.wallMs())
    entry.layout = { ...entry.layout!, generation: entry.version, joinsNumbers: undefined }
    return true
  })
  await cluster.timeline.wait(updated)
  await cluster.timeline.pass(2_000)
  return cluster
}

test('a stored layout with one partition is migrated at once, without a pause', async () => {
  const cluster = await withSplitNumbers({ partitions: 1 })
  await cluster.timeline.pass(5_000)
  assert.deepEqual(
    [layoutOf(cluster).joinsNumbers, layoutOf(cluster).formerCounts],
    [true, undefined],
  )
})

test('a stored layout is not paused while a key is pending, warns, and is migrated once none is', async () => {
  const cluster = await withSplitNumbers({ partitions: 6 })
  const { generation } = layoutOf(cluster)
  const bodies = KEYS.flatMap((key) => [
    { id: 200 + key, key },
    { id: 300 + key, key: String(key) },
  ])
  await publish(cluster, cluster.listening[0]!, bodies)
  await cluster.timeline.pass(70_000)
  assert.deepEqual([layoutOf(cluster).generation, warningsOf(cluster).length], [generation, 1])

  const deliveries = subscribe(cluster, ({ id, respond }) => id >= 200 && respond('FIN'))
  assert.ok(await cluster.timeline.until(() => layoutOf(cluster).joinsNumbers === true, 70_000))
  assert.equal(deliveries.splice(0).length, bodies.length)
  await cluster.timeline.pass(1_000)
  const others = await deliveredAtOnce(cluster)
  assert.deepEqual(
    [...others, ...idsOf(deliveries)].toSorted((a, b) => a - b),
    KEYS,
  )
})

for (const by of ['itself', 'a change of the count']) {
  test(`ids from before a migration by ${by} are still known`, async () => {
    const cluster = await withSplitNumbers({ partitions: 6, order_by: 'off', dedupe_for: '1h' })
    const bodies = KEYS.map((id) => ({ id: String(id) }))
    await publish(cluster, cluster.listening[0]!, bodies)
    if (by !== 'itself') await cluster.change({ kind: 'set', values: { partitions: 4 } })
    assert.ok(await cluster.timeline.until(() => layoutOf(cluster).joinsNumbers === true, 70_000))
    await cluster.timeline.pass(1_000)
    await publish(cluster, cluster.listening[1]!, bodies)
    const deliveries = subscribe(cluster)
    await cluster.timeline.pass(2_000)
    assert.equal(deliveries.length, KEYS.length)
  })
}
