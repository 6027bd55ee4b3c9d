import path from 'node:path'

import { exists } from '@tsq/daemon'

import { NodeFiles } from '../../system/node-files.ts'
import { HOW_TO_SEPARATE, ImportError, needsImport } from './import-data-path.ts'
import { takeFingerprints, writtenSince } from './nsq/fingerprints.ts'
import { refuseWhileNsqRuns } from './nsq/flock.ts'
import { findQueues, listSome, unreadNames } from './nsq/queue-files.ts'
import { isEphemeralQueue } from './plan.ts'
import { IMPORTED_FILE, importState, type Marker, readMarker, topicFolderOf } from './records.ts'

/** Lists of file names. */
export interface RemovalReport {
  readonly removed: string[]
  /** Kept, although NSQ would not deliver them either. */
  readonly leftAlone: string[]
  /** Kept, because they are damaged, their queue was left out, or tsq no longer has their topic. */
  readonly notImported: string[]
}

/**
 * Deletes the queue files of NSQ whose unread messages have all been imported. Keeps `nsqd.dat`.
 * It needs neither the lock nor free space, so tsq's nsqd may be running.
 *
 * @throws {DataPathError | ImportError} before it deletes anything, if NSQ is running or may have messages that tsq lacks.
 */
export function removeOldFiles(dataPath: string): RemovalReport {
  if (!exists(dataPath)) throw new ImportError(dataPath, 'does not exist')
  refuseWhileNsqRuns(dataPath)
  const marker = readMarker(dataPath)
  if (marker === undefined || needsImport(dataPath)) {
    const since = marker === undefined ? '' : ' since NSQ last ran'
    throw new ImportError(dataPath, `has not been imported${since}, so nothing was removed`)
  }
  const doubtful = doubtfulFiles(dataPath)
  if (doubtful.length > 0) {
    throw new ImportError(dataPath, `${describeDoubt(doubtful)}. Nothing was removed`)
  }
  const report = classify(dataPath, marker)
  const files = new NodeFiles()
  // The topics become the only copy, which no later import may replace.
  for (const { name } of marker.topics ?? []) {
    const record = path.join(topicFolderOf(dataPath, name), IMPORTED_FILE)
    if (!exists(record)) continue
    files.remove(record)
    files.syncFolder(path.dirname(record))
  }
  for (const name of report.removed) files.remove(path.join(dataPath, name))
  files.syncFolder(dataPath)
  return report
}

/** The files with unread messages, if NSQ may have run since an import that has left no fingerprints. */
export function doubtfulFiles(dataPath: string): string[] {
  if (importState(dataPath) !== 'changed' || readMarker(dataPath)?.files !== undefined) return []
  return findQueues(dataPath).queues.flatMap(({ files }) => unreadNames(files))
}

/** Continues a sentence that begins with the data path. */
export function describeDoubt(files: readonly string[]): string {
  return `was copied or used by NSQ after its import, so tsq may lack messages in ${listSome(files)}. If NSQ has not run, delete those files. Otherwise they must be delivered separately. ${HOW_TO_SEPARATE}`
}

function classify(dataPath: string, marker: Marker): RemovalReport {
  const { topics = [], files: atImport } = marker
  const imported = new Set(
    topics.map(({ name }) => name).filter((name) => exists(topicFolderOf(dataPath, name))),
  )
  const damaged = new Set(
    topics.flatMap(({ unread }) => unread.map(({ file }) => path.basename(file))),
  )
  const written = atImport ? writtenSince(atImport, takeFingerprints(dataPath, atImport)) : []
  const abandoned = new Set([...(marker.leftAlone ?? []), ...written])
  const { queues, invalidNames } = findQueues(dataPath)
  const report: RemovalReport = { removed: [], leftAlone: [], notImported: invalidNames }
  for (const queue of queues) {
    const isImported = imported.has(queue.topic) && !isEphemeralQueue(queue)
    const unread = new Set(unreadNames([...queue.abandoned, ...queue.files]))
    const outcomeOf = (name: string): keyof RemovalReport => {
      if (!unread.has(name)) return 'removed'
      // Without fingerprints, it is unknown whether NSQ has abandoned a file after the import.
      if (abandoned.has(name) || (!atImport && name.endsWith('.bad'))) return 'leftAlone'
      return isImported && !damaged.has(name) ? 'removed' : 'notImported'
    }
    for (const name of queue.names) report[outcomeOf(name)].push(name)
    // The meta file goes last, since without it all messages of the queue count as unread.
    const needsMeta = queue.names.some((name) => outcomeOf(name) === 'notImported')
    if (queue.meta !== undefined && !needsMeta) report.removed.push(path.basename(queue.meta.file))
  }
  return report
}
