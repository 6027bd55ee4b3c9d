// What a cluster's backup holds, on the simulated cluster.

import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'

import { BackupError } from '@tsq/cluster'
import { summarize, verifyClusterBackup } from '@tsq/cluster/backup'
import { BackupTool } from '@tsq/cluster/testing'
import { Random, SEED } from '@tsq/testing'

import { verifyBackup } from '../../src/offline/backup/restore.ts'
import { TOPIC } from '../cluster/simulation/clients.ts'
import { clusterWith, subscribe } from '../cluster/support.ts'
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

const verify = (...chunks: Buffer[]) => verifyClusterBackup(Readable.from(chunks))

test('messages that compaction moves during the backup are in it', async () => {
  const cluster = await clusterWith({ partitions: 1, order_by: 'off', dedupe_by: 'off' })
  const { nats, timeline } = cluster
  await publish(cluster, range(0, 60), 'x'.repeat(200))
  const stream = nats.shards.byName.get('0')!
  const tool = new BackupTool(nats)
  const { shards } = tool.context.transport
  const read = shards.read.bind(shards)
  const { promise: compacted, resolve: resume } = Promise.withResolvers<void>()
  // The first page ends early, and the second waits.
  shards.read = async (name, from) =>
    from === 1 ? (await read(name, from)).slice(0, 20) : compacted.then(() => read(name, from))
  const backup = tool.backUp()
  await timeline.pass(1_000)
  const { last } = stream
  subscribe(cluster, ({ id, respond }) => id % 10 === 0 || respond('FIN'))
  assert.ok(await timeline.until(() => stream.first > last - 15, 50_000))
  resume()
  const { file, report } = await timeline.wait(backup)
  assert.deepEqual(report.problems, [])

  const target = emptyCluster()
  await restore(target, file)
  await startNodes(target)
  const { ids } = await consume(target, 12_000)
  assert.deepEqual(
    ids.toSorted((a, b) => a - b),
    [0, 10, 20, 30, 40, 50],
  )
})

test('the shards are read again if the partition count changes during the backup', async () => {
  const cluster = await clusterWith({ partitions: 2 })
  const { nats, timeline } = cluster
  await publish(cluster, range(0, 10))
  const tool = new BackupTool(nats)
  const { shards } = tool.context.transport
  const read = shards.read.bind(shards)
  const { promise: resized, resolve: resume } = Promise.withResolvers<void>()
  shards.read = (name, from) =>
    name === '0' ? read(name, from) : resized.then(() => read(name, from))
  const backup = tool.backUp()
  await timeline.pass(1_000)
  assertDelivered(await consume(cluster), range(0, 10))
  await cluster.change({ kind: 'set', values: { partitions: 3 } })
  await publish(cluster, range(10, 20))
  resume()
  const { file } = await timeline.wait(backup)

  const target = emptyCluster()
  await restore(target, file)
  await startNodes(target)
  await target.timeline.pass(10_000)
  // Retries of messages from before the change find their ids in the former partitions.
  await publish(target, range(0, 20))
  assertDelivered(await consume(target), range(10, 20))
})

test('what NATS has lost is reported by the backup, and again by its restore', async () => {
  const cluster = await clusterWith({ partitions: 2 })
  await publish(cluster, range(0, 10))
  for (const node of cluster.nodes) node.kill()
  const { records, last } = cluster.nats.shards.byName.get('0')!
  records.delete(last - 1)
  cluster.nats.shards.byName.delete('1')
  const { file, report } = await backUp(cluster)
  assert.deepEqual(report.problems, [
    `NATS had lost records ${last - 1}-${last - 1} of shard 0`,
    `NATS lacked partition 1 of topic ${TOPIC}, in shard 1`,
  ])
  assert.deepEqual((await restore(emptyCluster(), file)).problems, report.problems)
  cluster.nats.catalog.values.clear()
  assert.match((await backUp(cluster)).report.problems[1]!, /the catalog lacked topic/)
})

test('a backup fails rather than omit a shard that it cannot read, or find no cluster', async () => {
  const cluster = await clusterWith({ partitions: 2 })
  for (const node of cluster.nodes) node.kill()
  cluster.nats.shards.leaderless.add('1')
  await assert.rejects(backUp(cluster), /cannot read shard 1: its stream has no leader/)
  await assert.rejects(backUp(emptyCluster()), /no streams of this cluster; check --cluster-name/)
})

test('a backup is read in any chunks, and refused if it is cut, extended or changed anywhere', async () => {
  const cluster = await clusterWith({ partitions: 2 })
  await publish(cluster, range(0, 5))
  const { file, report } = await backUp(cluster)
  assert.deepEqual(report.partitionedTopics, [TOPIC])
  const random = new Random(SEED)
  for (let i = 0; i < 100; i++) {
    const at = i < 30 ? i : random.below(file.length)
    const saved = summarize(await verify(file.subarray(0, at), file.subarray(at)))
    assert.deepEqual({ ...saved, nodeStreams: 0 }, report)
    await assert.rejects(verify(file.subarray(0, at)), BackupError)
    const changed = Buffer.from(file)
    changed[at]! ^= 1 << random.below(8)
    await assert.rejects(verify(changed), BackupError)
  }
  await assert.rejects(verify(file, Buffer.of(0)), /data after its end/)
  await assert.rejects(verifyBackup(Readable.from([file])), /restore it with --replicate-to/)
})
