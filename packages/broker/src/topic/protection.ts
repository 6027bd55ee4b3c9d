// What the setting `protected` covers. See docs/dev/delivery.md#protection.

import { KEPT } from '../base/dead-letter-names.ts'
import type { Channel } from '../channel/channel.ts'
import type { Position } from '../history/positions.ts'
import { sourceOfDeadLetters, type Topics } from './dead-letter-source.ts'
import type { Topic } from './topic.ts'

/**
 * Whose setting forbids discarding the messages of a topic or of one channel: `topic`, or
 * `topic/channel`. Undefined if none does. A topic is covered by any of its channels, and dead letters
 * by the channel that they came from.
 */
export function protectorOf(topics: Topics, topic: Topic, channel?: Channel): string | undefined {
  if (topic.isEphemeral || channel?.isEphemeral === true) return undefined
  const { name, settings } = topic
  if (settings.mentions('protected')) {
    if (channel === undefined && settings.forChannel().isProtected) return name
    const covering = (channel === undefined ? [...topic.channels.values()] : [channel]).find(
      (one) => one.settings.isProtected && !one.isEphemeral,
    )
    if (covering !== undefined) return `${name}/${covering.name}`
  }
  if (channel !== undefined && channel.name !== KEPT) return undefined
  const source = sourceOfDeadLetters(topics, name)
  return source && protectorOf(topics, source.topic, source.channel)
}

/** Whether a seek can discard unfinished messages. It is decided without counting, so all nodes agree. */
export function maySkip(position: Position, keepsUnread: boolean): boolean {
  return !keepsUnread && position.kind !== 'beginning'
}
