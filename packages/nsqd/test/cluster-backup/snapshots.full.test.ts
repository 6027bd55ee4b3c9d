// Shards and a catalog that were restored with `nats stream restore`.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { SimulatedCluster } from '../cluster/simulation/cluster.ts'
import { CHANNEL, clusterWith } from '../cluster/support.ts'
import {
  assertDelivered,
  backUp,
  consume,
  emptyCluster,
  publish,
  range,
  restore,
  startNodes,
} from './support.ts'

function restoredSnapshot({ nats }: SimulatedCluster, offset: number): SimulatedCluster {
  const target = emptyCluster(offset)
  for (const [name, stream] of nats.shards.byName) {
    const records = new Map(stream.records)
    target.nats.shards.byName.set(name, { ...stream, records, instance: `${offset}-${name}` })
  }
  for (const [key, value] of nats.catalog.values) target.nats.catalog.values.set(key, value)
  target.nats.catalog.last = nats.catalog.last
  return target
}

async function restartAll(cluster: SimulatedCluster): Promise<void> {
  const nodes = cluster.listening
  for (const node of nodes) node.kill()
  for (const node of nodes) cluster.restart(node)
  await cluster.timeline.pass(20_000)
}

const prefixesOf = (ids: string[]) => new Set(ids.map((id) => id.slice(0, 6)))

test('no id is issued again after a snapshot is restored, and retries are still deduplicated', async () => {
  const cluster = await clusterWith({ partitions: 2 })
  await publish(cluster, range(0, 10))
  const targets = [1, 2].map((offset) => restoredSnapshot(cluster, offset))
  await publish(cluster, range(10, 20))
  const issued = (await consume(cluster)).messageIds
  for (const target of targets) {
    await startNodes(target)
    await publish(target, [...range(0, 10), ...range(20, 30)])
    await restartAll(target)
    await publish(target, range(20, 40))
    const restored = await consume(target)
    assertDelivered(restored, [...range(0, 10), ...range(20, 40)])
    const fresh = restored.messageIds.filter((_, i) => restored.ids[i]! >= 20)
    assert.equal(new Set([...issued, ...fresh]).size, issued.length + 20)
    assert.equal(prefixesOf(fresh).size, 2, 'a restart adds no further prefix')
    issued.push(...fresh)
  }
})

for (const how of ['recreated', 'restored']) {
  test(`no id is issued again by a topic that is ${how} between two outages`, async () => {
    const cluster = await clusterWith({ partitions: 1 })
    cluster.nats.shards.byName.get('0')!.instance = 'first'
    const { file } = await backUp(cluster)
    await restartAll(cluster)
    await publish(cluster, range(0, 3))
    const before = (await consume(cluster)).messageIds
    await cluster.change({ kind: 'delete' })
    if (how === 'restored') {
      await restore(cluster, file)
    } else {
      await cluster.change({ kind: 'set', values: { partitions: 1 } })
      await cluster.change({ kind: 'create', channel: CHANNEL })
    }
    await restartAll(cluster)
    await publish(cluster, range(3, 6))
    assert.equal(new Set([...before, ...(await consume(cluster)).messageIds]).size, 6)
  })
}

test('no id is issued again by a partition that replaces a lost one', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  await publish(cluster, range(0, 3))
  const before = (await consume(cluster)).messageIds
  await cluster.nats.shards.delete('0')
  await cluster.timeline.pass(15_000)
  await publish(cluster, range(3, 6))
  assert.equal(new Set([...before, ...(await consume(cluster)).messageIds]).size, 6)
})

test('a failover keeps the prefix', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  cluster.nats.shards.byName.get('0')!.instance = 'first'
  await publish(cluster, [0])
  await cluster.timeline.pass(2_000)
  cluster.listening.find(({ coordinator }) => coordinator.leads(0))!.kill()
  await cluster.timeline.pass(15_000)
  await publish(cluster, [1])
  const { messageIds } = await consume(cluster)
  assert.deepEqual([messageIds.length, prefixesOf(messageIds).size], [2, 1])
})

test('"tsq restore" recognizes its logs after they have got another prefix', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  await publish(cluster, range(0, 5))
  const { file } = await backUp(cluster)
  const target = emptyCluster()
  await restore(target, file)
  target.nats.shards.byName.get('0')!.instance = 'first'
  await startNodes(target)
  await publish(target, [5])
  assert.match((await restore(target, file, { replaces: true })).notes.join(), /already restored/)
  assertDelivered(await consume(target), range(0, 6))
})
