import { isRecordTopic, RECORDS_SUFFIX } from '@tsq/protocol'

import { DEAD, deadTopicName, isKeptTopic, recordTopicName } from '../base/dead-letter-names.ts'
import type { Channel } from '../channel/channel.ts'
import type { Topic } from './topic.ts'
import { type DeadLimits, NO_DEAD_LIMITS, recordLimitsOf } from '../settings/dead-limits.ts'

export interface Topics {
  find(name: string): Topic | undefined
  list(): Topic[]
}

const HASH_SUFFIX = /-[\da-f]{8}$/

/** The channel whose dead letters or records go to the topic of this name; undefined if there is none. */
export function sourceOfDeadLetters(
  topics: Topics,
  name: string,
): { topic: Topic; channel: Channel } | undefined {
  const suffix = isRecordTopic(name) ? RECORDS_SUFFIX : DEAD
  const nameOf = isRecordTopic(name) ? recordTopicName : deadTopicName
  if (!name.endsWith(suffix)) return undefined
  const from = name.slice(0, -suffix.length)
  // A name with a hash is cut short, or has a dot in the channel's name.
  const start = from.replace(HASH_SUFFIX, '')
  const candidates =
    start === from
      ? [topics.find(from.slice(0, from.lastIndexOf('.')))]
      : topics.list().filter((one) => start.startsWith(one.name.slice(0, start.length)))
  for (const topic of candidates.filter((one) => one !== undefined)) {
    for (const channel of topic.channels.values()) {
      if (nameOf(topic.name, channel.name) === name) return { topic, channel }
    }
  }
  return undefined
}

/**
 * The topic whose messages end up in the topic of this name, as dead letters or records, or as dead
 * letters of those. Their channel may have been deleted. Undefined if no such topic is open.
 */
export function originOf(topics: Topics, name: string): Topic | undefined {
  if (!isKeptTopic(name)) return undefined
  const source = sourceOfDeadLetters(topics, name)?.topic ?? sourceByName(topics, name)
  return source && (originOf(topics, source.name) ?? source)
}

function sourceByName(topics: Topics, name: string): Topic | undefined {
  const from = name.slice(0, -(isRecordTopic(name) ? RECORDS_SUFFIX : DEAD).length)
  const dot = from.lastIndexOf('.')
  return dot === -1 || HASH_SUFFIX.test(from) ? undefined : topics.find(from.slice(0, dot))
}

function deadLimitsOf(
  topic: Topic,
  { name, settings }: Pick<Channel, 'name' | 'settings'>,
): DeadLimits {
  const { maxDead, keepDeadForMs, keepFinished, alertAfterMs: waitMs } = settings
  const droppedTo = keepFinished === 'off' ? undefined : recordTopicName(topic.name, name)
  const alertAfterMs = waitMs === 'unset' || waitMs === Infinity ? undefined : waitMs
  return { maxDead, keepDeadForMs, droppedTo, alertAfterMs }
}

/** Dropping or returning a dead letter must be as durable as a change to the topic that it came from. */
function passLevel(source: Topic, dead: Topic): void {
  const { kept, ackAfter } = source.own.level
  if (kept !== 'memory' && ackAfter === 'fsync' && !dead.own.isReplicated) dead.own.markEvents()
}

/**
 * Passes the limits on dead letters and records from channels to the topics that keep them. Call it when a topic
 * of either kind is opened or deleted, and when its settings or channels change.
 *
 * @param channels those of `topic` that may have changed.
 */
export function passDeadLimits(
  topics: Topics,
  topic: Topic,
  channels: Iterable<Channel> = topic.channels.values(),
): void {
  const source = sourceOfDeadLetters(topics, topic.name)
  if (source !== undefined) {
    const { settings } = source.channel
    topic.limitDeadLetters(
      isRecordTopic(topic.name)
        ? recordLimitsOf(settings)
        : deadLimitsOf(source.topic, source.channel),
    )
    if (!isRecordTopic(topic.name)) passLevel(source.topic, topic)
  }
  for (const { name, settings, isExiting } of channels) {
    const dead = topics.find(deadTopicName(topic.name, name) ?? '')
    dead?.limitDeadLetters(isExiting ? NO_DEAD_LIMITS : deadLimitsOf(topic, { name, settings }))
    if (dead !== undefined) passLevel(topic, dead)
    const records = topics.find(recordTopicName(topic.name, name) ?? '')
    records?.limitDeadLetters(isExiting ? NO_DEAD_LIMITS : recordLimitsOf(settings))
    // The records outlive a deleted channel, whose backlog gets none.
    if (isExiting) for (const { kept } of records?.parts ?? []) kept?.noteGap()
  }
}
