// Moves the live messages after a cut within their file, for a disk that creates no file but still
// appends, as a full XFS volume does, or that has too few blocks for a split. A scan skips damage,
// and ignores every batch that follows one with a higher sequence number. So in each phase it finds
// every live message once:
//
//   1. append copies of the messages, and sync            the originals hide the copies
//   2. invalidate the batches after the cut, last first   each uncovers the copies of its messages
//   3. shorten the batch that the cut is in, if any       this uncovers the copies of its end
//   4. write the copies at the cut (rewrite.ts)           each hides its appended copy
//   5. truncate the file after them

import type { OpenFiles } from '../log/disk/open-files.ts'
import type { Segment } from '../log/disk/segment.ts'
import { writeFully } from '../log/disk/write-batches.ts'
import type { LogFiles } from '../log/files.ts'
import { BatchScanner } from '../log/reading/scan.ts'
import { type Cut, shortenBatch } from './cut.ts'
import type { LiveMessages } from './live-messages.ts'

/** Replaces the first byte of a batch's magic number. */
const INVALID = Buffer.from('-')

/**
 * Appends the copies of the live messages to a segment, and syncs them.
 *
 * @throws file system errors. The segment's own batches are then unchanged.
 */
export function appendCopies(
  files: LogFiles,
  descriptor: number,
  source: Segment,
  copies: Buffer,
): void {
  // A failed attempt may have left copies, which must not follow the new ones.
  if (files.size(descriptor) > source.bytes) files.truncate(descriptor, source.bytes)
  try {
    writeFully(files, descriptor, [copies], copies.length, source.bytes)
    files.sync(descriptor)
  } catch (error) {
    files.truncate(descriptor, source.bytes)
    throw error
  }
}

/**
 * Makes a scan find the appended copies instead of the messages after a cut.
 *
 * @throws file system errors. The segment's index is then invalid after the cut.
 */
export function invalidateOriginals(
  open: OpenFiles,
  descriptor: number,
  source: Segment,
  live: LiveMessages,
  { sequence, offset, batchOffset }: Cut,
): void {
  const { files } = open
  const range = { fromByte: batchOffset ?? offset, fileBytes: source.bytes }
  const scanner = new BatchScanner(files, descriptor, { checkFrames: true, ...range })
  const batches: { readonly at: number; readonly hasLive: boolean }[] = []
  while (scanner.next()) {
    const { firstSequence, count } = scanner.header
    const hasLive = live.next(firstSequence) < firstSequence + count
    if (scanner.offset >= offset) batches.push({ at: scanner.offset, hasLive })
  }
  if (!scanner.isUnbroken) throw new Error(`corrupt data after byte ${range.fromByte}`)
  for (const { at, hasLive } of batches.toReversed()) {
    // The later batches must be durably invalid first. If a power cut brought one back, it would
    // hide the copies of this batch.
    if (hasLive) files.sync(descriptor)
    writeFully(files, descriptor, [INVALID], INVALID.length, at)
  }
  files.sync(descriptor)
  if (batchOffset === undefined) return
  shortenBatch(open, source, batchOffset, sequence)
  files.sync(descriptor)
}
