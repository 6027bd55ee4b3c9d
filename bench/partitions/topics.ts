// The benchmarks' topics. Each has one channel that nobody reads.

import type { ReplicatedCluster } from '@tsq/testing/cluster'

const CHANNELS = ['unread']
/** Ends a run that is stuck. */
export const STUCK_MS = 300_000

/** An ordered and deduplicated topic. */
export function createPartitioned(
  cluster: ReplicatedCluster,
  topic: string,
  partitions: number,
): Promise<void> {
  const settings = { partitions, order_by: 'json:/customer', dedupe_by: 'json:/id' }
  return cluster.createPartitioned(topic, settings, CHANNELS)
}

/** @throws unless the topic's channel holds exactly this many messages on all nodes together. */
export async function verifyDepth(
  cluster: ReplicatedCluster,
  topic: string,
  expected: number,
): Promise<void> {
  let depth = 0
  const holdsAll = async (): Promise<boolean> => {
    const all = await Promise.all(cluster.nodes.map((node) => node.topic(topic)))
    depth = all.reduce((sum, stats) => sum + (stats?.channels[0]?.depth ?? 0), 0)
    return depth === expected
  }
  try {
    await cluster.until(`${topic} holds ${expected} messages`, holdsAll, STUCK_MS)
  } catch (cause) {
    throw new Error(`${topic} holds ${depth} messages; ${expected} were acknowledged`, { cause })
  }
}
