// What a replica stream provably held. A node that loses its stream discards exactly that, and nothing else.

import type { ClosedTopic } from '@tsq/broker'

import type { ReplicationSource, SourceTopic } from './source.ts'
import type { StreamIndex, TopicIndex } from './stream-index.ts'

/** The stream held every pending message of a topic below `end`, for these channels. */
export interface TopicCoverage {
  /** Undefined if `.home` does not say. The topic's epoch alone then identifies it. */
  readonly name: string | undefined
  readonly end: number
  /** Channel epochs by name. An epoch is undefined if `.home` does not say, and then matches any. */
  readonly channels: ReadonlyMap<string, number | undefined>
}

export interface Coverage {
  /** By topic epoch. */
  readonly topics: ReadonlyMap<number, TopicCoverage>
  /** The coverage is valid only if the stream's next reader gets all records up to this one. */
  readonly lastRecord: number
}

/** Whether the stream holds all pending messages of a topic. It does not during the initial sync or a replay of local history. */
export function isCovered(streamIndex: StreamIndex, topic: SourceTopic): boolean {
  const topicIndex = streamIndex.topics.get(topic.epoch)
  if (!streamIndex.hasAll || topicIndex?.state === undefined) return false
  if (streamIndex.incomplete.has(topic.epoch)) return false
  return streamIndex.missing(topic, topicIndex.end).length === 0
}

export function topicCoverage(name: string | undefined, topicIndex: TopicIndex): TopicCoverage {
  const channels = [...topicIndex.channels].map(
    ([key, location]) => [key, location.channelEpoch] as const,
  )
  return { name, end: topicIndex.end, channels: new Map(channels) }
}

/** The current coverage of open topics. */
export function coverageOf(streamIndex: StreamIndex, source: ReplicationSource): Coverage {
  const topics = new Map<number, TopicCoverage>()
  for (const topic of source.topics()) {
    if (!isCovered(streamIndex, topic)) continue
    topics.set(topic.epoch, topicCoverage(topic.name, streamIndex.topics.get(topic.epoch)!))
  }
  return { topics, lastRecord: streamIndex.last }
}

/**
 * Settles the local messages that the stream's next owner delivers.
 *
 * @param isContinuous whether the topic has been replicated ever since the coverage was recorded. Later messages are then either
 * in the stream or were never acknowledged.
 */
export function discardCovered(
  topic: ClosedTopic,
  coverage: Coverage,
  isContinuous: boolean,
): void {
  const { name, epoch } = topic.folder
  const covered = coverage.topics.get(epoch)
  if (covered === undefined || (covered.name ?? name) !== name) return
  const end = isContinuous ? topic.end() : covered.end
  topic.dropSchedules(end)
  if (topic.checkpoints.size === 0 && covered.channels.size === 0) topic.settleUnreleased(end)
  for (const [channel, checkpoint] of topic.checkpoints) {
    if (!covered.channels.has(channel)) continue
    const isSameChannel =
      checkpoint === undefined
        ? isContinuous
        : checkpoint.epoch === (covered.channels.get(channel) ?? checkpoint.epoch)
    if (isSameChannel) topic.settleChannel(channel, end)
  }
}
