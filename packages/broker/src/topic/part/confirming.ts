import type { ChannelLog } from '../../channel/channel-log.ts'
import type { PartCore } from './core.ts'

/**
 * Resolves once the changes so far to some channels of a log are durable.
 *
 * @param isUrgent whether to write their checkpoints at once, instead of in the next round.
 * @throws {NotDurable}
 */
export function confirmChannels(
  part: PartCore,
  channels: readonly ChannelLog[],
  isUrgent = true,
): Promise<void> {
  const saved = channels.map(
    ({ checkpoints }) => new Promise<void>((resolve) => checkpoints.onceDurable(resolve)),
  )
  if (isUrgent)
    for (const channel of channels) if (!channel.isExiting) part.channelAwaitsSave(channel)
  return part.durability.confirm(Promise.all(saved))
}
