// The topic under test.

import type { ReplicatedCluster } from '@tsq/testing/cluster'

export const TOPIC = 'invoices'

/** Six partitions, the one partition that a replicated topic gets by itself, or a log on each node. */
export type Layout = 'partitions' | 'home' | 'local'

const SETTINGS = { order_by: 'json:/customer', dedupe_by: 'json:/id' }
export const PARTITIONED = { partitions: 6, ...SETTINGS }

export function createPartitioned(
  cluster: ReplicatedCluster,
  channels: readonly string[],
): Promise<void> {
  return cluster.createPartitioned(TOPIC, PARTITIONED, channels)
}

/** The layout `local` needs nodes that do not replicate the topic. */
export async function createTopic(
  cluster: ReplicatedCluster,
  layout: Layout,
  channels: readonly string[],
): Promise<void> {
  if (layout === 'partitions') return createPartitioned(cluster, channels)
  for (const node of layout === 'home' ? cluster.nodes.slice(0, 1) : cluster.nodes) {
    await node.createTopic(TOPIC)
    await node.configureTopic(TOPIC, SETTINGS)
    await node.createTopic(TOPIC, ...channels)
  }
}
