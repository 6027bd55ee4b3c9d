// Tries a setting's JSON pointer on the newest messages of a log. Reads only memory.

import { extensionBytesAt, frameBytesAt, HEADERS_AT, MESSAGE_BODY_OFFSET } from '@tsq/protocol'

import type { TopicLog } from '../log/topic-log.ts'
import { ValueFinder } from '../json/value-finder.ts'

const MAX_MESSAGES = 100
const MAX_BYTES = 256 * 1024

export interface PointerSample {
  readonly isMatched: boolean
  /** Messages without a value, which are newer than any match. */
  readonly misses: number
  /** The body of the newest of them. Borrowed until the end of the turn. */
  readonly body: Buffer | undefined
}

/** Stops at the first match. @param from older messages are left out. @param source and `header` as for `ValueFinder`. */
export function samplePointer(
  log: TopicLog,
  from: number,
  source: string,
  header: string | undefined,
): PointerSample {
  const finder = new ValueFinder(source, header)
  const oldest = Math.max(from, log.committedSequence - MAX_MESSAGES)
  let body: Buffer | undefined
  let misses = 0
  let leftBytes = MAX_BYTES
  for (let sequence = log.committedSequence - 1; sequence >= oldest && leftBytes > 0; sequence--) {
    const chunk = log.chunkAt(sequence)
    if (chunk === undefined) break
    const { bytes } = chunk
    const offset = chunk.offsetOf(sequence)
    const hasHeaders = chunk.hasHeaders(sequence)
    const start = offset + MESSAGE_BODY_OFFSET
    const bodyStart = hasHeaders ? start + extensionBytesAt(bytes, start) : start
    const end = offset + frameBytesAt(bytes, offset)
    const isFound = finder.find(bytes, hasHeaders ? start + HEADERS_AT : start, bodyStart, end)
    // A fallback id would hide a mistyped pointer.
    if (isFound && !finder.isFallback) return { isMatched: true, misses, body }
    body ??= bytes.subarray(bodyStart, end)
    misses += 1
    leftBytes -= end - start
  }
  return { isMatched: false, misses, body }
}
