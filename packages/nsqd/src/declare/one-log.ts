// A queue is one log. See docs/dev/jobs.md#a-queue-is-one-log.

import { type Broker, isOfQueue } from '@tsq/broker'
import type { Replication } from '@tsq/cluster'
import { type ChannelName, isEphemeralName, type TopicName } from '@tsq/protocol'

import type { Values, Wanted } from './merge.ts'

interface Host {
  readonly broker: Broker
  readonly replication?: Replication | undefined
}

/**
 * Whether this node would take the jobs of a declaration into a log of its own. A node that must
 * replicate them and cannot takes none.
 */
export function staysLocal(
  { broker, replication }: Host,
  topic: TopicName,
  channel: ChannelName,
  declared: Values,
): boolean {
  if (replication?.isReplicated(topic) === true) return false
  if (isEphemeralName(topic) || isEphemeralName(channel)) return true
  const { durability } = broker.settingsOf(topic).forTopic()
  const level = durability === 'unset' ? declared['durability'] : durability
  return level ? level !== 'replicated' : replication === undefined
}

/**
 * Takes out of a queue's declaration what belongs to several logs: further partitions, and a stored
 * share of its rate. A refusal would keep the application from starting.
 */
export function asOneLog(wanted: Wanted, warnings: string[]): Wanted {
  const { settings, defaults } = wanted
  if (!isOfQueue({ ...defaults, ...settings })) return wanted
  if (isSpread(settings))
    warnings.push(`partitions=${settings['partitions']} is not applied: a queue has one partition`)
  return {
    ...wanted,
    settings: { rate_nodes: null, ...lowered(settings) },
    defaults: lowered(defaults),
  }
}

function lowered(values: Values): Values {
  return isSpread(values) ? { ...values, partitions: 1 } : values
}

function isSpread(values: Values): boolean {
  return Number(values['partitions']) > 1
}
