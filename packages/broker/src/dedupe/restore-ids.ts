import {
  extensionBytesAt,
  frameBytesAt,
  HEADERS_AT,
  HEADERS_LENGTH_BYTES,
  EPOCH_LIMIT,
  MESSAGE_BODY_OFFSET,
  MESSAGE_ID_OFFSET,
  readIdPrefix,
} from '@tsq/protocol'

import { BATCH_SPAN_MS } from '../log/batch.ts'
import { publishedMsAt } from '../log/reading/frame-time.ts'
import type { BatchScanner } from '../log/reading/scan.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { Steps } from '../base/steps.ts'
import { CANCELLATION_MARKER } from './directives.ts'
import type { Duplicates } from './duplicates.ts'
import { StoredBatch } from './numbered-batch.ts'

/** The messages whose ids are wanted. */
export interface WantedIds {
  /** The earliest publish time, in Unix ms. */
  readonly sinceMs: number
  /** They count as younger by this much. See `ageMarginOf`. */
  readonly marginMs?: number
  /** The first sequence number. */
  readonly from: number
  /** Restricts them to the epoch of this id prefix. The node id may have changed, as when a node joins a cluster. */
  readonly prefix?: number | undefined
  /** Only the tokens of calls are wanted, and no ids. */
  readonly onlyCalls?: boolean
}

/**
 * Rebuilds the deduplication window from the log. That is the only record of the ids, so an id is never remembered for a
 * message that was lost.
 *
 * @returns the first message of the segments that it has read.
 * @throws file system errors.
 */
export function* restoreIds(
  duplicates: Duplicates,
  log: TopicLog,
  wanted: WantedIds,
): Steps<number> {
  let oldest = Infinity
  for (const segment of log.segmentsBelow(Infinity)) {
    if (segment.endSequence <= wanted.from) continue
    // A duplicate must not be acknowledged if its original may not be durable.
    if (segment.isDoubtful || segment.newestMs() + BATCH_SPAN_MS < wanted.sinceMs) continue
    oldest = Math.min(oldest, segment.firstSequence)
    try {
      const scanner = log.scanFrom(Math.max(segment.firstSequence, wanted.from))
      while (scanner?.next()) restoreBatch(duplicates, scanner, wanted)
    } catch (error) {
      throw log.readFailure(segment.firstSequence, error as Error)
    }
    yield
  }
  // An open log may have messages that are in memory only.
  const from = Math.max(log.segments?.endSequence ?? 0, log.tailSequence, wanted.from)
  for (let at = log.holes.skip(from); at < log.committedSequence; at = log.holes.skip(at + 1)) {
    const chunk = log.chunkAt(at)
    if (chunk === undefined) continue
    const dueMs = chunk.nextDeferred(at) === at ? chunk.dueMsOf(at) : 0
    const kind = { hasHeaders: chunk.hasHeaders(at), dueMs }
    restoreFrame(duplicates, at, chunk.bytes, chunk.offsetOf(at), kind, wanted)
  }
  duplicates.restoredBatch = undefined
  return oldest
}

/** Adds the ids of the scanner's current batch. */
export function restoreBatch(
  duplicates: Duplicates,
  scanner: BatchScanner,
  wanted: WantedIds,
): void {
  const { firstSequence, count, hasHeaders } = scanner.header
  const mayHaveIds =
    hasHeaders ||
    !duplicates.isDefault ||
    firstSequence < (duplicates.restoredBatch?.endSequence ?? 0)
  if (firstSequence + count <= wanted.from || !mayHaveIds) return
  if (wanted.onlyCalls === true && scanner.header.dueMs !== CANCELLATION_MARKER) return
  const frames = scanner.frames()
  for (let i = 0, at = 0; i < count; i++, at += frameBytesAt(frames, at))
    restoreFrame(duplicates, firstSequence + i, frames, at, scanner.header, wanted)
}

function restoreFrame(
  duplicates: Duplicates,
  sequence: number,
  frames: Buffer,
  at: number,
  { hasHeaders, dueMs }: { readonly hasHeaders: boolean; readonly dueMs: number },
  { sinceMs, marginMs = 0, from, prefix, onlyCalls = false }: WantedIds,
): void {
  const publishedMs = publishedMsAt(frames, at)
  const isOurs =
    prefix === undefined ||
    readIdPrefix(frames, at + MESSAGE_ID_OFFSET) % EPOCH_LIMIT === prefix % EPOCH_LIMIT
  if (!isOurs || publishedMs < sinceMs || sequence < from) return
  const end = at + frameBytesAt(frames, at)
  const begin = at + MESSAGE_BODY_OFFSET
  const headers = hasHeaders ? begin + HEADERS_AT : begin
  const body = hasHeaders ? begin + extensionBytesAt(frames, begin) : begin
  const latestMs = publishedMs + marginMs
  const isCancellation = dueMs === CANCELLATION_MARKER
  if (onlyCalls) {
    if (isCancellation) duplicates.restoreCall(sequence, latestMs, frames, headers, body)
    return
  }
  if (hasHeaders && duplicates.restoredBatch?.has(sequence, frames, at) !== true)
    duplicates.restoredBatch = StoredBatch.at(sequence, frames, at, headers, body)
  const batch = duplicates.restoredBatch
  if (dueMs >= 0 && batch?.has(sequence, frames, at) === true) {
    const { messages } = batch
    messages.set(sequence - batch.firstSequence, frames, headers, body, end)
    const { bytes, bodyStart } = messages
    duplicates.restore(sequence, latestMs, bytes, HEADERS_LENGTH_BYTES, bodyStart, messages.end)
    return
  }
  // Single-channel messages are exempt from deduplication, but a rerun holds its id.
  if (dueMs >= 0 || isCancellation)
    duplicates.restore(sequence, latestMs, frames, headers, body, end, isCancellation)
  else if (hasHeaders) duplicates.rememberRerun(sequence, frames, headers, body, end, latestMs)
}
