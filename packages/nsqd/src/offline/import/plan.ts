// Decides what to import: what NSQ would deliver if it were started again.

import path from 'node:path'

import { isEphemeralName, parseTopicName, type TopicName } from '@tsq/protocol'

import { type Fingerprints, takeFingerprints } from './nsq/fingerprints.ts'
import { describeMissing } from './nsq/missing-files.ts'
import {
  type DiskQueue,
  findQueues,
  METADATA_FILE,
  type NsqChannel,
  readMetadata,
  unreadBytes,
  unreadNames,
} from './nsq/queue-files.ts'
import type { TopicSource } from './records.ts'

export interface TopicPlan {
  readonly name: TopicName
  readonly isPaused: boolean
  readonly channels: NsqChannel[]
  /** Their `files` are imported. */
  readonly queues: DiskQueue[]
}

export interface ImportPlan {
  readonly topics: ReadonlyMap<string, TopicPlan>
  readonly files: Fingerprints
  readonly leftOut: readonly string[]
  readonly leftAlone: readonly string[]
}

/** @param recovers whether to include the files that NSQ has abandoned. @throws {MetadataError} */
export function planImport(dataPath: string, recovers: boolean): ImportPlan {
  const fingerprints = takeFingerprints(dataPath)
  const { queues, invalidNames } = findQueues(dataPath)
  const leftOut = invalidNames.map((name) => `${name} was skipped: invalid topic or channel name`)
  const leftAlone: string[] = []
  const topics = listedTopics(dataPath, leftOut)
  const hasMetadata = METADATA_FILE in fingerprints
  for (const queue of queues) {
    const { channel } = queue
    const name = queue.topic as TopicName
    if (isEphemeralQueue(queue)) {
      if (queue.files.length > 0)
        leftOut.push(`the queue of ${titleOf(queue)} was skipped: it is ephemeral`)
      continue
    }
    leftOut.push(...describeMissing(queue))
    const topic = topics.get(name) ?? { name, isPaused: false, channels: [], queues: [] }
    const isListed =
      channel === undefined ? topics.has(name) : topic.channels.some((one) => one.name === channel)
    // Deleting a queue removes its meta file, but can leave data files. If a queue still has
    // that file and is missing from nsqd.dat, NSQ delivers it as soon as a client names it.
    const isDeleted = hasMetadata && !isListed && queue.meta === undefined
    const live = isDeleted ? [] : queue.files
    const abandoned = isDeleted ? [...queue.abandoned, ...queue.files] : queue.abandoned
    const files = recovers ? [...abandoned, ...live] : live
    if (!recovers) for (const file of unreadNames(abandoned)) leftAlone.push(file)
    const exists = isListed || (!hasMetadata && queue.meta !== undefined)
    if (!exists && unreadBytes(files) === 0) continue
    if (!isListed && channel !== undefined) topic.channels.push({ name: channel, isPaused: false })
    topic.queues.push({ ...queue, files })
    topics.set(name, topic)
  }
  return { topics, files: fingerprints, leftOut, leftAlone }
}

export function sourceOf(topic: TopicPlan, all: Fingerprints): TopicSource {
  const names = topic.queues.flatMap(({ files, meta }) => [
    ...unreadNames(files),
    ...(meta === undefined ? [] : [path.basename(meta.file)]),
  ])
  const channels = topic.channels.map(describe).toSorted()
  return {
    shape: `${describe(topic)}: ${channels.join(', ')}`,
    files: Object.fromEntries(names.map((name) => [name, all[name]!])),
  }
}

export function isEphemeralQueue({ topic, channel = '' }: DiskQueue): boolean {
  return isEphemeralName(topic) || isEphemeralName(channel)
}

function describe({ name, isPaused }: TopicPlan | NsqChannel): string {
  return isPaused ? `${name} (paused)` : name
}

/** The durable topics and channels in `nsqd.dat`. Adds a message to `leftOut` for each invalid name. */
function listedTopics(dataPath: string, leftOut: string[]): Map<string, TopicPlan> {
  const isWanted = (name: string, kind: string): boolean => {
    if (parseTopicName(name) !== undefined) return !isEphemeralName(name)
    leftOut.push(`"${name}" is not a valid ${kind} name`)
    return false
  }
  const topics = new Map<string, TopicPlan>()
  for (const { name, isPaused, channels: listed } of readMetadata(dataPath)) {
    if (!isWanted(name, 'topic')) continue
    const channels = listed.filter((channel) => isWanted(channel.name, 'channel'))
    topics.set(name, { name: name as TopicName, isPaused, channels, queues: [] })
  }
  return topics
}

function titleOf({ topic, channel }: DiskQueue): string {
  return channel === undefined ? `topic ${topic}` : `channel ${topic}/${channel}`
}
