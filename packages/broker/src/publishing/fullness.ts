import { type ChannelName, isEphemeralName } from '@tsq/protocol'

import type { Channel } from '../channel/channel.ts'
import { endOfExpired } from '../channel/delivery/expiry.ts'
import { type Start, viewStart } from '../history/places.ts'
import { type ChannelValues, channelTable } from '../settings/table.ts'
import type { Topic } from '../topic.ts'
import { PublishFailure } from './outcomes.ts'

/** The topic takes no publishes now, because as much waits as `max_depth` allows. */
export class TopicFull extends PublishFailure {}

/**
 * Whether a channel may begin at a place. One that would be full there would lose what it has just got, or stop all
 * publishes.
 *
 * @throws {TopicFull}
 */
export function checkRoomFrom(topic: Topic, channel: ChannelName, start: Start): void {
  const { maxDepth } = topic.settings.forChannel(channel)
  if (isEphemeralName(channel) || topic.isEphemeral) return
  if (maxDepth.messages < Infinity) {
    const { messages } = viewStart(topic, start)
    if (messages >= maxDepth.messages) throw full(messages, 'messages')
  } else if (maxDepth.bytes < Infinity) {
    const like = start.likeChannel && topic.channels.get(start.likeChannel)
    const from = like?.cursor ?? start.sequenceIn(topic)
    const bytes =
      topic.log.diskBytesBetween(from, topic.log.endSequence) + (like?.bytesBehindCursor ?? 0)
    if (bytes >= maxDepth.bytes) throw full(bytes, 'bytes')
  }

  function full(waiting: number, unit: string): TopicFull {
    const most = channelTable.maxDepth.write(maxDepth)
    const would = `${topic.name}/${channel} would have ${waiting} ${unit} waiting`
    return new TopicFull(`${would}, max_depth is ${most}: set max_depth=0 for the channel first`)
  }
}

/** Of what no channel gets now, a topic keeps no more than `max_depth`, where all would drop the oldest. */
export function dropOldest(topic: Topic): void {
  const { channels, log, settings } = topic
  if (!topic.hasMaxDepth || topic.isHeld || topic.isEphemeral) return
  const lasting = [...channels.values()].filter(({ isEphemeral }) => !isEphemeral)
  const all = channels.size === 0 ? [settings.forChannel()] : lasting.map((one) => one.settings)
  if (all.length === 0 || all.some(({ whenFull }) => whenFull !== 'drop_oldest')) return
  const oldest = all.map(({ maxDepth }) => log.oldestOf(log.committedSequence, maxDepth))
  topic.dropHeldBelow(Math.min(...oldest))
}

/** Lets go of what no channel gets now and is older than `ttl` for all. The channels pass over it and count it. */
export function releaseExpired(topic: Topic, nowMs: number): void {
  const { channels, log, settings } = topic
  if (channels.size > 0 && !topic.isPaused) return
  const all = [...channels.values()].map((channel) => channel.settings)
  if (all.length === 0) all.push(settings.forChannel())
  const longest = Math.max(...all.map(({ ttl }) => (typeof ttl === 'number' ? ttl : Infinity)))
  const oldestMs = nowMs - longest
  let end = endOfExpired(log, log.committedSequence, nowMs, longest)
  // The time of a deferred message begins when it is due.
  const keep = (sequence: number, dueMs: number): void => {
    if (dueMs >= oldestMs && log.isThere(sequence)) end = Math.min(end, sequence)
  }
  if (log.forEachDeferred(topic.releasedSequence, keep, end)) topic.releaseTo(end)
}

/** Ephemeral topics and channels drop what they cannot keep instead. @throws {TopicFull} */
export function refuseWhenFull(topic: Topic): void {
  const { log, channels, releasedSequence, settings } = topic
  if (topic.isEphemeral) return
  // What a paused topic holds back waits for each of its channels. What was adopted does not count.
  const held = log.countBetween(releasedSequence, log.committedSequence)
  if (channels.size === 0) refuse(topic.name, settings.forChannel(), held)
  for (const channel of channels.values()) {
    if (channel.isEphemeral) continue
    const waiting = held + channel.waitingCount
    refuse(`${topic.name}/${channel.name}`, channel.settings, waiting, channel)
  }

  function refuse(where: string, limits: ChannelValues, messages: number, channel?: Channel): void {
    const { maxDepth, whenFull } = limits
    if (whenFull !== 'refuse') return
    const from = channel?.cursor ?? releasedSequence
    const ahead = maxDepth.bytes < Infinity ? log.diskBytesBetween(from, log.endSequence) : 0
    const bytes = ahead + (channel?.bytesBehindCursor ?? 0)
    if (messages < maxDepth.messages && bytes < maxDepth.bytes) return
    const waiting = bytes > 0 ? `${bytes} bytes` : String(messages)
    const most = channelTable.maxDepth.write(maxDepth)
    throw new TopicFull(`${where} is full: ${waiting} waiting, max_depth is ${most}`)
  }
}
