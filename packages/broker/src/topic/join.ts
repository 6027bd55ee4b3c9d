// Connects a channel of the node's own part to its counterparts in the other parts.

import type { Channel } from '../channel/channel-log.ts'
import type { ResolvedPosition } from '../history/positions.ts'
import type { TopicPart } from './part.ts'
import { JoinedChannel } from '../channel/sources/sources.ts'
import type { RemoteConsumers, RemoteSource } from '../channel/sources/remote.ts'

/**
 * Creates the channel in the adopted part if it is missing, and joins the two.
 *
 * @param start where a newly created channel starts.
 */
export function joinChannel(
  own: TopicPart,
  channel: Channel,
  adopted: TopicPart,
  start?: ResolvedPosition,
): void {
  const other = adopted.channel(channel.name, start)
  if (other.isPaused !== channel.isPaused) adopted.setChannelPaused(other, channel.isPaused)
  const joined = channel.joined ?? new JoinedChannel(channel)
  joined.add(other)
  adopted.applyTtl()
  own.channelChanged(channel)
}

/** Lets a partition on another node take turns with the logs of one of this node's own channels. */
export function joinRemote(channel: Channel, source: RemoteSource): void {
  const joined = channel.joined ?? new JoinedChannel(channel)
  joined.addRemote(source)
}

/**
 * Sets or removes a channel's consumers on other nodes. A `JoinedChannel` tells them of each turn, so
 * one of the node's own channels has one for as long as it has such consumers.
 */
export function setRemoteConsumers(channel: Channel, consumers: RemoteConsumers | undefined): void {
  channel.remoteConsumers = consumers
  if (consumers === undefined) channel.joined?.endIfAlone()
  else if (channel.dispatchTarget === channel) channel.setJoined(new JoinedChannel(channel))
}

/** Undoes {@link joinChannel}. */
export function separateChannel(channel: Channel, adopted: TopicPart): void {
  const other = adopted.channels.get(channel.name)
  if (other === undefined) return
  channel.joined?.remove(other)
  // Its subscribers may have room now.
  for (const subscriber of channel.subscribers) channel.ready(subscriber)
}
