// What `tsq status` and the web UI's overview say once a backup has replaced what NATS had lost.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MemoryCatalog } from '@tsq/cluster/testing'

import { TOPIC } from '../cluster/simulation/clients.ts'
import type { SimulatedCluster } from '../cluster/simulation/cluster.ts'
import { clusterWith } from '../cluster/support.ts'
import { findingsOf } from '../support/status.ts'
import { assertDelivered, backUp, consume, publish, range, restore } from './support.ts'

function errorsOf({ listening }: SimulatedCluster): string[] {
  const errors = findingsOf(listening).filter(({ level }) => level === 'error')
  return [...new Set(errors.map(({ code }) => code))].toSorted()
}

function dropCopies({ listening }: SimulatedCluster): void {
  for (const { files, replication } of listening)
    for (const folder of replication.cluster.strandedFolders) files.removeFolder(folder)
}

async function loseShards({ nats, timeline }: SimulatedCluster): Promise<void> {
  nats.shards.byName.clear()
  await timeline.pass(20_000)
}

test('a loss is a notice once all topics of the shard are restored, and the next loss is an error', async () => {
  const cluster = await clusterWith({ partitions: 2 })
  // This puts both topics into the same shards.
  cluster.nats.shards.lacksThirdServer = true
  await cluster.change({ kind: 'set', values: { partitions: 2 } }, 'other')
  cluster.nats.shards.lacksThirdServer = false
  await publish(cluster, range(0, 10))
  const { file } = await backUp(cluster)
  await loseShards(cluster)

  await restore(cluster, file, { replaces: true, topics: [TOPIC] })
  assert.deepEqual(errorsOf(cluster), ['MESSAGES_LOST', 'STRANDED_COPY'])
  await restore(cluster, file, { replaces: true, topics: ['other'] })
  // The copies may have messages that are newer than the backup.
  assert.deepEqual(errorsOf(cluster), ['STRANDED_COPY'])
  dropCopies(cluster)
  assertDelivered(await consume(cluster), range(0, 10))
  assert.deepEqual(errorsOf(cluster), [])
  const lost = findingsOf(cluster.listening).find(({ code }) => code === 'MESSAGES_LOST')
  assert.match(lost!.cause, /A backup has been restored since/)

  await loseShards(cluster)
  assert.ok(errorsOf(cluster).includes('MESSAGES_LOST'))
})

test('a restore ends the errors of nodes that have started on an empty NATS', async () => {
  const cluster = await clusterWith({ partitions: 2 })
  await publish(cluster, range(0, 10))
  const { file } = await backUp(cluster)
  const { listening, nats } = cluster
  for (const node of listening) node.kill()
  nats.nodes.byName.clear()
  nats.catalog = new MemoryCatalog()
  for (const node of listening) cluster.restart(node)
  await loseShards(cluster)
  dropCopies(cluster)
  assert.ok(errorsOf(cluster).includes('MESSAGES_LOST'))
  await restore(cluster, file)
  assertDelivered(await consume(cluster), range(0, 10))
  assert.deepEqual(errorsOf(cluster), [])
})

test('records that were lost inside a shard are a notice once its topics are restored', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  const { nats, timeline } = cluster
  const restartAll = async (): Promise<void> => {
    const { listening } = cluster
    for (const node of listening) node.kill()
    for (const node of listening) cluster.restart(node)
    await timeline.pass(30_000)
  }
  await publish(cluster, range(0, 10))
  const { file } = await backUp(cluster)
  const { records, last } = nats.shards.byName.get('0')!
  records.delete(last - 1)
  await restartAll()
  assert.ok(errorsOf(cluster).includes('MESSAGES_LOST'))

  await restore(cluster, file, { replaces: true })
  dropCopies(cluster)
  await timeline.pass(5_000)
  assert.deepEqual(errorsOf(cluster), [])
  // Neither the next leader nor the next backup may take the same gap for a new loss.
  nats.shards.lacksThirdServer = true
  await cluster.change({ kind: 'set', values: { partitions: 1 } }, 'later')
  nats.shards.lacksThirdServer = false
  await restartAll()
  assert.deepEqual(errorsOf(cluster), [])
  for (const { replication } of cluster.listening) assert.equal(replication.totals.lostRecords, 0)
  assert.deepEqual((await backUp(cluster)).report.problems, [])

  await publish(cluster, range(10, 20))
  records.delete(nats.shards.byName.get('0')!.last - 1)
  await restartAll()
  assert.ok(errorsOf(cluster).includes('MESSAGES_LOST'))
})
