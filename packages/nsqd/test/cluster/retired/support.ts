import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'

import { Partitioner } from '@tsq/broker'
import type { Layout } from '@tsq/cluster'

import { TOPIC } from '../simulation/clients.ts'
import type { SimulatedCluster } from '../simulation/cluster.ts'
import type { SimulatedNode } from '../simulation/node.ts'
import { leaderOf } from '../support.ts'

export const layoutOf = ({ listening }: SimulatedCluster): Layout =>
  listening[0]!.coordinator.catalog.get(TOPIC)!.layout!

export const resize = (cluster: SimulatedCluster, partitions: number): Promise<void> =>
  cluster.change({ kind: 'set', values: { partitions } })

/** The first keys of one partition. */
export function keysOf(partition: number, count: number): number[] {
  const partitioner = new Partitioner(count, 'json:/key', 'off', true)
  return Array.from({ length: 100 }, (_, key) => key).filter((key) => {
    const body = Buffer.from(JSON.stringify({ key }))
    return partitioner.partitionOf(body, 0, 0, body.length) === partition
  })
}

/** Publishes in one pipeline, on the leader of the first partition. */
export async function publish(
  cluster: SimulatedCluster,
  bodies: readonly { id: number; key: number }[],
  delayMs = 0,
): Promise<void> {
  let left = bodies.length
  const connection = homeLeader(cluster).connect({
    onOk: () => (left -= 1),
    onClosed: () => undefined,
  })
  const command = delayMs > 0 ? `DPUB ${TOPIC} ${delayMs}\n` : `PUB ${TOPIC}\n`
  for (const body of bodies) connection.send(command, JSON.stringify(body))
  assert.ok(await cluster.timeline.until(() => left === 0, 2_000), 'not acknowledged')
}

export const homeLeader = (cluster: SimulatedCluster): SimulatedNode =>
  leaderOf(cluster, layoutOf(cluster).partitions[0]!.shard)!

/** Kills the leader of the first retired partition. Returns a function that lets another node take over. */
export function loseRetired(t: TestContext, cluster: SimulatedCluster): () => void {
  const node = leaderOf(cluster, layoutOf(cluster).retired![0]!.shard)!
  assert.notEqual(node, homeLeader(cluster))
  node.kill()
  const mocks = cluster.listening.map(({ coordinator }) =>
    t.mock.method(coordinator.shards, 'mayClaim', () => false),
  )
  return () => mocks.forEach(({ mock }) => mock.restore())
}

/** Makes every node believe that one of the previous release runs. Returns a function that ends that. */
export function addOldNode(t: TestContext, { listening }: SimulatedCluster): () => void {
  const mocks = listening.map(({ coordinator }) =>
    t.mock.method(coordinator.peers, 'lacking', (name: string) =>
      name === 'homes' ? ['old'] : [],
    ),
  )
  return () => mocks.forEach(({ mock }) => mock.restore())
}
