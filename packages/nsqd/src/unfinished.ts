import type { Channel, Topic } from '@tsq/broker'

/** The messages that are waiting, in flight or deferred in a channel. */
export function countUnfinished(channel: Channel): number {
  const { depth, inFlightCount, deferredCount } = channel.stats()
  return depth + inFlightCount + deferredCount
}

/** Whether all unfinished messages of a local topic are in the log that its schedules have in a shard. */
export function hasOnlyScheduled({ router, parts }: Topic): boolean {
  if (router !== undefined || !parts.some(({ kind }) => kind === 'partition')) return false
  return parts
    .filter(({ kind }) => kind !== 'partition')
    .every(
      (part) =>
        part.stats().depth === 0 &&
        part.channels.values().every(({ pendingCount }) => pendingCount === 0),
    )
}

/**
 * The messages that are waiting, in flight or deferred in a topic's channels, counted once per
 * channel.
 */
export function countAllUnfinished({ channels }: Topic): number {
  return channels.values().reduce((sum, channel) => sum + countUnfinished(channel), 0)
}

/** The schedules that a queue stores in the logs of this node. */
export function countSchedules({ parts }: Topic): number {
  return parts.reduce((sum, { schedules }) => sum + (schedules?.count ?? 0), 0)
}
