// The names of the topics for dead letters and for finished records, and of the channel that keeps them.

import { crc32c } from '@node-rs/crc32'
import {
  type ChannelName,
  isRecordTopic,
  MAX_NAME_BYTES,
  parseTopicName,
  RECORDS_SUFFIX,
  type TopicName,
} from '@tsq/protocol'

/** The channel that retains dead letters until they are returned or dropped. */
export const KEPT = 'kept' as ChannelName
export const DEAD = '.dead'

/**
 * The topic for the dead letters of a channel. Undefined if the topic or the channel is ephemeral.
 *
 * `orders.eu`/`billing` and `orders`/`eu.billing` must get different topics, so a channel name with a dot adds a hash
 * suffix. So does a name that would be too long.
 */
export function deadTopicName(topic: string, channel: string): TopicName | undefined {
  return nameWith(topic, channel, DEAD)
}

/** Like {@link deadTopicName}, for the records of the channel's finished messages. */
export function recordTopicName(topic: string, channel: string): TopicName | undefined {
  return isRecordTopic(topic) ? undefined : nameWith(topic, channel, RECORDS_SUFFIX)
}

function nameWith(topic: string, channel: string, suffix: string): TopicName | undefined {
  const from = `${topic}.${channel}`
  if (from.includes('#')) return undefined
  const isClear = !channel.includes('.') && from.length + suffix.length <= MAX_NAME_BYTES
  if (isClear) return parseTopicName(`${from}${suffix}`)
  const sum = crc32c(`${topic}/${channel}`).toString(16).padStart(8, '0')
  const end = `-${sum}${suffix}`
  return parseTopicName(from.slice(0, MAX_NAME_BYTES - end.length) + end)
}

export function isDeadLetterTopic(topic: string): boolean {
  return topic.endsWith(DEAD)
}

/** Whether nsqd itself fills a topic, with dead letters or with finished records. */
export function isKeptTopic(topic: string): boolean {
  return isDeadLetterTopic(topic) || isRecordTopic(topic)
}
