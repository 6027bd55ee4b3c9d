// Compaction merges adjacent segments by replacing the first and then deleting the others. A crash in between leaves
// segments that begin inside the merged one. So does a crash during a split, before the source is truncated.

import path from 'node:path'

import { BATCH_HEADER_BYTES, isBatchCompacted } from '../batch.ts'
import type { LogFiles } from '../files.ts'
import { BatchScanner } from '../reading/scan.ts'
import { Segment } from './segment.ts'

/**
 * Whether the segment that begins at `firstSequence` has nothing live that `previous` lacks. Overlap alone is no proof, since
 * damage or a stray file can cause it too: one of them must come from compaction, and `previous` must pass all its checksums.
 *
 * @throws file system errors.
 */
export function isSuperseded(
  files: LogFiles,
  firstSequence: number,
  previous: { readonly file: string; readonly endSequence: number },
): boolean {
  if (firstSequence >= previous.endSequence) return false
  const { file } = new Segment(path.dirname(previous.file), firstSequence)
  const isLeftOver =
    isCompacted(files, previous.file) ||
    (isCompacted(files, file) && endIfIntact(files, file) <= previous.endSequence)
  return isLeftOver && endIfIntact(files, previous.file) < Infinity
}

/**
 * Where `head` must be truncated to complete its split, if `end` is the other part and is not superseded. A crash during the
 * truncation leaves damage beyond the cut, and possibly batches that overlap `end`.
 *
 * @throws file system errors.
 */
export function findUnfinishedCut(
  files: LogFiles,
  head: Segment,
  end: Segment,
): number | undefined {
  const cut = end.firstSequence
  // A split removes the index first.
  if (head.endSequence < cut || head.hasUnreadable || head.indexedBytes(files) !== undefined)
    return undefined
  if (!isCompacted(files, end.file) || endIfIntact(files, end.file) === Infinity) return undefined
  const descriptor = files.open(head.file, 'read')
  try {
    const scanner = new BatchScanner(files, descriptor, { checkFrames: true })
    let offset: number | undefined
    while (scanner.next()) {
      const { firstSequence, count } = scanner.header
      if (firstSequence >= cut) continue
      if (!scanner.isUnbroken || firstSequence + count > cut) return undefined
      offset = scanner.validEnd
    }
    return scanner.isUnbroken ? undefined : offset
  } finally {
    files.close(descriptor)
  }
}

/** The sequence number after a segment's last message; Infinity if it is damaged. */
function endIfIntact(files: LogFiles, file: string): number {
  const descriptor = files.open(file, 'read')
  try {
    const scanner = new BatchScanner(files, descriptor, { checkFrames: true })
    while (scanner.next());
    return scanner.isUnbroken ? scanner.header.firstSequence + scanner.header.count : Infinity
  } finally {
    files.close(descriptor)
  }
}

/** Whether a segment was written by compaction. @throws file system errors. */
export function isCompacted(files: LogFiles, file: string): boolean {
  const descriptor = files.open(file, 'read')
  try {
    return isCompactedAt(files, descriptor, 0)
  } finally {
    files.close(descriptor)
  }
}

/** Whether the batch at `offset` of an open segment file was written by compaction. */
export function isCompactedAt(files: LogFiles, descriptor: number, offset: number): boolean {
  const header = Buffer.alloc(BATCH_HEADER_BYTES)
  files.read(descriptor, header, header.length, offset)
  return isBatchCompacted(header)
}
