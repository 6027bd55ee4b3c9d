import { frameBytesAt } from '@tsq/protocol'

import { BATCH_HEADER_BYTES, type Batched } from '../log/batch.ts'
import type { OpenFiles } from '../log/disk/open-files.ts'
import { BatchScanner } from '../log/reading/scan.ts'
import type { Segment } from '../log/disk/segment.ts'
import type { FrameDirectories } from '../log/memory/frame-directory.ts'
import { framesBytes } from '../log/memory/tail.ts'
import type { Steps } from '../base/steps.ts'
import type { LiveMessages } from './live-messages.ts'

export interface RunVisitor {
  /** Consecutive live messages of one batch. `frames` is borrowed for the call. */
  live(run: Batched, frames: Buffer): void
  /** Deferred or single-channel messages that are not live. Some below all cursors are omitted. */
  deadDeferred?(from: number, to: number): void
}

/**
 * Visits the live messages of a segment, reading only the index blocks that have some. Ends early
 * if the segment is deleted.
 *
 * @param from earlier messages are skipped.
 * @throws file system errors, and for damage near a live message. Delivery reports that loss, and
 * compaction must not hide it.
 */
export function* visitLiveRuns(
  open: OpenFiles,
  segment: Segment,
  live: LiveMessages,
  visitor: RunVisitor,
  from = 0,
): Steps<void> {
  for (let index = 0; index < segment.indexEntryCount && !segment.isRemoved; index++) {
    const { firstSequence, endSequence, fromByte, toByte } = segment.blockAt(index)
    if (live.next(Math.max(firstSequence, from)) >= endSequence) continue
    // The file is opened for each block, since it may have been closed during a pause.
    const { descriptor } = open.use(segment.file, 'read')
    const range = { fromByte, fileBytes: toByte, lowestSequence: firstSequence }
    const scanner = new BatchScanner(open.files, descriptor, { checkFrames: true, ...range })
    while (scanner.next() && scanner.isUnbroken) visitBatch(scanner, live, visitor, from)
    if (!scanner.isUnbroken) throw new Error(`corrupt data in bytes ${fromByte}-${toByte}`)
    yield
  }
}

export function visitBatch(
  scanner: BatchScanner,
  live: LiveMessages,
  visitor: RunVisitor,
  lowest = 0,
): void {
  const { firstSequence, count, dueMs, hasHeaders } = scanner.header
  const batchEnd = firstSequence + count
  const isDeferred = dueMs !== 0
  const frames = scanner.frames()
  let offset = 0
  for (let sequence = firstSequence; sequence < batchEnd;) {
    const from = Math.min(live.next(Math.max(sequence, lowest), isDeferred), batchEnd)
    if (isDeferred && from > sequence) visitor.deadDeferred?.(sequence, from)
    if (from === batchEnd) return
    const start = offset + framesBytes(frames, offset, from - sequence)
    sequence = live.endOfRun(from, batchEnd, isDeferred)
    offset = start + framesBytes(frames, start, sequence - from)
    const run = { firstSequence: from, count: sequence - from, dueMs, hasHeaders }
    visitor.live(run, frames.subarray(start, offset))
  }
}

export interface LiveSize {
  /** The size of the segment after compaction. */
  bytes: number
  /** The most that one message contributes to `bytes`. */
  largestBytes: number
}

/** Measures a segment's live messages. A count is not enough: a few large ones may fill it. */
export function* measureLive(
  open: OpenFiles,
  segment: Segment,
  live: LiveMessages,
): Steps<LiveSize> {
  const size = { bytes: 0, largestBytes: 0 }
  yield* visitLiveRuns(open, segment, live, {
    live(_run, frames) {
      size.bytes += BATCH_HEADER_BYTES + frames.length
      for (let at = 0; at < frames.length; at += frameBytesAt(frames, at)) {
        size.largestBytes = Math.max(
          size.largestBytes,
          BATCH_HEADER_BYTES + frameBytesAt(frames, at),
        )
      }
    },
  })
  return size
}

/**
 * An upper bound for the size of a segment after compaction, found without reading the segment. A
 * block without a frame directory counts with its whole size.
 */
export function* boundLive(
  directories: FrameDirectories,
  segment: Segment,
  live: LiveMessages,
): Steps<number> {
  let bytes = 0
  for (let block = 0; block < segment.indexEntryCount; block++) {
    const { firstSequence, endSequence, fromByte, toByte } = segment.blockAt(block)
    const directory = directories.get(segment, segment.indexOffsetAt(block))
    let isListed = true
    for (let at = live.next(firstSequence); at < endSequence; at = live.next(at + 1)) {
      const index = directory?.find(at) ?? -1
      if (index === -1) isListed = false
      else bytes += directory!.bytesOf(index)
      bytes += BATCH_HEADER_BYTES
    }
    if (!isListed) bytes += toByte - fromByte
    yield
  }
  return bytes
}
