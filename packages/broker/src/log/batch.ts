// The on-disk format of a batch: a header followed by message frames in wire format.
//
// batch  => magic("TSQB") crc(uint32) frames-bytes(uint32) count(uint32) first-sequence(uint64) due(uint64, Unix ms)
//           flags(uint32) skipped(uint32) frames
//
// `skipped` is how many sequence numbers before the first one have no message, as after a failed write or compaction.
// Otherwise the numbers of a segment are consecutive.
//
// For single-channel messages, `due` is the CRC-32C of the channel's name. Versions that do not know this read it as a
// time in 1970 and deliver the messages to all channels.
//
// The CRC is CRC-32C over everything that follows it: the rest of the header and all frames.

import { crc32c } from '@node-rs/crc32'
import {
  crc32c as shortCrc32c,
  frameBytesAt,
  MESSAGE_FRAME_HEADER_BYTES,
  readUint32,
  writeUint32,
} from '@tsq/protocol'

import { assert } from '../base/assert.ts'

export const BATCH_HEADER_BYTES = 40
export const BATCH_MAGIC = 0x54535142
/** The batch holds deferred messages, which are all due at the header's due time. */
const BATCH_DEFERRED = 1
/** The messages have headers, in the format of protocol/src/headers.ts. */
export const BATCH_HEADERS = 2
/** Only one channel gets the messages. */
const BATCH_FOR_ONE = 4
/** The batch was written by compaction (see `superseded.ts`). Readers that do not know this flag ignore it. */
const BATCH_COMPACTED = 8
/** Messages of a batch were published within this time: the high halves of their timestamps, in ns, are the same. */
export const BATCH_SPAN_MS = 2 ** 32 / 1e6
export const MAX_SKIPPED = 2 ** 32 - 1

const CRC_OFFSET = 4
const CHECKED_OFFSET = 8
const FRAMES_BYTES_OFFSET = 8
const COUNT_OFFSET = 12
const SEQUENCE_OFFSET = 16
const DUE_OFFSET = 24
const FLAGS_OFFSET = 32
const SKIPPED_OFFSET = 36
const TWO_32 = 2 ** 32
const MIN_FRAME_BYTES = MESSAGE_FRAME_HEADER_BYTES + 1

/** What the messages of a batch have in common. */
export interface Batched {
  firstSequence: number
  count: number
  /** Unix ms; 0 if not deferred, and negative for single-channel messages (`single-channel.ts`). */
  dueMs: number
  hasHeaders: boolean
}

/** The fields of a batch's header. */
export interface BatchHeader extends Batched {
  crc: number
  framesBytes: number
  skipped: number
}

/**
 * Writes the header for `frames` into `target`, at `offset`.
 *
 * @param skipped at most {@link MAX_SKIPPED}.
 */
export function writeBatchHeader(
  target: Buffer,
  offset: number,
  frames: Buffer,
  batched: Batched,
  skipped: number,
  isCompacted = false,
): void {
  writeFields(target, offset, frames.length, batched, skipped, isCompacted)
  const head = shortCrc32c(target, offset + CHECKED_OFFSET, offset + BATCH_HEADER_BYTES)
  writeUint32(target, offset + CRC_OFFSET, crc32c(frames, head))
}

/**
 * Writes the header of a short batch whose frames are in `batch` already. For a few hundred bytes, computing the checksum in
 * JavaScript is faster than calling the native addon.
 */
export function completeShortBatch(batch: Buffer, batched: Batched, skipped: number): void {
  writeFields(batch, 0, batch.length - BATCH_HEADER_BYTES, batched, skipped, false)
  writeUint32(batch, CRC_OFFSET, shortCrc32c(batch, CHECKED_OFFSET, batch.length))
}

function writeFields(
  target: Buffer,
  offset: number,
  framesBytes: number,
  { firstSequence, count, dueMs, hasHeaders }: Batched,
  skipped: number,
  isCompacted: boolean,
): void {
  assert(
    count > 0 && skipped >= 0 && skipped <= MAX_SKIPPED,
    'batches follow one another in a segment',
  )
  writeUint32(target, offset, BATCH_MAGIC)
  writeUint32(target, offset + FRAMES_BYTES_OFFSET, framesBytes)
  writeUint32(target, offset + COUNT_OFFSET, count)
  writeUint64(target, offset + SEQUENCE_OFFSET, firstSequence)
  writeUint64(target, offset + DUE_OFFSET, Math.abs(dueMs))
  const flags =
    (dueMs === 0 ? 0 : BATCH_DEFERRED) |
    (dueMs < 0 ? BATCH_FOR_ONE : 0) |
    (isCompacted ? BATCH_COMPACTED : 0) |
    (hasHeaders ? BATCH_HEADERS : 0)
  writeUint32(target, offset + FLAGS_OFFSET, flags)
  writeUint32(target, offset + SKIPPED_OFFSET, skipped)
}

/**
 * Reads the header at `offset`, of which all 40 bytes must be there. Returns false if it is not a header: its magic
 * is wrong, or its numbers are impossible. Does not check the frames, as {@link isBatchValid} does.
 */
export function readBatchHeader(source: Buffer, offset: number, header: BatchHeader): boolean {
  if (readUint32(source, offset) !== BATCH_MAGIC) return false
  header.crc = readUint32(source, offset + CRC_OFFSET)
  header.framesBytes = readUint32(source, offset + FRAMES_BYTES_OFFSET)
  header.count = readUint32(source, offset + COUNT_OFFSET)
  header.firstSequence = readUint64(source, offset + SEQUENCE_OFFSET)
  header.dueMs = readUint64(source, offset + DUE_OFFSET)
  header.skipped = readUint32(source, offset + SKIPPED_OFFSET)
  const flags = readUint32(source, offset + FLAGS_OFFSET)
  const isDeferred = (flags & BATCH_DEFERRED) !== 0
  header.hasHeaders = (flags & BATCH_HEADERS) !== 0
  if ((flags & BATCH_FOR_ONE) !== 0) header.dueMs = -header.dueMs
  return (
    header.count > 0 &&
    header.framesBytes >= header.count * MIN_FRAME_BYTES &&
    header.firstSequence <= Number.MAX_SAFE_INTEGER &&
    isDeferred === (header.dueMs !== 0)
  )
}

/** Whether the batch at `offset`, all of which must be in `source`, is undamaged: its CRC is right and its frames add up. */
export function isBatchValid(source: Buffer, offset: number, header: BatchHeader): boolean {
  const framesStart = offset + BATCH_HEADER_BYTES
  const framesEnd = framesStart + header.framesBytes
  if (crc32c(source.subarray(offset + CHECKED_OFFSET, framesEnd)) !== header.crc) return false
  let at = framesStart
  let count = 0
  while (at + MESSAGE_FRAME_HEADER_BYTES < framesEnd) {
    at += frameBytesAt(source, at)
    count += 1
  }
  return at === framesEnd && count === header.count
}

export function isBatchCompacted(header: Buffer): boolean {
  return (readUint32(header, FLAGS_OFFSET) & BATCH_COMPACTED) !== 0
}

export function emptyBatchHeader(): BatchHeader {
  return {
    crc: 0,
    framesBytes: 0,
    count: 0,
    firstSequence: 0,
    dueMs: 0,
    hasHeaders: false,
    skipped: 0,
  }
}

export function writeUint64(target: Buffer, offset: number, value: number): void {
  writeUint32(target, offset, Math.floor(value / TWO_32))
  writeUint32(target, offset + 4, value % TWO_32)
}

export function readUint64(source: Buffer, offset: number): number {
  return readUint32(source, offset) * TWO_32 + readUint32(source, offset + 4)
}
