// What a topic needs in order to be safe on a node that replicates, without anybody asking for it.

import { SERVER_DEFAULTS } from '@tsq/admin/queue-settings'
import { type Broker, isKeptTopic, type Topic } from '@tsq/broker'
import type { Replication } from '@tsq/cluster'
import { type ChannelName, isEphemeralName, type TopicName } from '@tsq/protocol'

import type { Values } from './merge.ts'

interface Host {
  readonly broker: Broker
  readonly replication?: Replication | undefined
}

/**
 * Replicates the topic of a declaration, unless a lower level is stated. This must precede the
 * declaration, which goes through the catalog only for a replicated topic.
 *
 * @returns false if the topic must be replicated, and cannot be yet.
 */
export function replicateDeclared(
  { broker, replication }: Host,
  topic: Topic,
  channel: ChannelName,
  declared: Values,
): boolean {
  if (replication === undefined || topic.isEphemeral || isEphemeralName(channel)) return true
  const { durability } = topic.settings.forTopic()
  const level = durability === 'unset' ? (declared['durability'] ?? 'replicated') : durability
  return level !== 'replicated' || broker.replicated.raise(topic)
}

/**
 * Order and ids hold across nodes only in partitions. So a change that creates a topic with either
 * also partitions it, unless it states a count or a lower level of durability.
 *
 * @returns the values to add to the change.
 */
export function impliedPartitions(
  { broker, replication }: Host,
  name: TopicName,
  values: Values,
): Values {
  const catalog = replication?.coordinator?.catalog
  if (catalog === undefined || isEphemeralName(name) || isKeptTopic(name)) return {}
  if (broker.find(name) !== undefined || catalog.get(name)?.created !== undefined) return {}
  const isLower = (values['durability'] ?? 'replicated') !== 'replicated'
  if (!hasKeysOrIds(values) || isLower || 'partitions' in values) return {}
  return { partitions: SERVER_DEFAULTS.partitions }
}

function hasKeysOrIds(values: Values): boolean {
  return ['order_by', 'dedupe_by'].some((name) => (values[name] ?? 'off') !== 'off')
}
