// NATS refuses requests for a moment during each election. No single refusal may fail a conversion.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { TopicName } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { TOPIC } from '../simulation/clients.ts'
import { SimulatedCluster } from '../simulation/cluster.ts'
import { idsOf, publishTo, subscribe } from '../support.ts'

/** Fails the n-th request about streams or the catalog, from any node. Returns a test for whether that has happened. */
function failRequest({ nats }: SimulatedCluster, n: number): () => boolean {
  let count = 0
  const failing =
    <Args extends unknown[], Result>(request: (...args: Args) => Result) =>
    (...args: Args): Result => {
      if (++count === n) throw new Error('JetStream system temporarily unavailable')
      return request(...args)
    }
  const rejecting =
    <Args extends unknown[], Result>(request: (...args: Args) => Promise<Result>) =>
    async (...args: Args): Promise<Result> =>
      failing(request)(...args)
  const { catalog, nodes, shards } = nats
  for (const streams of [nodes, shards]) {
    streams.list = rejecting(streams.list.bind(streams))
    streams.lastOwner = rejecting(streams.lastOwner.bind(streams))
    streams.create = rejecting(streams.create.bind(streams))
  }
  catalog.firstFrom = failing(catalog.firstFrom.bind(catalog))
  catalog.put = failing(catalog.put.bind(catalog))
  return () => count >= n
}

async function grow({ listening, timeline }: SimulatedCluster): Promise<string> {
  const { operations } = listening[0]!.coordinator
  for (let i = 0; i < 20; i++) {
    const { state } = await timeline.wait(
      operations.grow(TOPIC as TopicName, { count: 1, isDryRun: false }),
    )
    if (state !== 'copying') return state
  }
  return 'copying'
}

test('a topic grows whichever request to NATS fails', async () => {
  for (let n = 1; ; n++) {
    const cluster = await SimulatedCluster.justUpgraded(SEED, 2)
    assert.ok(await publishTo(cluster, cluster.listening[1]!, { id: 1, key: 1 }))
    const hasFailed = failRequest(cluster, n)
    assert.equal(await grow(cluster).catch(String), 'done', `request ${n}`)
    if (!hasFailed()) return
    const deliveries = subscribe(cluster, ({ respond }) => respond('FIN'))
    await cluster.timeline.until(() => deliveries.length > 0, 5_000)
    assert.deepEqual(idsOf(deliveries), [1], `request ${n}`)
  }
})
