// An add whose id belongs to a job that is stopping is no duplicate, since that job is cancelled. It
// must not run beside that job either, which is just what a replacement with `##after` provides.

import {
  headerEntries,
  HEADERS_LENGTH_BYTES,
  MAX_HEADERS,
  MAX_HEADERS_BYTES,
  withHeaders,
} from '@tsq/protocol'

/**
 * Returns a copy of an add as such a replacement, or undefined if its headers have no room for that.
 * The add's token becomes that of the replacement.
 *
 * @param source has the message from `start` to `end`: length(uint16) JSON body.
 * @param stopping the sequence number of the stopping job.
 */
export function asReplacementAfter(
  source: Buffer,
  start: number,
  end: number,
  stopping: number,
): Buffer | undefined {
  const body = start + HEADERS_LENGTH_BYTES + source.readUInt16BE(start)
  const entries = new Map(headerEntries(source, start + HEADERS_LENGTH_BYTES, body))
  entries.set('##replace', entries.get('##once') ?? `"after-${stopping}"`).set('##after', '"true"')
  entries.delete('##once')
  const json = Buffer.from(
    `{${Array.from(entries, ([name, value]) => `"${name}":${value}`).join()}}`,
  )
  if (entries.size > MAX_HEADERS || json.length > MAX_HEADERS_BYTES) return undefined
  return withHeaders(json, source.subarray(body, end))
}
