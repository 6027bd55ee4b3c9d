// Padding is bytes without meaning after the last batch of a segment, which later batches overwrite. Syncing an append must
// also store the file's new size and blocks; syncing an overwrite stores only the data. See docs/dev/storage.md#padding.

import type { LogFiles } from '../files.ts'

/**
 * Not zero, which is what a lost or damaged block reads as: recovery must report that, and need not report padding. File
 * systems that compress, and thin volumes, also allocate no blocks for zeros.
 */
export const PADDING_BYTE = 0xfe
const SEARCH_BYTES = 4096

let padding = Buffer.alloc(0)

/** Shared, so it must not be changed. */
export function paddingOf(bytes: number): Buffer {
  if (padding.length < bytes) padding = Buffer.alloc(bytes, PADDING_BYTE)
  return padding.subarray(0, bytes)
}

/**
 * The offset from which a file holds only padding bytes, or has been truncated meanwhile; `fileBytes` if it ends in another
 * byte. A message may end in such bytes too, so the last batch may reach beyond this offset.
 *
 * Batches are written in order. So even while nsqd overwrites the padding, the bytes before this offset no longer change.
 *
 * @throws file system errors.
 */
export function findPadding(files: LogFiles, descriptor: number, fileBytes: number): number {
  const block = Buffer.allocUnsafe(SEARCH_BYTES)
  for (let end = fileBytes; end > 0; end -= SEARCH_BYTES) {
    const start = Math.max(end - SEARCH_BYTES, 0)
    let length = files.read(descriptor, block, end - start, start)
    while (length > 0 && block[length - 1] === PADDING_BYTE) length -= 1
    if (length > 0) return start + length
  }
  return 0
}
