import fs from 'node:fs'
import path from 'node:path'

import { CREATING_PREFIX, type LogFiles, TopicFolders } from '@tsq/broker'
import type { OnProgress } from '@tsq/cluster'
import { DataPathError, type DataPathLock, exists, lockDataPath } from '@tsq/daemon'
import { isEphemeralName, parseTopicName, type TopicName } from '@tsq/protocol'

import { NodeFiles } from '../../system/node-files.ts'
import { flockHolder } from './flock.ts'
import {
  type DiskQueue,
  findQueues,
  hasNsqFiles,
  METADATA_FILE,
  type NsqTopic,
  readMetadata,
  unreadBytes,
} from './queue-files.ts'
import { checkSpace, ImportSpaceError, minBytesOf } from './space.ts'
import { IMPORTED_FILE, type ImportedTopic, TopicImport } from './topic-import.ts'

/** Records that the files of NSQ's nsqd have been imported, and the result. */
export const MARKER_FILE = path.join('topics', '.imported')

export interface ImportOptions {
  readonly nodeId: number
  readonly maxBytesPerFile: number
}

export interface ImportReport {
  readonly topics: readonly ImportedTopic[]
  /** Messages that say what was skipped, and why. */
  readonly leftOut: readonly string[]
  /** Modification time of `nsqd.dat`. If it changes, NSQ's nsqd has run again. */
  readonly metadataTimeMs: number
}

/** Whether files of NSQ's nsqd still have to be imported, or have changed since they were. */
export function importState(dataPath: string): 'nothing' | 'wanted' | 'done' | 'changed' {
  if (!hasNsqFiles(dataPath)) return 'nothing'
  const marker = path.join(dataPath, MARKER_FILE)
  if (!exists(marker)) return 'wanted'
  const content = fs.readFileSync(marker, 'utf8')
  try {
    const { metadataTimeMs } = JSON.parse(content) as ImportReport
    return metadataTimeMs === timeOf(dataPath) ? 'done' : 'changed'
  } catch {
    // A damaged marker still shows that the import was done.
    return 'changed'
  }
}

/**
 * Imports the files that NSQ's nsqd left on a data path, and does not change them. Each topic is imported completely or not at all, so
 * an interrupted import can simply be run again. One that fails removes what it has written.
 *
 * @throws {DataPathError} while an nsqd runs there; {MetadataError}; {ImportSpaceError}; or an error of the file system.
 */
export async function importDataPath(
  dataPath: string,
  options: ImportOptions,
  onProgress?: OnProgress,
): Promise<ImportReport | undefined> {
  await using lock = await lockDataPath(dataPath)
  return await importLocked(lock, options, onProgress)
}

/** Like {@link importDataPath}, for a caller that holds the lock. Undefined if there is nothing to import. */
export async function importLocked(
  { path: dataPath }: Pick<DataPathLock, 'path'>,
  options: ImportOptions,
  onProgress?: OnProgress,
): Promise<ImportReport | undefined> {
  if (importState(dataPath) !== 'wanted') return undefined
  const holder = flockHolder(dataPath)
  if (holder !== undefined) {
    throw new DataPathError(dataPath, `is in use by another nsqd (process ${holder})`)
  }
  const files = new NodeFiles()
  const root = path.join(dataPath, 'topics')
  removeDrafts(files, root)
  const before = new Set(files.list(root))
  try {
    return await importTopics(files, dataPath, options, onProgress)
  } catch (error) {
    // Complete topics go too. They take space, and would be out of date if NSQ ran again before the next attempt.
    removeDrafts(files, root)
    files.remove(path.join(dataPath, MARKER_FILE))
    for (const entry of files.list(root)) {
      if (before.has(entry) || entry.startsWith('.')) continue
      // A kill during the removal must not leave part of a topic under its name.
      files.rename(path.join(root, entry), path.join(root, CREATING_PREFIX + entry))
    }
    removeDrafts(files, root)
    const { code, message } = error as NodeJS.ErrnoException
    const isFull = !(error instanceof ImportSpaceError) && (code === 'ENOSPC' || code === 'EDQUOT')
    throw isFull ? new ImportSpaceError(message, error) : error
  }
}

function removeDrafts(files: LogFiles, root: string): void {
  for (const entry of files.list(root)) {
    if (entry.startsWith(CREATING_PREFIX)) files.removeFolder(path.join(root, entry))
  }
}

async function importTopics(
  files: LogFiles,
  dataPath: string,
  options: ImportOptions,
  onProgress: OnProgress | undefined,
): Promise<ImportReport> {
  const { topics, queues, leftOut } = plan(dataPath)
  const folders = new TopicFolders(files, dataPath, true)
  const queuesOf = (name: TopicName): DiskQueue[] => queues.filter(({ topic }) => topic === name)
  const missing = topics.filter(({ name }) => folders.find(name) === undefined)
  const minBytes = missing.reduce((sum, { name }) => sum + minBytesOf(queuesOf(name)), 0)
  checkSpace(files, dataPath, 'the import', minBytes)
  const totalBytes = 2 * queues.reduce((sum, queue) => sum + unreadBytes(queue.files), 0)
  let doneBytes = 0
  const imported: ImportedTopic[] = []
  for (const { name, source } of topics) {
    const existing = folders.find(name)
    if (existing !== undefined) {
      // The topic is complete. It comes from an interrupted import, or was created here.
      const content = files.readWhole(path.join(existing, IMPORTED_FILE))
      if (content === undefined)
        leftOut.push(`topic ${name} already exists: its NSQ files were not imported`)
      else imported.push(JSON.parse(content.toString()) as ImportedTopic)
      continue
    }
    const draft = folders.draft(name)
    const steps = new TopicImport(draft, source, queuesOf(name), { files, ...options }).run()
    let step = await steps.next()
    while (step.done !== true) {
      doneBytes += step.value
      onProgress?.({ topic: name, doneBytes, totalBytes })
      step = await steps.next()
    }
    files.syncFolder(draft.path)
    folders.adopt(draft)
    imported.push(step.value)
  }
  const report = { topics: imported, leftOut, metadataTimeMs: timeOf(dataPath) }
  writeMarker(files, dataPath, report)
  return report
}

function writeMarker(files: LogFiles, dataPath: string, report: ImportReport): void {
  const text = `${JSON.stringify(report, undefined, 2)}\n`
  files.replace(path.join(dataPath, MARKER_FILE), Buffer.from(text), true)
}

function timeOf(dataPath: string): number {
  const stat = fs.statSync(path.join(dataPath, METADATA_FILE), { throwIfNoEntry: false })
  return stat?.mtimeMs ?? 0
}

/** The topics and channels in `nsqd.dat`, and those that only have queue files. */
function plan(dataPath: string): {
  topics: { name: TopicName; source: NsqTopic }[]
  queues: DiskQueue[]
  leftOut: string[]
} {
  const { queues: found, invalidNames } = findQueues(dataPath)
  const leftOut = invalidNames.map((name) => `${name} was skipped: invalid topic or channel name`)
  const topics = new Map<TopicName, NsqTopic>()
  for (const source of readMetadata(dataPath)) {
    const name = parseTopicName(source.name)
    if (name === undefined) leftOut.push(`"${source.name}" is not a valid topic name`)
    else if (!isEphemeralName(name)) topics.set(name, withoutInvalidChannels(source, leftOut))
  }
  const queues: DiskQueue[] = []
  for (const queue of found) {
    const name = queue.topic as TopicName
    if (isEphemeralName(name) || (queue.channel !== undefined && isEphemeralName(queue.channel))) {
      if (queue.files.length > 0)
        leftOut.push(`the queue of ${titleOf(queue)} was skipped: it is ephemeral`)
      continue
    }
    queues.push(queue)
    const source = topics.get(name) ?? { name, isPaused: false, channels: [] }
    const { channel } = queue
    const isKnown = channel === undefined || source.channels.some((known) => known.name === channel)
    topics.set(
      name,
      isKnown
        ? source
        : { ...source, channels: [...source.channels, { name: channel, isPaused: false }] },
    )
  }
  return { topics: Array.from(topics, ([name, source]) => ({ name, source })), queues, leftOut }
}

function withoutInvalidChannels(source: NsqTopic, leftOut: string[]): NsqTopic {
  const channels = source.channels.filter(({ name }) => {
    const isInvalid = parseTopicName(name) === undefined
    if (isInvalid) leftOut.push(`"${name}" is not a valid channel name`)
    return !isInvalid && !isEphemeralName(name)
  })
  return { ...source, channels }
}

function titleOf({ topic, channel }: DiskQueue): string {
  return channel === undefined ? `topic ${topic}` : `channel ${topic}/${channel}`
}
