import fs from 'node:fs'

import { BatchScanner, findPadding, isCompactedAt } from '@tsq/broker'

import { NodeFiles } from '../../system/node-files.ts'
import type { SnapshotFile } from './snapshot.ts'

/**
 * Whether compaction has begun to cut a segment since the snapshot. It overwrites batches before it truncates the file, so a
 * copy can have the full length and still lack messages.
 */
export function isOverwritten({
  descriptor,
  paddingStart,
  modifiedMs,
}: Extract<SnapshotFile, { descriptor: number }>): boolean {
  if (fs.fstatSync(descriptor).mtimeMs === modifiedMs) return false
  const files = new NodeFiles()
  const scanner = new BatchScanner(files, descriptor, { checkFrames: false })
  let lastOffset = 0
  while (scanner.validEnd < paddingStart && scanner.next() && scanner.isUnbroken)
    lastOffset = scanner.offset
  if (scanner.isUnbroken) return scanner.validEnd < paddingStart
  // Old damage in a segment that is being appended to must not prevent a backup.
  const hasGrown = findPadding(files, descriptor, files.size(descriptor)) > paddingStart
  if (!hasGrown || isCompactedAt(files, descriptor, lastOffset)) return true
  // Compaction also appends, before it invalidates the originals.
  const added = new BatchScanner(files, descriptor, { checkFrames: true, fromByte: paddingStart })
  return !added.next() || isCompactedAt(files, descriptor, added.offset)
}
