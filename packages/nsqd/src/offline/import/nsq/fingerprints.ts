// Shows whether NSQ has written to a data path since an import. A modification time alone cannot,
// because copying the data path changes it too.

import { createHash } from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'

import { isDataFile, listNsqFiles, parseDataFile } from './queue-files.ts'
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
  return Object.keys(now).filter(
    (name) => !isSame(before[name], now[name]) && !hasOnlyShrunk(name, before, now),
  )
}

function isSame(a: Fingerprint | undefined, b: Fingerprint | undefined): boolean {
  return a?.bytes === b?.bytes && a?.hash === b?.hash
}

/**
 * Whether a data file has merely lost its end, which is damage and no write by NSQ. If its queue's
 * meta file has changed too, NSQ may have appended to what was left.
 */
function hasOnlyShrunk(name: string, before: Fingerprints, now: Fingerprints): boolean {
  const base = parseDataFile(name)?.base
  const old = before[name]
  const { bytes, hash } = now[name]!
  if (base === undefined || old === undefined || bytes >= old.bytes) return false
  const meta = `${base}.diskqueue.meta.dat`
  return (hash === old.hash || bytes < RECORD_HEADER_BYTES) && isSame(before[meta], now[meta])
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
