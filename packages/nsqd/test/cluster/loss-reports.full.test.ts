// A partition is reported as lost only if NATS has had it, and by whoever can tell.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { TopicName } from '@tsq/protocol'

import { backUp } from '../cluster-backup/support.ts'
import { TOPIC } from './simulation/clients.ts'
import type { SimulatedCluster } from './simulation/cluster.ts'
import { clusterWith, leaderOf, publishTo } from './support.ts'

test('a leader that was replaced does not report the partitions of its successor as lost', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  const former = leaderOf(cluster)!
  const other = cluster.listening.find((node) => node !== former)!
  former.link.cutUntilMs = Infinity
  await cluster.timeline.pass(10_000)
  const name = 'newer' as TopicName
  // One in every shard, so also in that of the former leader.
  await cluster.change({ kind: 'set', values: { partitions: 12 } }, name, other)
  await cluster.timeline.pass(1_000)

  // It reads the catalog before a write tells it that it has been fenced.
  const { catalog, shards } = former.coordinator
  catalog.get = (topic) => other.coordinator.catalog.get(topic)
  catalog.refresh = () => other.coordinator.catalog.refresh()
  shards.led.get(0)!.update(name)
  await cluster.timeline.pass(10_000)
  assert.deepEqual(former.replication.totals.losses, [])
})

test('a backup tells a new partition that has no stream yet from an old one that is gone', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  const { nats, timeline } = cluster
  const { catalog, operations } = cluster.listening[0]!.coordinator
  const change = { kind: 'set', values: { partitions: 2 } } as const
  operations.change(TOPIC as TopicName, change).catch(() => undefined)
  const count = () => catalog.get(TOPIC)!.layout!.partitions.length
  assert.ok(await timeline.until(() => count() === 2, 10_000, 1))
  for (const node of cluster.nodes) node.kill()
  await timeline.pass(100)
  // Releases up to 0.6.0 create the stream only after they have changed the count.
  nats.shards.byName.delete('1')

  assert.deepEqual((await backUp(cluster)).report.problems, [])
  nats.shards.byName.delete('0')
  assert.deepEqual((await backUp(cluster)).report.problems, [
    `NATS lacked partition 0 of topic ${TOPIC}, in shard 0`,
  ])
})

/** Returns the function that rolls shard 0 back to its current state. */
function snapshotOf({ nats }: SimulatedCluster): () => void {
  const stream = nats.shards.byName.get('0')!
  const older = { ...stream, records: new Map(stream.records) }
  return () => void nats.shards.byName.set('0', older)
}

async function publishSome(cluster: SimulatedCluster, from: number): Promise<void> {
  for (let id = from; id < from + 50; id++)
    assert.ok(await publishTo(cluster, leaderOf(cluster)!, { id, key: 0 }))
  await cluster.timeline.pass(1_500)
}

const lossesOf = ({ listening }: SimulatedCluster): string[] =>
  listening.flatMap(({ replication }) => replication.totals.losses.map(({ what }) => what))
const ROLLED_BACK = 'NATS has lost the latest acknowledged records of shard 0'

for (const isRolledBack of [true, false]) {
  for (const when of [
    'keeps running',
    'restarts at once',
    'returns after a successor has written more',
  ]) {
    test(`a leader that ${when} reports ${isRolledBack ? 'a rollback' : 'no loss without a rollback'}`, async () => {
      const cluster = await clusterWith({ partitions: 1 })
      const rollBack = snapshotOf(cluster)
      let node = leaderOf(cluster)!
      await publishSome(cluster, 0)
      if (when !== 'keeps running') node.kill()
      if (isRolledBack) rollBack()
      if (when.startsWith('returns')) {
        await cluster.timeline.pass(15_000)
        await publishSome(cluster, 100)
      }
      if (when !== 'keeps running') node = cluster.restart(node)
      await cluster.timeline.pass(25_000)
      assert.deepEqual(lossesOf(cluster), isRolledBack ? [ROLLED_BACK] : [])
      await publishSome(cluster, 200)

      node.kill()
      node = cluster.restart(node)
      await cluster.timeline.pass(15_000)
      assert.equal(node.replication.cluster.strandedFolders.length, isRolledBack ? 1 : 0)
    })
  }
}

test('a rollback over several terms is reported', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  const rollBack = snapshotOf(cluster)
  for (let i = 0; i < 3; i++) {
    await cluster.timeline.wait(leaderOf(cluster)!.coordinator.shards.led.get(0)!.release())
    await cluster.timeline.pass(10_000)
  }
  await publishSome(cluster, 0)
  rollBack()
  await cluster.timeline.pass(35_000)
  assert.deepEqual(lossesOf(cluster), [ROLLED_BACK])
})
