import type { Topic } from '@tsq/broker'

import type { Member } from '../conversion/messages.ts'

/** The channels that have been named, so that each attempt does not name them again. */
const named = new WeakMap<Topic, Set<string>>()

/**
 * Names the channels that only some of a topic's nodes have. Such a channel has read the messages of
 * those nodes alone, and will get those of all nodes.
 */
export function warnOfPartialChannels(topic: Topic, members: readonly Member[]): void {
  const used = members.filter(({ report }) => report.topic !== undefined && report.isUsed)
  const hostsOf = new Map<string, string[]>()
  for (const { address, report } of used)
    for (const { name } of report.topic!.channels) hostsOf.getOrInsert(name, []).push(address)
  const known = named.getOrInsert(topic, new Set())
  for (const [channel, hosts] of hostsOf) {
    if (hosts.length === used.length || known.has(channel)) continue
    known.add(channel)
    topic.logger.warn(
      `channel ${channel} has read only the messages of ${hosts.join(', ')}. Once the topic has one leader, it gets those of all nodes`,
      { about: 'cluster' },
    )
  }
}
