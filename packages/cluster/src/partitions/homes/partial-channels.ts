// A channel that only some of a topic's nodes have has read the messages of those nodes alone. Once the
// topic has one leader, it gets those of all nodes, and that cannot be undone.

import { type Topic, wantsReplica } from '@tsq/broker'

import type { Member } from '../conversion/messages.ts'
import { ResizeFailed } from '../errors.ts'

/** The channels that have been named, so that each attempt does not name them again. */
const named = new WeakMap<Topic, Set<string>>()

/** Each such channel, with the addresses of its nodes. */
function partialChannels(members: readonly Member[]): [channel: string, hosts: string[]][] {
  const used = members.filter(({ report }) => report.topic !== undefined && report.isUsed)
  const hostsOf = new Map<string, string[]>()
  for (const { address, report } of used)
    for (const { name } of report.topic!.channels) hostsOf.getOrInsert(name, []).push(address)
  return [...hostsOf].filter(([, hosts]) => hosts.length < used.length)
}

export function warnOfPartialChannels(topic: Topic, members: readonly Member[]): void {
  const known = named.getOrInsert(topic, new Set())
  for (const [channel, hosts] of partialChannels(members)) {
    if (known.has(channel)) continue
    known.add(channel)
    topic.logger.warn(
      `channel ${channel} has read only the messages of ${hosts.join(', ')}. Once the topic has one leader, it gets those of all nodes`,
      { about: 'cluster' },
    )
  }
}

/** @throws {ResizeFailed} if only this node's flag would change such a channel of a topic that others keep local. */
export function checkNotLocal({ name, settings, own }: Topic, members: readonly Member[]): void {
  const local = members.filter(({ report }) => report.isLocal).map(({ address }) => address)
  const [channel] = partialChannels(members)[0] ?? []
  if (local.length === 0 || channel === undefined || wantsReplica(name, settings, own.level)) return
  throw new ResizeFailed(
    `it is local on ${local.join(', ')}, and its channel ${channel} would get the messages of all nodes. Give all nodes the same --replicated-topics, or run "tsq topic set ${name} durability=replicated"`,
  )
}
