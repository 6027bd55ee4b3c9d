// The topic under test.

import type { ReplicatedCluster } from '@tsq/testing/cluster'

export const TOPIC = 'invoices'

const SETTINGS = { order_by: 'json:/customer', dedupe_by: 'json:/id' }
export const PARTITIONED = { partitions: 6, ...SETTINGS }

/** Sets the same order and deduplication as for a partitioned topic, but on each node. */
export async function createUnpartitioned(
  cluster: ReplicatedCluster,
  channels: readonly string[],
): Promise<void> {
  for (const node of cluster.nodes) {
    await node.createTopic(TOPIC)
    await node.configureTopic(TOPIC, SETTINGS)
    await node.createTopic(TOPIC, ...channels)
  }
}

export function createPartitioned(
  cluster: ReplicatedCluster,
  channels: readonly string[],
): Promise<void> {
  return cluster.createPartitioned(TOPIC, PARTITIONED, channels)
}
