import path from 'node:path'

import { exists } from '@tsq/daemon'

import { NodeFiles } from '../../system/node-files.ts'
import { hasWholeImport } from '../check/imported-log.ts'
import { ImportError, needsImport } from './import-data-path.ts'
import { describeDoubt, doubtfulFiles } from './leftovers.ts'
import { takeFingerprints, writtenSince } from './nsq/fingerprints.ts'
import { excludingNsq } from './nsq/flock.ts'
import { findQueues, unreadNames } from './nsq/queue-files.ts'
import { isEphemeralQueue } from './plan.ts'
import { IMPORTED_FILE, type Marker, readMarker, topicFolderOf } from './records.ts'

/** Lists of file names. */
export interface RemovalReport {
  readonly removed: string[]
  /** Kept, although NSQ would not deliver them either. */
  readonly leftAlone: string[]
  /** Kept, because they are damaged, their queue was left out, or tsq no longer has their topic. */
  readonly notImported: string[]
  /** Kept, because some of their topic's imported messages have left tsq's log: finished, or lost. */
  readonly unverified: string[]
}

/**
 * Deletes the queue files of NSQ whose unread messages are all in tsq's log. Keeps `nsqd.dat`.
 * It needs neither tsq's lock nor free space, so tsq's nsqd may be running.
 *
 * @throws {DataPathError | ImportError} before it deletes anything, if NSQ may be running or may have messages that tsq lacks.
 */
export function removeOldFiles(dataPath: string): RemovalReport {
  if (!exists(dataPath)) throw new ImportError(dataPath, 'does not exist')
  return excludingNsq(dataPath, () => removeImported(dataPath))
}

function removeImported(dataPath: string): RemovalReport {
  const marker = readMarker(dataPath)
  if (marker === undefined || needsImport(dataPath)) {
    const since = marker === undefined ? '' : ' since NSQ last ran'
    throw new ImportError(dataPath, `has not been imported${since}, so nothing was removed`)
  }
  const doubtful = doubtfulFiles(dataPath)
  if (doubtful.length > 0) {
    throw new ImportError(dataPath, `${describeDoubt(doubtful)}. Nothing was removed`)
  }
  const files = new NodeFiles()
  const topics = (marker.topics ?? []).map(({ name }) => name)
  const verified = new Set(
    topics.filter((name) => hasWholeImport(files, topicFolderOf(dataPath, name))),
  )
  const report = classify(dataPath, marker, verified)
  for (const name of report.removed) files.remove(path.join(dataPath, name))
  files.syncFolder(dataPath)
  // These topics are now the only copy, which no later import should replace.
  for (const name of verified) {
    const record = path.join(topicFolderOf(dataPath, name), IMPORTED_FILE)
    files.remove(record)
    files.syncFolder(path.dirname(record))
  }
  return report
}

function classify(dataPath: string, marker: Marker, verified: ReadonlySet<string>): RemovalReport {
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
  const report: RemovalReport = {
    removed: [],
    leftAlone: [],
    notImported: invalidNames,
    unverified: [],
  }
  for (const queue of queues) {
    const isImported = imported.has(queue.topic) && !isEphemeralQueue(queue)
    const unread = new Set(unreadNames([...queue.abandoned, ...queue.files]))
    const outcomeOf = (name: string): keyof RemovalReport => {
      if (!unread.has(name)) return 'removed'
      // Without fingerprints, it is unknown whether NSQ has abandoned a file after the import.
      if (abandoned.has(name) || (!atImport && name.endsWith('.bad'))) return 'leftAlone'
      if (!isImported || damaged.has(name)) return 'notImported'
      return verified.has(queue.topic) ? 'removed' : 'unverified'
    }
    for (const name of queue.names) report[outcomeOf(name)].push(name)
    // The meta file goes last, since without it all messages of the queue count as unread.
    const needsMeta = queue.names.some((name) =>
      ['notImported', 'unverified'].includes(outcomeOf(name)),
    )
    if (queue.meta !== undefined && !needsMeta) report.removed.push(path.basename(queue.meta.file))
  }
  return report
}
