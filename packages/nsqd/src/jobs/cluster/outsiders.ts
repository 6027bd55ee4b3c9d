// A node without replication knows other nodes only from discovery, where anyone can register. It
// therefore sends those nodes neither requests nor the caller's secret.

import type { NodeHost } from '../host.ts'

export const NO_NATS = 'this nsqd has not reached NATS yet'

/**
 * A sentence for each node that may have a topic without replication, and cannot be asked. Without a
 * topic, every such node is named.
 */
export async function outsidersOf(
  { replication, lookupds }: Pick<NodeHost, 'replication' | 'lookupds'>,
  topic: string | undefined,
): Promise<string[]> {
  if (replication !== undefined && replication.coordinator?.peers.others.length !== 0)
    return ['the other nodes were not asked, because the topic is local']
  const { running, departed, isComplete } = await lookupds.otherNodes(topic)
  return [
    ...running.map((node) => `${node} was not asked, because the nodes do not replicate`),
    ...departed.map((node) => `${node} has left; if it is gone for good, run "tsq forget ${node}"`),
    ...(isComplete ? [] : ['no nsqlookupd can list all nodes now']),
  ]
}
