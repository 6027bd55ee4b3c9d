// What becomes of imported topics when NSQ has run on the data path again; see
// docs/dev/backups.md#importing-again-after-nsq-has-run.

import path from 'node:path'

import { CREATING_PREFIX, decodeName, type LogFiles, SETTINGS_FILE } from '@tsq/broker'
import { exists, giveTo } from '@tsq/daemon'
import { parseTopicName, type TopicName } from '@tsq/protocol'

import { TopicCheck } from '../check/topic-check.ts'
import type { OwnedDataPath } from '../owned-data-path.ts'
import { writtenSince } from './nsq/fingerprints.ts'
import { unreadBytes } from './nsq/queue-files.ts'
import { type ImportPlan, sourceOf } from './plan.ts'
import { type Marker, readTopicRecord, topicFolderOf, type TopicRecord } from './records.ts'

/** Begins the name of a directory to which an earlier import was moved. */
export const REPLACED_PREFIX = 'replaced-import-'

/** Whether the data path has exactly the topics and messages that the import gave it. */
export function isUnused(files: LogFiles, dataPath: string, marker: Marker): boolean {
  const names = topicsIn(files, dataPath)
  return (
    names.length === marker.topics?.length &&
    !isReplicated(dataPath) &&
    names.every((name) => isTopicUnused(files, dataPath, name))
  )
}

/** Whether importing the topic now would give another result. Files that are merely missing do not count. */
export function isOutdated({ name, source }: TopicRecord, plan: ImportPlan): boolean {
  const topic = plan.topics.get(name)
  if (source === undefined)
    return topic?.queues.some(({ files }) => unreadBytes(files) > 0) ?? false
  if (topic === undefined) return true
  const now = sourceOf(topic, plan.files)
  return now.shape !== source.shape || writtenSince(source.files, now.files).length > 0
}

/**
 * Moves aside the imported topics that are outdated and unused. Returns a message for each. Only an empty one is
 * deleted: NSQ's read position also moves past files that are missing or damaged, so it does not prove delivery.
 */
export function retireOutdated(
  files: LogFiles,
  { path: dataPath, owner }: OwnedDataPath,
  plan: ImportPlan,
): string[] {
  if (isReplicated(dataPath)) return []
  const aside = path.join(dataPath, `${REPLACED_PREFIX}${Date.now()}`)
  const messages: string[] = []
  for (const name of topicsIn(files, dataPath)) {
    const folder = topicFolderOf(dataPath, name)
    const record = readTopicRecord(folder)
    if (record === undefined || !isOutdated(record, plan)) continue
    if (!isTopicUnused(files, dataPath, name)) continue
    if (record.messages === 0) {
      removeTopic(files, folder)
      messages.push(`the earlier import of topic ${name} was empty and has been replaced`)
      continue
    }
    const target = topicFolderOf(aside, name)
    files.makeFolder(path.dirname(target))
    giveTo(owner, aside)
    for (const parent of [dataPath, aside]) files.syncFolder(parent)
    files.rename(folder, target)
    files.syncFolder(path.dirname(target))
    files.syncFolder(path.dirname(folder))
    messages.push(`the earlier import of topic ${name} was moved to ${aside}`)
  }
  return messages
}

export function removeTopic(files: LogFiles, folder: string): void {
  // A crash during the removal must not leave part of a topic under its name.
  const draft = path.join(path.dirname(folder), CREATING_PREFIX + path.basename(folder))
  files.rename(folder, draft)
  files.syncFolder(path.dirname(folder))
  files.removeFolder(draft)
}

/** Whether no message has been published to the topic or finished since its import, and nobody has configured it. */
function isTopicUnused(files: LogFiles, dataPath: string, name: TopicName): boolean {
  const folder = topicFolderOf(dataPath, name)
  const record = readTopicRecord(folder)
  if (record === undefined || exists(path.join(folder, SETTINGS_FILE))) return false
  const check = new TopicCheck(files, folder, name, { isDeep: false, isMarkedRunning: false })
  const steps = check.run()
  let step = steps.next()
  while (step.done !== true) step = steps.next()
  const { messages, endSequence, channels } = step.value
  const pending = new Map(record.channels.map((channel) => [channel.name, channel.pending]))
  return (
    check.findings.every(({ severity }) => severity !== 'problem') &&
    messages === record.messages &&
    endSequence <= record.messages + 1 &&
    channels.length === pending.size &&
    channels.every((channel) => channel.owed === pending.get(channel.name))
  )
}

/** Once the topics are in a replica stream, another node may deliver them. */
export function isReplicated(dataPath: string): boolean {
  return exists(path.join(dataPath, 'topics', '.home'))
}

function topicsIn(files: LogFiles, dataPath: string): TopicName[] {
  return files
    .list(path.join(dataPath, 'topics'))
    .flatMap((entry) => (entry.startsWith('.') ? [] : (parseTopicName(decodeName(entry)) ?? [])))
}
