// Compaction merges adjacent segments by replacing the first and then deleting the others. A crash in between leaves
// segments that begin inside the merged one.

import { BATCH_HEADER_BYTES, isBatchCompacted } from '../batch.ts'
import type { LogFiles } from '../files.ts'
import { BatchScanner } from '../reading/scan.ts'

/**
 * Whether the segment that begins at `firstSequence` has been merged into `previous`. Overlap alone is no proof, since
 * damage or a stray file can cause it too: `previous` must come from compaction and pass all its checksums.
 *
 * @throws file system errors.
 */
export function isSuperseded(
  files: LogFiles,
  firstSequence: number,
  previous: { readonly file: string; readonly endSequence: number },
): boolean {
  if (firstSequence >= previous.endSequence || !isCompacted(files, previous.file)) return false
  const descriptor = files.open(previous.file, 'read')
  try {
    const scanner = new BatchScanner(files, descriptor, { checkFrames: true })
    while (scanner.next());
    return scanner.isUnbroken
  } finally {
    files.close(descriptor)
  }
}

/** Whether a segment was written by compaction. @throws file system errors. */
export function isCompacted(files: LogFiles, file: string): boolean {
  const descriptor = files.open(file, 'read')
  try {
    const header = Buffer.alloc(BATCH_HEADER_BYTES)
    files.read(descriptor, header, header.length, 0)
    return isBatchCompacted(header)
  } finally {
    files.close(descriptor)
  }
}
