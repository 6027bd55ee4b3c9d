import path from 'node:path'

import { CREATING_PREFIX, type LogFiles, type TopicFolder, TopicFolders } from '@tsq/broker'
import type { OnProgress } from '@tsq/cluster'
import { exists, giveTo, StartupError } from '@tsq/daemon'
import { isFull } from '@tsq/protocol/system-errors'

import { NodeFiles } from '../../system/node-files.ts'
import { lockForWriting, type OwnedDataPath } from '../owned-data-path.ts'
import { isOutdated, isUnused, removeTopic, retireOutdated } from './earlier-import.ts'
import { takeFingerprints, writtenSince } from './nsq/fingerprints.ts'
import { refuseWhileNsqRuns } from './nsq/flock.ts'
import { listSome, unreadBytes } from './nsq/queue-files.ts'
import { type ImportPlan, planImport, sourceOf, type TopicPlan } from './plan.ts'
import {
  IMPORTED_FILE,
  type ImportedTopic,
  type ImportReport,
  importState,
  MARKER_FILE,
  metadataTimeOf,
  newerFiles,
  readMarker,
  readTopicRecord,
  topicFolderOf,
  type TopicRecord,
  writeRecord,
} from './records.ts'
import { checkSpace, ImportSpaceError, minBytesOf } from './space.ts'
import { TopicImport } from './topic-import.ts'

/** Going on could lose messages of NSQ or of tsq. */
export class ImportError extends StartupError {
  override readonly name = 'ImportError'

  constructor(dataPath: string, problem: string) {
    super(`${dataPath} ${problem}`)
  }
}

export interface ImportOptions {
  readonly nodeId: number
  readonly maxBytesPerFile: number
  /** Whether to import the files that NSQ has abandoned too, such as `.bad` ones. */
  readonly recover?: boolean
}

/**
 * Imports the files that NSQ's nsqd left on a data path, and does not change them. Each topic is imported completely or not at all, so
 * an interrupted import can simply be run again. One that fails removes what it has written. Returns undefined if there is nothing to import.
 *
 * @throws {DataPathError} while an nsqd runs there; {ImportError}; {MetadataError}; {ImportSpaceError}; or an error of the file system.
 */
export async function importDataPath(
  dataPath: string,
  options: ImportOptions,
  onProgress?: OnProgress,
): Promise<ImportReport | undefined> {
  await using lock = await lockForWriting(dataPath)
  if (!needsImport(lock.path, options.recover)) return undefined
  return await importLocked(lock, options, onProgress)
}

/**
 * Whether NSQ's files have not been imported yet, or must replace an import that tsq has not used.
 *
 * @throws {ImportError} if there are messages to import, but tsq has used the earlier import.
 */
export function needsImport(dataPath: string, recovers = false): boolean {
  const state = importState(dataPath)
  if (state === 'nothing') return false
  const marker = readMarker(dataPath)
  if (marker === undefined) return true
  // Without fingerprints, a copied data path looks like one on which NSQ has run.
  if (marker.files === undefined) return false
  const wantsRecovery =
    recovers && (marker.leftAlone ?? []).some((name) => exists(path.join(dataPath, name)))
  if (state === 'done' && !wantsRecovery) return false
  if (isUnused(new NodeFiles(), dataPath, marker)) return true
  const newer = newerFiles(dataPath, marker.files)
  if (newer.length > 0) {
    throw new ImportError(
      dataPath,
      `has been used by both tsq and NSQ since it was imported, and NSQ has left messages that tsq lacks, in ${listSome(newer)}. Nothing was changed. ${HOW_TO_SEPARATE}`,
    )
  }
  if (!wantsRecovery) return false
  throw new ImportError(
    dataPath,
    'has been used by tsq since it was imported, so nothing can be added. Move the files to recover into a new directory, run "tsq import --recover" on that, and drain it with a second nsqd',
  )
}

export const HOW_TO_SEPARATE =
  'With NSQ stopped, move *.diskqueue.* to a new directory and copy nsqd.dat there. Then start this nsqd, and drain that directory with a second one ("If both have run" in the guide "Move from NSQ")'

/** Like {@link importDataPath}, for a caller that holds the lock and has asked {@link needsImport}. */
export async function importLocked(
  lock: OwnedDataPath,
  options: ImportOptions,
  onProgress?: OnProgress,
): Promise<ImportReport> {
  const dataPath = lock.path
  refuseWhileNsqRuns(dataPath)
  const plan = planImport(dataPath, options.recover === true)
  const files = new NodeFiles()
  const root = path.join(dataPath, 'topics')
  const marker = path.join(dataPath, MARKER_FILE)
  removeDrafts(files, root)
  if (exists(marker)) {
    // From here on, the data path is like one whose first import was interrupted.
    files.remove(marker)
    files.syncFolder(root)
  }
  const replaced = retireOutdated(files, lock, plan)
  const before = new Set(files.list(root))
  try {
    // NSQ does not sync its files when it exits, so a power cut could change them after the import.
    for (const name of [...Object.keys(plan.files), '.'])
      files.syncFolder(path.join(dataPath, name))
    const { topics, leftOut } = await importTopics(files, lock, plan, options, onProgress)
    refuseWhileNsqRuns(dataPath)
    if (writtenSince(plan.files, takeFingerprints(dataPath, plan.files)).length > 0) {
      throw new ImportError(
        dataPath,
        'was changed by NSQ during the import: stop NSQ and try again',
      )
    }
    const { leftAlone } = plan
    const report = {
      topics,
      leftOut,
      leftAlone,
      replaced,
      metadataTimeMs: metadataTimeOf(dataPath),
    }
    writeRecord(files, marker, { ...report, files: plan.files })
    giveTo(lock.owner, root)
    return report
  } catch (error) {
    // Complete topics go too, since NSQ may need the space if it runs again.
    removeDrafts(files, root)
    files.remove(marker)
    for (const entry of files.list(root)) {
      if (!before.has(entry) && !entry.startsWith('.')) removeTopic(files, path.join(root, entry))
    }
    if (error instanceof ImportSpaceError || !isFull(error)) throw error
    throw new ImportSpaceError((error as Error).message, error)
  }
}

function removeDrafts(files: LogFiles, root: string): void {
  for (const entry of files.list(root)) {
    if (entry.startsWith(CREATING_PREFIX)) files.removeFolder(path.join(root, entry))
  }
}

async function importTopics(
  files: LogFiles,
  { path: dataPath, owner }: OwnedDataPath,
  plan: ImportPlan,
  options: ImportOptions,
  onProgress: OnProgress | undefined,
): Promise<Pick<ImportReport, 'topics' | 'leftOut'>> {
  const folders = new TopicFolders(files, dataPath, true)
  // The owner gets each part at once, so that it can continue an import by root that was killed.
  giveTo(owner, folders.root)
  const missing = [...plan.topics.values()].filter(({ name }) => folders.find(name) === undefined)
  const minBytes = missing.reduce((sum, { queues }) => sum + minBytesOf(queues), 0)
  checkSpace(files, dataPath, 'the import', minBytes)
  const totalBytes =
    2 * unreadBytes(missing.flatMap(({ queues }) => queues).flatMap((queue) => queue.files))
  let doneBytes = 0
  const fill = async (draft: TopicFolder, topic: TopicPlan): Promise<TopicRecord> => {
    const onStep = (bytes: number): void => {
      doneBytes += bytes
      onProgress?.({ topic: topic.name, doneBytes, totalBytes })
    }
    using topicImport = new TopicImport(draft, topic, { files, onStep, ...options })
    return await topicImport.run()
  }
  for (const topic of missing) {
    const draft = folders.draft(topic.name)
    for (const entry of [draft.path, path.join(folders.root, '.epoch')]) giveTo(owner, entry)
    const record = { ...(await fill(draft, topic)), source: sourceOf(topic, plan.files) }
    writeRecord(files, path.join(draft.path, IMPORTED_FILE), record)
    giveTo(owner, draft.path)
    files.syncFolder(draft.path)
    folders.adopt(draft)
  }
  return resultsOf(dataPath, plan)
}

/** Reads the result from the topics' folders, since an interrupted import may have made some of them. */
function resultsOf(dataPath: string, plan: ImportPlan): Pick<ImportReport, 'topics' | 'leftOut'> {
  const topics: ImportedTopic[] = []
  const leftOut = [...plan.leftOut]
  for (const name of plan.topics.keys()) {
    const record = readTopicRecord(topicFolderOf(dataPath, name))
    if (record === undefined || isOutdated(record, plan)) {
      leftOut.push(`topic ${name} already exists: its NSQ files were not imported`)
    } else {
      const { messages, channels, unread } = record
      topics.push({ name, messages, channels, unread })
    }
  }
  return { topics, leftOut }
}
