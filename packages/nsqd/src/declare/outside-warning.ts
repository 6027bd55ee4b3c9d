import type { Replication } from '@tsq/cluster'
import type { TopicName } from '@tsq/protocol'

/** For a topic that has been partitioned: says if nodes may still have messages of it in their own logs. */
export function outsideWarning(replication: Replication, topic: TopicName): string[] {
  const coordinator = replication.coordinator!
  const { outside = [] } = coordinator.catalog.get(topic) ?? {}
  const nodes = (replication.holdingsOf(topic).neededStreams ?? [])
    .filter(({ streamName }) => outside.includes(streamName))
    .map(({ streamName, address }) => address || streamName)
  if (coordinator.hasEarlierLog(topic)) nodes.push(coordinator.peers.self.address)
  if (nodes.length === 0) return []
  const where = [...new Set(nodes)].toSorted().join(', ')
  return [
    `any earlier messages on ${where} remain outside the partitions. They are delivered, but new ones can overtake them or reuse their ids: run "tsq cluster grow ${topic}"`,
  ]
}
