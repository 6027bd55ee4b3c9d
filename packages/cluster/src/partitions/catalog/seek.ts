import {
  checkRoomFrom,
  type Clock,
  countUnmatched,
  doAll,
  type Position,
  previewSeek,
  type ResolvedPosition,
  resolvePosition,
  type Steps,
  type Topic,
  TopicFull,
  type TopicPart,
} from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'

import type { Settings } from './changes.ts'
import type { Operation } from './entry.ts'

type Seek = Extract<Operation, { kind: 'seek' }>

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
  const { publishedMs, ...message } = place
  if (publishedMs !== undefined) return { ...seek, place: message, publishedMs }
  const ms = publishedMsOf(topic, place.id)
  return ms === undefined ? undefined : { ...seek, publishedMs: ms }
}

/** When a message was published. Undefined if this node does not have it. @throws if it cannot be read. */
export function publishedMsOf(topic: Topic, id: string): number | undefined {
  const start = doAll(resolvePosition(topic, { kind: 'message', id }))
  if (start === undefined) return undefined
  const { time, unreadable } = previewSeek(topic, start)
  if (unreadable !== undefined) throw new Error(`cannot read message ${id} - ${unreadable}`)
  return time ? Date.parse(time) : undefined
}

/** Where a seek puts its channel, in all logs of a topic or in one. Undefined if they lack the position. */
export function startOf(
  target: Topic | TopicPart,
  { channel, place, publishedMs, keepsUnread }: Seek,
): ResolvedPosition | undefined {
  const parts = 'own' in target ? target : { own: target, parts: [target] }
  let start = doAll(resolvePosition(parts, place))
  if (publishedMs !== undefined)
    start ??= doAll(resolvePosition(parts, { kind: 'time', ms: publishedMs }))
  return keepsUnread ? start?.keepingUnread(channel) : start
}

/** Says so if the seek would fill the channel up to its `max_depth` in this partition. A new channel has `settings`. */
export function* refusalOfSeek(
  part: TopicPart,
  seek: Seek,
  clock: Clock,
  settings?: Settings,
): Steps<string | undefined> {
  const start = startOf(part, seek)
  if (start === undefined || (!part.hasMaxDepth && settings === undefined)) return undefined
  const parts = { own: part, parts: [part] }
  const unmatched = yield* countUnmatched(parts, seek.channel, start, clock, settings)
  try {
    checkRoomFrom(parts, seek.channel, start, unmatched, settings)
    return undefined
  } catch (error) {
    if (error instanceof TopicFull) return error.message
    throw error
  }
}
