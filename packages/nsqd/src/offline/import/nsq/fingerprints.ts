// Shows whether NSQ has written to a data path since an import. A modification time alone cannot,
// because copying the data path changes it too.

import { createHash } from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'

import { isDataFile, listNsqFiles } from './queue-files.ts'
import { readFully, RECORD_HEADER_BYTES } from './record-scanner.ts'

export interface Fingerprint {
  readonly bytes: number
  readonly modifiedMs: number
  /**
   * Of the content. For a data file, only of the first message's timestamp and id: NSQ either
   * appends to it, which changes the size, or writes it again from its start.
   */
  readonly hash: string
}

/** By file name. */
export type Fingerprints = Readonly<Record<string, Fingerprint>>

/** @param known a file with the same size and time as there is not read. */
export function takeFingerprints(dataPath: string, known: Fingerprints = {}): Fingerprints {
  const fingerprints: Record<string, Fingerprint> = {}
  for (const name of listNsqFiles(dataPath)) {
    const file = path.join(dataPath, name)
    const stat = fs.statSync(file, { throwIfNoEntry: false })
    if (stat === undefined) continue
    const { size: bytes, mtimeMs: modifiedMs } = stat
    const before = known[name]
    const isKnown = before?.bytes === bytes && before.modifiedMs === modifiedMs
    const hash = isKnown
      ? before.hash
      : hashOf(file, isDataFile(name) ? RECORD_HEADER_BYTES : bytes)
    fingerprints[name] = { bytes, modifiedMs, hash }
  }
  return fingerprints
}

/** The files that are new or have changed. A missing file does not count, since operators delete imported ones. */
export function writtenSince(before: Fingerprints, now: Fingerprints): string[] {
  return Object.entries(now)
    .filter(
      ([name, { bytes, hash }]) => before[name]?.bytes !== bytes || before[name].hash !== hash,
    )
    .map(([name]) => name)
}

function hashOf(file: string, bytes: number): string {
  const descriptor = fs.openSync(file, 'r')
  try {
    const start = Buffer.alloc(bytes)
    readFully(descriptor, start, 0)
    return createHash('sha256').update(start).digest('hex').slice(0, 16)
  } finally {
    fs.closeSync(descriptor)
  }
}
