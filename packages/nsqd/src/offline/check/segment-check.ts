import { BatchScanner, type Damage, type LogFiles, Segment } from '@tsq/broker'
import {
  checkHeaders,
  extensionBytesAt,
  frameBytesAt,
  HEADERS_AT,
  JSON_HEADERS,
  MESSAGE_BODY_OFFSET,
  MESSAGE_ID_OFFSET,
  readSequenceBits,
  SEQUENCE_MODULUS,
} from '@tsq/protocol'

import type { Ranges } from './ranges.ts'

/** The contents of a segment, and its errors. */
export interface SegmentReport {
  readonly file: string
  readonly firstSequence: number
  /** Sequence number after its last message; the segment's first one if it is empty. */
  readonly endSequence: number
  readonly bytes: number
  readonly deferredBatches: number
  /** Whether some messages have headers. */
  readonly hasHeaders: boolean
  readonly damages: readonly Damage[]
  /** Descriptions of batches that have a valid checksum but invalid contents. */
  readonly invalidBatches: readonly string[]
  /** Whether the index file agrees; undefined if it is missing or damaged. */
  readonly isIndexValid: boolean | undefined
}

/** Checks every batch and message of a segment, without changing anything. */
export function checkSegment(
  files: LogFiles,
  segment: Segment,
  present: Ranges,
  idPrefixes: readonly number[],
): SegmentReport {
  const descriptor = files.open(segment.file, 'read')
  try {
    const bytes = files.size(descriptor)
    const scanner = new BatchScanner(files, descriptor, { checkFrames: true, fileBytes: bytes })
    const invalidBatches: string[] = []
    let end = segment.firstSequence
    let deferredBatches = 0
    let hasHeaders = false
    while (scanner.next()) {
      const { firstSequence, count, dueMs } = scanner.header
      if (firstSequence < end) {
        invalidBatches.push(`the batch at byte ${scanner.offset} repeats message ${firstSequence}`)
        continue
      }
      const wrong = findWrongId(scanner.frames(), firstSequence, count, idPrefixes)
      if (wrong !== -1)
        invalidBatches.push(`message ${wrong} has an id that does not match its position`)
      if (scanner.header.hasHeaders) {
        hasHeaders = true
        const broken = findBrokenHeaders(scanner.frames(), firstSequence)
        if (broken !== -1) invalidBatches.push(`message ${broken} has broken headers`)
      }
      present.add(firstSequence, firstSequence + count)
      end = firstSequence + count
      if (dueMs !== 0) deferredBatches += 1
    }
    return {
      file: segment.file,
      firstSequence: segment.firstSequence,
      endSequence: end,
      bytes,
      deferredBatches,
      hasHeaders,
      damages: scanner.damages,
      invalidBatches,
      isIndexValid: compareIndex(files, segment, { bytes, end, deferredBatches }),
    }
  } finally {
    files.close(descriptor)
  }
}

/** Describes a segment by its index, or by its batch headers if the index is missing or damaged. */
export function readSegment(files: LogFiles, segment: Segment, present: Ranges): SegmentReport {
  const descriptor = files.open(segment.file, 'read')
  try {
    const bytes = files.size(descriptor)
    const scanner = new BatchScanner(files, descriptor, { checkFrames: false, fileBytes: bytes })
    let end = segment.firstSequence
    let deferredBatches = 0
    let hasHeaders = false
    while (scanner.next()) {
      const { firstSequence, count, dueMs } = scanner.header
      if (firstSequence < end) continue
      hasHeaders ||= scanner.header.hasHeaders
      present.add(firstSequence, firstSequence + count)
      end = firstSequence + count
      if (dueMs !== 0) deferredBatches += 1
    }
    const { damages } = scanner
    const { file, firstSequence } = segment
    const counts = { bytes, deferredBatches, hasHeaders, damages }
    const unchecked = { invalidBatches: [], isIndexValid: undefined }
    return { file, firstSequence, endSequence: end, ...counts, ...unchecked }
  } finally {
    files.close(descriptor)
  }
}

function compareIndex(
  files: LogFiles,
  segment: Segment,
  found: { bytes: number; end: number; deferredBatches: number },
): boolean | undefined {
  const indexed = new Segment('', segment.firstSequence)
  const isUsable = indexed.readIndex(
    { readWhole: () => files.readWhole(segment.indexFile) },
    found.bytes,
  )
  if (!isUsable) return undefined
  return indexed.endSequence === found.end && indexed.deferredBatches === found.deferredBatches
}

/** The first message of a batch whose id does not match its position, or -1. */
function findWrongId(
  frames: Buffer,
  firstSequence: number,
  count: number,
  idPrefixes: readonly number[],
): number {
  let at = 0
  for (let sequence = firstSequence; sequence < firstSequence + count; sequence++) {
    const bits = sequence % SEQUENCE_MODULUS
    const offset = at + MESSAGE_ID_OFFSET
    if (!idPrefixes.some((prefix) => readSequenceBits(frames, offset, prefix) === bits)) {
      return sequence
    }
    at += frameBytesAt(frames, at)
  }
  return -1
}

/** The first message of a batch whose headers are malformed, or -1. */
function findBrokenHeaders(frames: Buffer, firstSequence: number): number {
  let sequence = firstSequence
  for (let at = 0; at < frames.length; sequence++) {
    const start = at + MESSAGE_BODY_OFFSET
    at += frameBytesAt(frames, at)
    const body = start + extensionBytesAt(frames, start)
    if (frames[start] !== JSON_HEADERS || body >= at) return sequence
    try {
      checkHeaders(frames, start + HEADERS_AT, body)
    } catch {
      return sequence
    }
  }
  return -1
}
