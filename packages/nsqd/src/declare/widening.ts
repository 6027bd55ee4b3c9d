import { coversFilter, filterOf, type Topic } from '@tsq/broker'
import { type ChannelName, isEphemeralName } from '@tsq/protocol'

import type { Values } from './merge.ts'

/**
 * Whether a node that misses this change would go on skipping messages that the channel now wants. The
 * catalog brings the change to the nodes of a replicated topic.
 */
export function widensFilter(topic: Topic, channel: ChannelName, change: Values): boolean {
  if (!('filter' in change) || topic.isReplicated || isEphemeralName(channel)) return false
  return !coversFilter(topic.settings.forChannel(channel).filter, filterOf(change['filter']))
}
