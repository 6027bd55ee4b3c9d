import type { Channel, Topic } from '@tsq/broker'

/** The messages that are waiting, in flight or deferred in a channel. */
export function countUnfinished(channel: Channel): number {
  const { depth, inFlightCount, deferredCount } = channel.stats()
  return depth + inFlightCount + deferredCount
}

/**
 * The messages that are waiting, in flight or deferred in a topic's channels, counted once per
 * channel.
 */
export function countAllUnfinished({ channels }: Topic): number {
  return [...channels.values()].reduce((sum, channel) => sum + countUnfinished(channel), 0)
}
