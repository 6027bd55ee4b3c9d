import { BatchScanner, type Damage, findPadding, type LogFiles, Segment } from '@tsq/broker'
import {
  checkStoredHeaders,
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
  /** Without padding. */
  readonly bytes: number
  readonly deferredBatches: number
  /** Whether some messages have headers. */
  readonly hasHeaders: boolean
  readonly damages: readonly Damage[]
  /** Descriptions of batches that have a valid checksum but invalid contents. */
  readonly invalidBatches: readonly string[]
  /** Whether the index file agrees; undefined if it is missing or damaged. */
  readonly isIndexValid: boolean | undefined
  /** The length that its index lists. Only a deep check reads it, since a running nsqd may change either file. */
  readonly indexedBytes: number | undefined
}

/**
 * Scans a segment without changing it, and adds its sequence numbers to `present`.
 *
 * @param isDeep also check every message and the index, not only the batch headers.
 */
export function checkSegment(
  files: LogFiles,
  segment: Segment,
  present: Ranges,
  idPrefixes: readonly number[],
  isDeep: boolean,
): SegmentReport {
  const descriptor = files.open(segment.file, 'read')
  try {
    const fileBytes = files.size(descriptor)
    // Found first, since a running nsqd overwrites the padding during the scan.
    const paddingStart = findPadding(files, descriptor, fileBytes)
    const scanner = new BatchScanner(files, descriptor, { checkFrames: isDeep, fileBytes })
    const invalidBatches: string[] = []
    let end = segment.firstSequence
    let deferredBatches = 0
    let hasHeaders = false
    while (scanner.next()) {
      const { firstSequence, count, dueMs } = scanner.header
      if (firstSequence < end) {
        if (isDeep)
          invalidBatches.push(
            `the batch at byte ${scanner.offset} repeats message ${firstSequence}`,
          )
        continue
      }
      if (isDeep) invalidBatches.push(...problemsOfBatch(scanner, idPrefixes))
      hasHeaders ||= scanner.header.hasHeaders
      present.add(firstSequence, firstSequence + count)
      end = firstSequence + count
      if (dueMs !== 0) deferredBatches += 1
    }
    const damages = scanner.damages.filter(
      ({ fromByte }) => fromByte === 0 || fromByte < paddingStart,
    )
    const bytes = damages.at(-1)?.isTail === true ? fileBytes : scanner.validEnd
    return {
      file: segment.file,
      firstSequence: segment.firstSequence,
      endSequence: end,
      bytes,
      deferredBatches,
      hasHeaders,
      damages,
      invalidBatches,
      isIndexValid: isDeep
        ? compareIndex(files, segment, { bytes, end, deferredBatches })
        : undefined,
      indexedBytes: isDeep ? segment.indexedBytes(files) : undefined,
    }
  } finally {
    files.close(descriptor)
  }
}

function* problemsOfBatch(scanner: BatchScanner, idPrefixes: readonly number[]): Iterable<string> {
  const { firstSequence, count, hasHeaders } = scanner.header
  const wrong = findWrongId(scanner.frames(), firstSequence, count, idPrefixes)
  if (wrong !== -1) yield `message ${wrong} has an id that does not match its position`
  const broken = hasHeaders ? findBrokenHeaders(scanner.frames(), firstSequence) : -1
  if (broken !== -1) yield `message ${broken} has broken headers`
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
      checkStoredHeaders(frames, start + HEADERS_AT, body)
    } catch {
      return sequence
    }
  }
  return -1
}
