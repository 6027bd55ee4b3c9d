import { type ChannelName, isEphemeralName } from '@tsq/protocol'

import type { Channel } from '../channel/channel.ts'
import { type ResolvedPosition, previewSeek } from '../history/positions.ts'
import type { TopicLog } from '../log/topic-log.ts'
import { type ChannelValues, channelTable } from '../settings/table.ts'
import { UnreadBytes } from '../channel/sizes/unread-bytes.ts'
import type { PartSet, PartState } from '../topic/part-state.ts'
import { PublishFailure } from './outcomes.ts'

/** The topic refuses publishes because a backlog has reached `max_depth`, or a limit on memory. */
export class TopicFull extends PublishFailure {}

/**
 * Checks that a channel would not be full at a position. If it were, it would drop the replayed messages or block all
 * publishes.
 *
 * @throws {TopicFull}
 */
export function checkRoomFrom(all: PartSet, channel: ChannelName, start: ResolvedPosition): void {
  const topic = all.own
  const { maxDepth } = topic.settings.forChannel(channel)
  if (isEphemeralName(channel) || topic.isEphemeral) return
  if (maxDepth.messages < Infinity) {
    const { messages } = previewSeek(all, start)
    if (messages >= maxDepth.messages) throw full(messages, 'messages')
  } else if (maxDepth.bytes < Infinity) {
    const like = start.sourceChannel && topic.channels.get(start.sourceChannel)
    const bytes = like?.waitingBytes() ?? bytesFrom(topic.log, start.sequenceIn(topic))
    if (bytes >= maxDepth.bytes) throw full(bytes, 'bytes')
  }

  function full(waiting: number, unit: string): TopicFull {
    const max = channelTable.maxDepth.write(maxDepth)
    const would = `${topic.name}/${channel} would have ${waiting} ${unit} waiting`
    return new TopicFull(`${would}, max_depth is ${max}: set max_depth=0 for the channel first`)
  }
}

function bytesFrom(log: TopicLog, from: number): number {
  const bytes = new UnreadBytes(log)
  while (!bytes.measure(from, log.endSequence));
  return bytes.count(from, log.endSequence)
}

export interface LimitedPart extends PartState {
  readonly fanout: { readonly unreleasedBytes: UnreadBytes }
}

/** For a durable topic. Ephemeral channels are exempt, because they drop messages instead. @throws {TopicFull} */
export function refuseWhenFull(topic: LimitedPart): void {
  const { log, channels, releasedSequence, settings } = topic
  // Unreleased messages count towards every channel's depth. Adopted messages do not.
  const held = log.countBetween(releasedSequence, log.committedSequence)
  if (channels.size === 0) refuse(topic.name, settings.forChannel(), held)
  for (const channel of channels.values()) {
    if (channel.isEphemeral) continue
    const waiting = held + channel.waitingCount
    refuse(`${topic.name}/${channel.name}`, channel.settings, waiting, channel)
  }

  function refuse(where: string, limits: ChannelValues, messages: number, channel?: Channel): void {
    const { maxDepth, whenFull } = limits
    if (whenFull !== 'refuse' && channel?.isLargestUnknown !== true) return
    let bytes = 0
    if (maxDepth.bytes < Infinity) {
      const { unreleasedBytes } = topic.fanout
      // Counting exactly may take a disk read, so it is done only if the limit is in reach.
      const needed = maxDepth.bytes - unreleasedBytes.upperBound(releasedSequence)
      bytes = channel?.waitingBytes(needed) ?? 0
      if (bytes >= needed) bytes += unreleasedBytes.count(releasedSequence, log.endSequence)
    }
    if (messages < maxDepth.messages && bytes < maxDepth.bytes) return
    const waiting = bytes > 0 ? `${bytes} bytes` : String(messages)
    const max = channelTable.maxDepth.write(maxDepth)
    const why = whenFull === 'refuse' ? '' : ', and its key index is too small for drop_largest'
    throw new TopicFull(`${where} is full: ${waiting} waiting, max_depth is ${max}${why}`)
  }
}
