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
import type { TopicLog } from '../log/topic-log.ts'
import type { Steps } from '../steps.ts'
import type { Duplicates } from './duplicates.ts'

/**
 * Rebuilds the deduplication window from the messages published since `sinceMs`. The log is the only record of the ids,
 * so an id is never remembered for a message that was lost.
 *
 * @param prefix restricts this to messages with this id prefix; undefined for all.
 */
export function* restoreIds(
  duplicates: Duplicates,
  log: TopicLog,
  sinceMs: number,
  prefix: number | undefined,
): Steps<void> {
  let oldest = Infinity
  for (const segment of log.segmentsBelow(Infinity)) {
    // A duplicate must not be acknowledged if its original may not be durable.
    if (segment.isDoubtful || segment.newestMs() + BATCH_SPAN_MS < sinceMs) continue
    oldest = Math.min(oldest, segment.firstSequence)
    try {
      const scanner = log.scanFrom(segment.firstSequence)
      while (scanner?.next()) {
        // Single-channel messages are exempt from deduplication.
        if (scanner.header.dueMs < 0) continue
        const frames = scanner.frames()
        const { firstSequence, count, hasHeaders } = scanner.header
        let at = 0
        for (let i = 0; i < count; i++) {
          const end = at + frameBytesAt(frames, at)
          const begin = at + MESSAGE_BODY_OFFSET
          const headers = hasHeaders ? begin + HEADERS_AT : begin
          const body = hasHeaders ? begin + extensionBytesAt(frames, begin) : begin
          const publishedMs = publishedMsAt(frames, at)
          const isOurs =
            prefix === undefined || readIdPrefix(frames, at + MESSAGE_ID_OFFSET) === prefix
          if (isOurs && publishedMs >= sinceMs) {
            duplicates.restore(firstSequence + i, publishedMs, frames, headers, body, end)
          }
          at = end
        }
      }
    } catch {
      // Delivery reports the read error. A repeated publish is then stored twice, not lost.
    }
    yield
  }
  log.syncAgain(oldest)
}
