// A topic can be partitioned according to its settings on disk, while the catalog does not provide its partitions.

import type { Broker, Topic } from '@tsq/broker'

/** Why publishes are refused after NATS has lost the catalog. */
export function lostPartitions({ name, settings }: Topic): string {
  const command = `tsq topic set ${name} partitions=${settings.forTopic().partitions}`
  return `the catalog in NATS lacks the partitions of topic ${name}: restore its backup, or run "${command}" to start with new ones`
}

/** Undefined unless the topic's partitions are missing on this node. */
export function missingPartitions(broker: Broker, topic: Topic): string | undefined {
  if (topic.router !== undefined || !topic.settings.isPartitioned) return undefined
  const refusal = broker.replicated.refusalOf(topic)
  return refusal === undefined
    ? `topic ${topic.name} was deleted in the cluster: this node stores new messages itself, and order and deduplication hold only here`
    : `publishes are refused: ${refusal}`
}

export function warnOfMissingPartitions(broker: Broker): void {
  for (const topic of broker.list()) {
    const warning = missingPartitions(broker, topic)
    if (warning !== undefined) topic.logger.warn(warning, { about: 'loss' })
  }
}
