import { doAll, type Position, previewSeek, resolvePosition, type Topic } from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'

import type { Operation } from './entry.ts'

/** A seek that every partition can apply. Undefined if the position names a channel or a message that this node does not have. @throws if that message cannot be read. */
export function seekOf(
  topic: Topic,
  channel: ChannelName,
  place: Position,
  keepsUnread: boolean,
): Operation | undefined {
  const seek = { kind: 'seek', channel, place, keepsUnread } as const
  if (place.kind === 'channel') return topic.channels.has(place.name) ? seek : undefined
  if (place.kind !== 'message') return seek
  const start = doAll(resolvePosition(topic, place))
  if (start === undefined) return undefined
  const { time, unreadable } = previewSeek(topic, start)
  if (unreadable !== undefined) throw new Error(`cannot read message ${place.id} - ${unreadable}`)
  return time ? { ...seek, publishedMs: Date.parse(time) } : undefined
}
