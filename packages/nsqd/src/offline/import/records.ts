// What an import records about itself: one file for the data path, and one in each topic's folder.

import fs from 'node:fs'
import path from 'node:path'

import { encodeName, type LogFiles } from '@tsq/broker'
import { exists } from '@tsq/daemon'
import type { TimestampNs } from '@tsq/protocol'

import { type Fingerprints, takeFingerprints, writtenSince } from './nsq/fingerprints.ts'
import { findQueues, hasNsqFiles, METADATA_FILE, unreadNames } from './nsq/queue-files.ts'
import type { UnreadRange } from './nsq/record-scanner.ts'

/** Records that the files of NSQ's nsqd have been imported, and the result. */
export const MARKER_FILE = path.join('topics', '.imported')
/** In the folder of an imported topic. A later import never replaces a topic without it. */
export const IMPORTED_FILE = 'imported.json'

/** The result of importing a topic. */
export interface ImportedTopic {
  readonly name: string
  readonly messages: number
  readonly channels: readonly { readonly name: string; readonly pending: number }[]
  readonly unread: readonly UnreadRange[]
}

export interface ImportReport {
  readonly topics: readonly ImportedTopic[]
  /** Messages that say what was skipped, and why. */
  readonly leftOut: readonly string[]
  /** The data files that NSQ would not deliver either. `--recover` imports them. */
  readonly leftAlone: readonly string[]
  /** Messages that say what has become of an earlier import. */
  readonly replaced: readonly string[]
  /** Modification time of `nsqd.dat`. Without hashes of the files, only this tells whether NSQ has run again. */
  readonly metadataTimeMs: number
}

/** The content of {@link MARKER_FILE}. A stored one may lack `files` and `leftAlone`, and a damaged one has nothing. */
export interface Marker extends Partial<ImportReport> {
  /** All files of NSQ at the time of the import. */
  readonly files?: Fingerprints
}

/** What a topic was imported from. */
export interface TopicSource {
  /** Its channels, and what was paused, in a form that can be compared. */
  readonly shape: string
  /** The meta files, and the data files that were read. */
  readonly files: Fingerprints
}

/** The content of {@link IMPORTED_FILE}. A stored one may lack both of these fields. */
export interface TopicRecord extends ImportedTopic {
  readonly source?: TopicSource
  /** Of the last imported message. A log that has lost its end can give that sequence number to another one. */
  readonly lastTimestamp?: TimestampNs | undefined
}

/** Whether files of NSQ's nsqd still have to be imported, or have changed since they were. */
export function importState(dataPath: string): 'nothing' | 'wanted' | 'done' | 'changed' {
  if (!hasNsqFiles(dataPath)) return 'nothing'
  const marker = readMarker(dataPath)
  if (marker === undefined) return 'wanted'
  const { files, metadataTimeMs } = marker
  const isSame =
    files === undefined
      ? metadataTimeMs === metadataTimeOf(dataPath)
      : writtenSince(files, takeFingerprints(dataPath, files)).length === 0
  return isSame ? 'done' : 'changed'
}

/** The data files with unread messages to which NSQ has written since the import. */
export function newerFiles(dataPath: string, atImport: Fingerprints): string[] {
  const written = new Set(writtenSince(atImport, takeFingerprints(dataPath, atImport)))
  if (written.size === 0) return []
  const { queues } = findQueues(dataPath)
  return queues.flatMap(({ files }) => unreadNames(files)).filter((name) => written.has(name))
}

export function metadataTimeOf(dataPath: string): number {
  return fs.statSync(path.join(dataPath, METADATA_FILE), { throwIfNoEntry: false })?.mtimeMs ?? 0
}

export function topicFolderOf(dataPath: string, topic: string): string {
  return path.join(dataPath, 'topics', encodeName(topic))
}

export function readMarker(dataPath: string): Marker | undefined {
  const file = path.join(dataPath, MARKER_FILE)
  // A damaged marker still shows that the import was done.
  return exists(file) ? (readJson(file) ?? {}) : undefined
}

/** Undefined if the topic's folder has no intact record. */
export function readTopicRecord(folder: string): TopicRecord | undefined {
  const file = path.join(folder, IMPORTED_FILE)
  return exists(file) ? (readJson(file) as TopicRecord | undefined) : undefined
}

export function writeRecord(files: LogFiles, file: string, record: Marker | TopicRecord): void {
  files.replace(file, Buffer.from(`${JSON.stringify(record, undefined, 2)}\n`), true)
}

/** Undefined if the content is damaged. @throws file system errors. */
function readJson(file: string): object | undefined {
  const content = fs.readFileSync(file, 'utf8')
  try {
    return (JSON.parse(content) as object | null) ?? undefined
  } catch {
    return undefined
  }
}
