// The names of dead-letter topics and of the channel that keeps their messages.

import { crc32c } from '@node-rs/crc32'
import { type ChannelName, MAX_NAME_BYTES, parseTopicName, type TopicName } from '@tsq/protocol'

/** The channel that retains dead letters until they are returned or dropped. */
export const KEPT = 'kept' as ChannelName
export const DEAD = '.dead'
const KEPT_NAME_BYTES = 50

/**
 * The topic for the dead letters of a channel. Undefined if the topic or the channel is ephemeral.
 *
 * `orders.eu`/`billing` and `orders`/`eu.billing` must get different topics, so a channel name with a dot adds a hash
 * suffix. So does a name that would be too long.
 */
export function deadTopicName(topic: string, channel: string): TopicName | undefined {
  const from = `${topic}.${channel}`
  if (from.includes('#')) return undefined
  const isClear = !channel.includes('.') && from.length + DEAD.length <= MAX_NAME_BYTES
  if (isClear) return parseTopicName(`${from}${DEAD}`)
  const sum = crc32c(`${topic}/${channel}`).toString(16).padStart(8, '0')
  return parseTopicName(`${from.slice(0, KEPT_NAME_BYTES)}-${sum}${DEAD}`)
}

export function isDeadLetterTopic(topic: string): boolean {
  return topic.endsWith(DEAD)
}
