import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { clusterWith, publishTo } from '../../support.ts'
import { type Outage, OUTAGES, runOutage } from './scenario.ts'

for (const outage of Object.keys(OUTAGES) as Outage[]) {
  test(`all machines lose power, and ${outage}`, async () => {
    assert.deepEqual(await runOutage(SEED, outage), [])
  })
}

test('a node restores its own shards before it becomes a standby', async () => {
  const flags = { replicateStandby: true }
  const cluster = await clusterWith({ partitions: 2 }, flags)
  const { timeline, nodes } = cluster
  assert.ok(await publishTo(cluster, nodes[0]!, { id: 1, key: 1 }))
  for (const node of nodes) node.kill()
  const [quick, slow] = nodes.slice(0, 2).map((node) => cluster.restart(node, flags))
  assert.ok(await timeline.until(() => cluster.listening.length === 2, 10_000))
  slow!.link.readDelayMs = 4_000
  const { shards } = slow!.coordinator
  assert.ok(await timeline.until(() => shards.standbys!.length > 0, 120_000))
  assert.deepEqual(
    [...shards.status, ...quick!.coordinator.shards.status].map(({ isServing }) => isServing),
    [true, true],
  )
})
