// Other job systems divide jobs among named queues, so people take a queue's `channel` for one.

import { DECLARED, decodeDeclared, isOfQueue, type Topic } from '@tsq/broker'
import { type ChannelName, isEphemeralName } from '@tsq/protocol'

import { INITIAL } from './declared-record.ts'

/** The topic's other durable channels of queues, if a declaration is about to create this durable one. */
export function queuesBesideNew(topic: Topic, channel: ChannelName): ChannelName[] {
  const overrides = topic.settings.view().channels
  const declaredFor = (name: string) => decodeDeclared(overrides[name]?.[DECLARED])
  const isNew = !topic.channels.has(channel) || INITIAL in declaredFor(channel)
  if (!isNew || isEphemeralName(channel)) return []
  return [...topic.channels.keys()]
    .filter((name) => name !== channel && !isEphemeralName(name))
    .filter((name) => isOfQueue(declaredFor(name)))
    .toSorted()
}

/** @param others from {@link queuesBesideNew}, before the declaration was applied. */
export function secondChannelWarning(
  { name, settings }: Topic,
  channel: ChannelName,
  others: readonly ChannelName[],
): string[] {
  // Channels that both have filters divide the jobs on purpose.
  const hasFilter = (one: ChannelName): boolean => settings.forChannel(one).filter.length > 0
  const other = others.find((one) => !hasFilter(one) || !hasFilter(channel))
  if (other === undefined) return []
  return [
    `queue ${name} now has channel ${channel} beside ${other}. Each channel gets every job, so a job runs once in each, and piles up in one without workers. ` +
      `To divide jobs, use queues with different names, or priorities. To run each job once, give every instance the same channel, also those that only add, ` +
      `and remove the other with "tsq channel delete ${name} <channel>"`,
  ]
}
