import assert from 'node:assert/strict'
import { describe, it } from 'node:test'

import { TOPIC } from '../simulation/clients.ts'
import type { SimulatedCluster } from '../simulation/cluster.ts'
import { clusterWith, leaderOf, publishTo, subscribe } from '../support.ts'

const KEYS = 12

async function publishUnderEachKey(cluster: SimulatedCluster): Promise<void> {
  for (let key = 0; key < KEYS; key++)
    assert.ok(await publishTo(cluster, cluster.listening[0]!, { id: 1, key }))
}

async function countDeliveries(cluster: SimulatedCluster): Promise<number> {
  const deliveries = subscribe(cluster, ({ respond }) => respond('FIN'))
  await cluster.timeline.pass(3_000)
  return deliveries.length
}

describe('one id under many keys, without track_ids', () => {
  for (const replicateStandby of [false, true]) {
    it(`is stored once for each key, through a failover ${replicateStandby ? 'with' : 'without'} a standby`, async () => {
      const cluster = await clusterWith({ partitions: 3 }, { replicateStandby })
      await publishUnderEachKey(cluster)
      await publishUnderEachKey(cluster)
      await cluster.timeline.pass(10_000)
      const { layout } = cluster.listening[0]!.coordinator.catalog.get(TOPIC)!
      leaderOf(cluster, layout!.partitions[0]!.shard)!.kill()
      await cluster.timeline.pass(10_000)
      await publishUnderEachKey(cluster)
      assert.equal(await countDeliveries(cluster), KEYS)
    })
  }

  it('is stored once in a single partition', async () => {
    const cluster = await clusterWith({ partitions: 1 })
    await publishUnderEachKey(cluster)
    assert.equal(await countDeliveries(cluster), 1)
  })

  it('is still a duplicate under its own key after track_ids has changed', async () => {
    const cluster = await clusterWith({ partitions: 3 })
    for (const value of ['yes', 'no', 'yes']) {
      await publishUnderEachKey(cluster)
      await cluster.change({ kind: 'set', values: { track_ids: value } })
    }
    assert.equal(await countDeliveries(cluster), KEYS)
  })
})
