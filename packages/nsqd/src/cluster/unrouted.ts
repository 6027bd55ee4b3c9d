import type { Broker } from '@tsq/broker'

/** Names the topics that were partitioned but are not on this node, as after a start without `--replicate-to`. */
export function warnOfUnroutedTopics(broker: Broker): void {
  for (const topic of broker.list()) {
    if (topic.router !== undefined || !topic.settings.mentions('partitions')) continue
    if (topic.settings.forTopic().partitions === 0) continue
    topic.note(
      'warn',
      'its partitions are unavailable without the catalog in NATS: this node stores new messages itself, and order and deduplication hold only here',
    )
  }
}
