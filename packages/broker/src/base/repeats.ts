// With `keep_finished`, a message that nsqd publishes again says so, and its record inherits that:
//
//   ##repeat        `retry` for a returned dead letter, `rerun` for the message of a record
//   ##repeat_error  the beginning of that dead letter's error

import {
  headerEntries,
  HeaderFinder,
  HEADERS_LENGTH_BYTES,
  MAX_HEADERS,
  MAX_HEADERS_BYTES,
} from '@tsq/protocol'

const REPEAT = new HeaderFinder('##repeat')
const OF_ONE_PUBLISH = new Set(['##repeat', '##repeat_error', '##added', '##cancel', '##unsent'])
const MAX_ERROR_LENGTH = 500

/** The part of an error that is kept beyond its dead letter. It never ends with half of a character. */
export function shortError(error: string): string {
  const splitsPair = (error.codePointAt(MAX_ERROR_LENGTH - 1) ?? 0) > 0xffff
  return error.slice(0, MAX_ERROR_LENGTH - (splitsPair ? 1 : 0))
}

/** Whether a message, whose headers end where its body begins, was published by a rerun. */
export function isRerun(source: Buffer, headers: number, body: number): boolean {
  if (headers === body || !REPEAT.find(source, headers, body)) return false
  return source.toString('latin1', REPEAT.start, REPEAT.end) === 'rerun'
}

/** Whether a header describes one publish of a message, and is left out of the next. */
export function isRepeatHeader(name: string): boolean {
  return OF_ONE_PUBLISH.has(name)
}

/** Whether a relay could still publish a message in PUB_EXT format to which headers were added. */
export function isWithinHeaderLimits(message: Buffer): boolean {
  const bytes = message.readUInt16BE(0)
  if (bytes > MAX_HEADERS_BYTES) return false
  const entries = headerEntries(message, HEADERS_LENGTH_BYTES, HEADERS_LENGTH_BYTES + bytes)
  return entries.length <= MAX_HEADERS
}
