import { frameBytesAt } from '@tsq/protocol'
import { isShortage } from '@tsq/protocol/system-errors'

import { isDefect } from '../base/assert.ts'
import { BATCH_HEADER_BYTES, type BatchHeader, writeBatchHeader } from './batch.ts'
import type { TopicLog } from './topic-log.ts'

/**
 * Reads the messages `from`…`to` (exclusive) from disk, as batches trimmed to that range. Deleted and unreadable
 * messages are omitted.
 *
 * @throws if the process is out of descriptors or memory, or the log is closed, since the messages still exist then.
 */
export function* batchesBetween(log: TopicLog, from: number, to: number): Iterable<Buffer> {
  if (log.isClosed) throw new Error('the log is closed')
  for (const [first, end] of log.segmentRanges()) {
    if (end <= from || first >= to) continue
    try {
      yield* batchesFrom(log, Math.max(first, from), to)
    } catch (error) {
      if (isDefect(error) || isShortage(error)) throw error
    }
  }
}

/** Reads only the segment that contains message `from`. */
function* batchesFrom(log: TopicLog, from: number, to: number): Iterable<Buffer> {
  const scanner = log.scanFrom(from)
  while (scanner?.next() === true && scanner.header.firstSequence < to) {
    const { header } = scanner
    if (header.firstSequence + header.count <= from) continue
    yield cutBatch(header, scanner.frames(), from, to)
  }
}

/** Trims a batch to a range of sequence numbers, end exclusive. */
function cutBatch(header: BatchHeader, frames: Buffer, from: number, to: number): Buffer {
  const { firstSequence, count } = header
  const first = Math.max(firstSequence, from)
  const end = Math.min(firstSequence + count, to)
  let at = 0
  let sequence = firstSequence
  for (; sequence < first; sequence++) at += frameBytesAt(frames, at)
  const start = at
  for (; sequence < end; sequence++) at += frameBytesAt(frames, at)
  const batch = Buffer.allocUnsafe(BATCH_HEADER_BYTES + at - start)
  frames.copy(batch, BATCH_HEADER_BYTES, start, at)
  const cut = { ...header, firstSequence: first, count: end - first }
  writeBatchHeader(batch, 0, batch.subarray(BATCH_HEADER_BYTES), cut, 0)
  return batch
}
