// Channels that belong to certain hosts. See docs/dev/delivery.md#channels-of-one-host.

import { parseChannelName, parseTopicName } from '@tsq/protocol'

const ENTRY = /^([^\s/@,]+)\/([^\s/@,]+)@([^\s/@,]+)$/

/** An entry of `--host-channel`. */
export function hostChannel(topic: string, channel: string, broadcastAddress: string): string {
  return `${topic}/${channel}@${broadcastAddress}`
}

export function hostChannelsProblem(entries: readonly string[]): string | undefined {
  const wrong = entries.find((entry) => {
    const [, topic = '', channel = ''] = ENTRY.exec(entry) ?? []
    return parseTopicName(topic) === undefined || parseChannelName(channel) === undefined
  })
  return wrong === undefined
    ? undefined
    : `must be topic/channel@host, such as clicks/archive-11@10.0.0.11, not ${JSON.stringify(wrong)}`
}

/** The channels that belong only to other hosts than this one, as `topic/channel`. */
export function foreignChannelsOf(
  entries: readonly string[],
  broadcastAddress: string,
): ReadonlySet<string> {
  const pairs = entries.map((entry) => entry.split('@') as [name: string, host: string])
  const foreign = new Set(pairs.map(([name]) => name))
  for (const [name, host] of pairs)
    if (host.toLowerCase() === broadcastAddress.toLowerCase()) foreign.delete(name)
  return foreign
}
