// A cluster's backup has all replicated data, or says what it lacks.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { BackupTool } from '@tsq/cluster/testing'
import { CLUSTER_TOPIC, idsOf, publishTo, SimulatedCluster, subscribe } from '@tsq/nsqd/testing'
import { SEED } from '@tsq/testing'

import { coverageNotes } from '../../src/backup/coverage.ts'

const NO_DISCOVERY = { lookupds: [], nsqdSecretFile: '', nsqdCaFile: '' }

async function backUp({ nats, timeline }: SimulatedCluster) {
  const { file, report } = await timeline.wait(new BackupTool(nats).backUp(), 60_000)
  return { file, report, notes: (await coverageNotes(NO_DISCOVERY, report)).join('\n') }
}

async function deliveredBy(cluster: SimulatedCluster): Promise<number[]> {
  const deliveries = subscribe(cluster, ({ respond }) => respond('FIN'))
  await cluster.timeline.pass(5_000)
  return idsOf(deliveries)
}

async function releasedWithMessage() {
  const cluster = new SimulatedCluster(SEED)
  const node = cluster.add(undefined, undefined, { isReleased: true })
  await cluster.timeline.pass(5_000)
  assert.ok(await publishTo(cluster, node, { id: 1, key: 1 }))
  await cluster.timeline.pass(3_000)
  return { cluster, node }
}

test('a cluster without any topic can be backed up', async () => {
  const { report } = await backUp(await SimulatedCluster.start(SEED, 1, 0, false))
  assert.deepEqual([report.partitionedTopics, report.problems, report.nodeStreams], [[], [], 0])
})

test('it names the streams of 0.9.0, and has their messages once they have moved', async () => {
  const { cluster, node } = await releasedWithMessage()
  assert.match((await backUp(cluster)).notes, /lacks .* still in 1 stream from tsq 0\.9\.0/)
  await cluster.timeline.wait(node.stop())
  cluster.restart(node)
  assert.ok(await cluster.timeline.until(() => cluster.nats.nodes.byName.size === 0, 60_000))
  const { file, report, notes } = await backUp(cluster)
  assert.deepEqual([report.partitionedTopics, report.otherTopics], [[CLUSTER_TOPIC], []])
  assert.doesNotMatch(notes, /lacks|node's backup/)

  const target = await SimulatedCluster.start(SEED, 2, 0, false)
  await target.timeline.wait(new BackupTool(target.nats).restore(file), 60_000)
  assert.deepEqual(await deliveredBy(target), [1])
})

test("the replicated logs in a node's backup from 0.9.0 move to their leaders by themselves", async () => {
  const { node } = await releasedWithMessage()
  const restored = node.files.afterKill()
  // A node's backup leaves out only this.
  restored.remove('/data/topics/.home')
  const target = await SimulatedCluster.start(SEED, 2, 0, false)
  const added = target.add(7, restored)
  await target.timeline.pass(20_000)
  added.kill()
  await target.timeline.pass(15_000)
  assert.deepEqual(await deliveredBy(target), [1])
})
