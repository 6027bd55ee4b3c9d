import {
  extensionBytesAt,
  frameBytesAt,
  HEADERS_AT,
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

/** The messages whose ids are wanted. */
export interface WantedIds {
  /** The earliest publish time, in Unix ms. */
  readonly sinceMs: number
  /** They count as younger by this much. See `ageMarginOf`. */
  readonly marginMs?: number
  /** The first sequence number. */
  readonly from: number
  /** Restricts them to this id prefix. */
  readonly prefix?: number | undefined
}

/**
 * Rebuilds the deduplication window from the log. That is the only record of the ids, so an id is never remembered for a
 * message that was lost.
 *
 * @throws file system errors.
 */
export function* restoreIds(duplicates: Duplicates, log: TopicLog, wanted: WantedIds): Steps<void> {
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
  log.syncAgain(oldest)
}

/** Adds the ids of the scanner's current batch. */
export function restoreBatch(
  duplicates: Duplicates,
  scanner: BatchScanner,
  { sinceMs, marginMs = 0, from, prefix }: WantedIds,
): void {
  const { firstSequence, count, hasHeaders, dueMs } = scanner.header
  const isCancellation = dueMs === CANCELLATION_MARKER
  // Single-channel messages are exempt from deduplication, but a rerun holds its id.
  const isForOneChannel = dueMs < 0 && !isCancellation
  if ((isForOneChannel && !hasHeaders) || firstSequence + count <= from) return
  const frames = scanner.frames()
  let at = 0
  for (let sequence = firstSequence; sequence < firstSequence + count; sequence++) {
    const end = at + frameBytesAt(frames, at)
    const begin = at + MESSAGE_BODY_OFFSET
    const headers = hasHeaders ? begin + HEADERS_AT : begin
    const body = hasHeaders ? begin + extensionBytesAt(frames, begin) : begin
    const publishedMs = publishedMsAt(frames, at)
    const isOurs = prefix === undefined || readIdPrefix(frames, at + MESSAGE_ID_OFFSET) === prefix
    if (isOurs && publishedMs >= sinceMs && sequence >= from) {
      const latestMs = publishedMs + marginMs
      if (isForOneChannel) duplicates.rememberRerun(sequence, frames, headers, body, end, latestMs)
      else duplicates.restore(sequence, latestMs, frames, headers, body, end, isCancellation)
    }
    at = end
  }
}
