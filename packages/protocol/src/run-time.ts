// Hot: `runTimeAt` runs for every message with headers that is delivered.
//
// A message's own limit on run time, which replaces the channel's `max_run_time`.

import { extensionBytesAt, HeaderFinder, HEADERS_AT, JSON_HEADERS } from './headers.ts'
import { parseDuration } from './values/duration.ts'

export const RUN_TIME_HEADER = '##max_run_time'
export const MIN_RUN_TIME_MS = 1_000
export const MAX_RUN_TIME_MS = 7 * 24 * 3_600_000
/** Describes the valid values. The text follows `must be`. */
export const RUN_TIME_RULE = 'a duration from 1s to 7d'

/** What {@link runTimeAt} returns instead of a limit. */
export const NO_RUN_TIME = 0
export const INVALID_RUN_TIME = -1

const FINDER = new HeaderFinder(RUN_TIME_HEADER, { isRare: true })

/** The limit in whole milliseconds. Undefined unless the value is text that follows the rule. */
export function parseRunTime(value: unknown): number | undefined {
  const ms = typeof value === 'string' ? parseDuration(value) : undefined
  if (ms === undefined || ms < MIN_RUN_TIME_MS || ms > MAX_RUN_TIME_MS) return undefined
  return Math.round(ms)
}

/**
 * The limit of an extended message whose id ends at `offset`, in milliseconds. It is positive only
 * if the message has a valid header. Nothing is allocated for a message without the header.
 */
export function runTimeAt(source: Buffer, offset: number): number {
  if (source[offset] !== JSON_HEADERS) return NO_RUN_TIME
  const end = offset + extensionBytesAt(source, offset)
  if (!FINDER.find(source, offset + HEADERS_AT, end)) return NO_RUN_TIME
  return parseRunTime(source.toString('utf8', FINDER.start, FINDER.end)) ?? INVALID_RUN_TIME
}
