// Hot for topics with `track_ids`. See docs/dev/jobs.md#tracked-ids.

import type { ChannelLog } from '../channel/channel-log.ts'
import type { PartState } from '../part/part-state.ts'

/**
 * Whether a message keeps its id while it is pending in this channel.
 *
 * In a queue, only the queue's own channel does. Any other channel, such as an archiver's, reads
 * copies of the jobs, and must not stop the queue by falling behind. In a topic that no queue has
 * declared, every durable channel does. An ephemeral channel of a durable topic only watches.
 */
export function keepsIds(
  part: Pick<PartState, 'channels' | 'isEphemeral'>,
  channel: ChannelLog,
): boolean {
  if (channel.isEphemeral && !part.isEphemeral) return false
  if (channel.settings.isOfQueue === true) return true
  for (const other of part.channels.values())
    if (other.settings.isOfQueue === true && !other.isEphemeral) return false
  return true
}
