import {
  type ChannelName,
  HEADERS_KIND_BYTES,
  isEphemeralName,
  MESSAGE_BODY_OFFSET,
} from '@tsq/protocol'

import type { ChannelLog } from '../channel/channel-log.ts'
import { type ResolvedPosition, previewSeek } from '../history/positions.ts'
import type { Unmatched } from '../history/unmatched.ts'
import { BATCH_HEADER_BYTES } from '../log/batch.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { SettingOverrides } from '../settings/overrides.ts'
import { type ChannelValues, channelTable } from '../settings/table.ts'
import { UnreadBytes } from '../channel/sizes/unread-bytes.ts'
import type { Fanout } from '../part/fanout.ts'
import type { PartSet, PartState } from '../part/part-state.ts'
import { TopicFull } from '../log/outcomes.ts'
import { FullFilters } from './full-filters.ts'

const NOTHING_HELD = { messages: 0, bytes: 0 }

/**
 * Checks that a channel would not be full if it began at `start`. A full channel would drop the
 * replayed messages, or make the topic refuse all publishes. As for publishes, each partition has the
 * whole limit.
 *
 * @param unmatched what the channel's filter would skip, from `countUnmatched`.
 * @param overrides the settings of a channel that is about to be created.
 * @throws {TopicFull}
 */
export function checkRoomFrom(
  all: PartSet,
  channel: ChannelName,
  start: ResolvedPosition,
  unmatched?: ReadonlyMap<PartState, Unmatched>,
  overrides?: SettingOverrides,
): void {
  const { own, parts } = all
  checkRoomIn(
    { own, parts: parts.filter(({ kind }) => kind !== 'partition') },
    channel,
    start,
    unmatched,
    overrides,
  )
  for (const part of parts) {
    if (part.kind === 'partition')
      checkRoomIn({ own: part, parts: [part] }, channel, start, unmatched, overrides)
  }
}

function checkRoomIn(
  all: PartSet,
  channel: ChannelName,
  start: ResolvedPosition,
  unmatched: ReadonlyMap<PartState, Unmatched> | undefined,
  overrides: SettingOverrides | undefined,
): void {
  const topic = all.own
  const { maxDepth } = topic.settings.forChannel(channel, overrides)
  if (isEphemeralName(channel) || topic.isEphemeral) return
  if (maxDepth.messages < Infinity) {
    let { messages } = previewSeek(all, start)
    for (const part of all.parts) messages -= unmatched?.get(part)?.messages ?? 0
    if (messages >= maxDepth.messages) throw full(messages, 'messages')
  } else if (maxDepth.bytes < Infinity) {
    const like = start.sourceChannel && topic.channels.get(start.sourceChannel)
    const bytes =
      unmatched?.get(topic)?.matchingBytes ??
      like?.waitingBytes() ??
      bytesFrom(topic.log, start.sequenceIn(topic))
    if (bytes >= maxDepth.bytes) throw full(bytes, 'bytes')
  }

  function full(waiting: number, unit: string): TopicFull {
    const max = channelTable.maxDepth.write(maxDepth)
    const would = `${topic.name}/${channel} would have ${waiting} ${unit} waiting`
    return new TopicFull(`${would}, max_depth is ${max}: set max_depth=0 for the channel first`)
  }
}

function bytesFrom(log: TopicLog, from: number): number {
  return new UnreadBytes(log).countAll(from, log.endSequence)
}

export interface LimitedPart extends PartState {
  readonly fanout: Fanout
}

/**
 * Checks that the channel can take back a dead letter without dropping a message. A channel with
 * `when_full=refuse` never drops one, so it takes back any number.
 *
 * @param messageBytes the size of the returned message's headers and body.
 * @throws {TopicFull}
 */
export function checkRoomToReturn(
  topic: LimitedPart,
  name: ChannelName,
  messageBytes: number,
): void {
  const { log, releasedSequence, fanout } = topic
  const channel = topic.channels.get(name)
  if (channel === undefined || channel.settings.whenFull === 'refuse') return
  const { maxDepth } = channel.settings
  const count =
    channel.depth.maxDroppableCount + log.countBetween(releasedSequence, log.endSequence)
  let bytes = MESSAGE_BODY_OFFSET + HEADERS_KIND_BYTES + messageBytes
  if (maxDepth.bytes < Infinity) {
    bytes += channel.depth.maxDroppableBytes + unwrittenBytes(log, channel.cursor)
    bytes += fanout.unreleasedBytes.countAll(releasedSequence, log.endSequence)
  }
  if (count < maxDepth.messages && bytes <= maxDepth.bytes) return
  const max = channelTable.maxDepth.write(maxDepth)
  throw new TopicFull(`${topic.name}/${name} has no room for dead letters, max_depth is ${max}`)
}

/** An upper bound of the disk space that the unwritten messages from `from` on will take. */
function unwrittenBytes(log: TopicLog, from: number): number {
  let at = log.holes.skip(Math.max(from, log.segments?.endSequence ?? 0))
  let bytes = log.countBetween(at, log.endSequence) * BATCH_HEADER_BYTES
  for (let chunk; (chunk = log.chunkAt(at)) !== undefined; at = log.holes.skip(chunk.endSequence)) {
    bytes += chunk.length - chunk.offsetOf(at)
  }
  return bytes
}

/**
 * Refuses a publish to a durable topic if one of its channels is full and cannot drop messages.
 * Ephemeral channels always drop messages, so they are not checked. Neither are channels with a
 * filter; see {@link fullFiltersOf}.
 *
 * @throws {TopicFull}
 */
export function refuseWhenFull(topic: LimitedPart): void {
  const { log, channels, releasedSequence, settings } = topic
  // Messages that the topic has not yet released to its channels count towards every channel's
  // depth. The records of cancellations do not.
  const held =
    log.countBetween(releasedSequence, log.committedSequence) -
    topic.removals.countOmitted(releasedSequence, log.committedSequence)
  if (topic.fanout.isUnclaimed) refuse(topic.name, settings.forChannel(), held)
  for (const channel of channels.values()) {
    if (channel.isEphemeral || channel.filter !== undefined) continue
    const waiting = held + channel.depth.waiting
    refuse(`${topic.name}/${channel.name}`, channel.settings, waiting, channel)
  }

  function refuse(
    where: string,
    limits: ChannelValues,
    messages: number,
    channel?: ChannelLog,
  ): void {
    const { maxDepth, whenFull } = limits
    if (whenFull !== 'refuse' && channel?.isLargestUnknown !== true) return
    let bytes = 0
    if (maxDepth.bytes < Infinity) {
      const { unreleasedBytes } = topic.fanout
      // Counting the bytes exactly may take a disk read, so it is done only near the limit.
      const needed = maxDepth.bytes - unreleasedBytes.upperBound(releasedSequence)
      bytes = channel?.waitingBytes(needed) ?? 0
      if (bytes >= needed) bytes += unreleasedBytes.count(releasedSequence, log.endSequence)
    }
    if (messages < maxDepth.messages && bytes < maxDepth.bytes) return
    throw new TopicFull(describeFull(where, limits, messages, bytes))
  }
}

/** The full channels that have a filter, and so refuse only the messages that match it. */
export function fullFiltersOf(topic: LimitedPart): FullFilters | undefined {
  if (topic.isEphemeral) return undefined
  let full: FullFilters | undefined
  for (const channel of topic.channels.values()) {
    const { filter, settings } = channel
    const { maxDepth, whenFull } = settings
    if (filter === undefined || channel.isEphemeral) continue
    if (Math.min(maxDepth.messages, maxDepth.bytes) === Infinity) continue
    if (whenFull !== 'refuse' && !channel.isLargestUnknown) continue
    const held = topic.isPaused ? filter.countUnreleased() : NOTHING_HELD
    const messages = channel.depth.waiting + held.messages
    const bytes =
      maxDepth.bytes < Infinity ? channel.waitingBytes(maxDepth.bytes - held.bytes) + held.bytes : 0
    if (messages < maxDepth.messages && bytes < maxDepth.bytes) continue
    const reason = describeFull(`${topic.name}/${channel.name}`, settings, messages, bytes)
    full ??= new FullFilters()
    full.channels.push({ name: channel.name, filter, reason })
  }
  return full
}

function describeFull(
  where: string,
  { maxDepth, whenFull }: ChannelValues,
  messages: number,
  bytes: number,
): string {
  const waiting = bytes > 0 ? `${bytes} bytes` : String(messages)
  const max = channelTable.maxDepth.write(maxDepth)
  const why = whenFull === 'refuse' ? '' : ', and its key index is too small for drop_largest'
  return `${where} is full: ${waiting} waiting, max_depth is ${max}${why}`
}

/** Why the next publish would be refused for `max_depth`, if it could be. */
export function whyFull(topic: LimitedPart): string | undefined {
  try {
    if (!topic.isEphemeral) refuseWhenFull(topic)
    return fullFiltersOf(topic)?.channels[0]!.reason
  } catch (error) {
    if (error instanceof TopicFull) return error.message
    throw error
  }
}
