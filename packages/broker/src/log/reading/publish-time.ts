// Finds out when a message on disk was published, from the batch that it was written in.

import { TIMESTAMP_OFFSET } from '@tsq/protocol'

import { BATCH_HEADER_BYTES, emptyBatchHeader, readBatchHeader } from '../batch.ts'
import { publishedMsAt } from './frame-time.ts'
import type { OpenFiles } from '../disk/open-files.ts'
import { INDEX_EVERY_BYTES, type Segment } from '../disk/segment.ts'

/** A batch's header and the timestamp of its first message. */
const HEAD_BYTES = BATCH_HEADER_BYTES + TIMESTAMP_OFFSET + 8
/** Every batch between two index entries begins within this many bytes of the first entry. */
const READ_BYTES = INDEX_EVERY_BYTES + HEAD_BYTES

/**
 * Finds out when a message on disk was published. Only reads the beginnings of batches, since the messages of a batch
 * were published at almost the same time.
 *
 * @returns false if nothing can be read; `done` is not called then.
 */
export function readPublishedMs(
  open: OpenFiles,
  segment: Segment,
  sequence: number,
  done: (publishedMs: number | undefined) => void,
): boolean {
  const offset = segment.offsetBefore(sequence)
  const bytes = Buffer.allocUnsafe(Math.min(READ_BYTES, segment.bytes - offset))
  let file: ReturnType<OpenFiles['use']>
  try {
    file = open.use(segment.file, 'read')
  } catch {
    return false
  }
  const finish = open.pinUntil(file, (error: Error | null, read: number) =>
    done(error === null ? publishedMsIn(bytes.subarray(0, read), sequence) : undefined),
  )
  open.files.readLater(file.descriptor, bytes, bytes.length, offset, finish)
  return true
}

/** Finds the batch with the message. `bytes` must begin with that batch or one before it. */
function publishedMsIn(bytes: Buffer, sequence: number): number | undefined {
  const header = emptyBatchHeader()
  let at = 0
  while (at + HEAD_BYTES <= bytes.length && readBatchHeader(bytes, at, header)) {
    if (sequence < header.firstSequence + header.count) {
      return publishedMsAt(bytes, at + BATCH_HEADER_BYTES)
    }
    at += BATCH_HEADER_BYTES + header.framesBytes
  }
  return undefined
}
