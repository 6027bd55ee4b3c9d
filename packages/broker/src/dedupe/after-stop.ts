// An add whose id belongs to a job that is stopping is no duplicate, since that job is cancelled. It
// must not run beside that job either. Either their key sees to that, or the add becomes a replacement
// that waits for the run.

import {
  extensionBytesAt,
  frameBytesAt,
  headerEntries,
  HEADERS_AT,
  HEADERS_LENGTH_BYTES,
  MAX_HEADERS,
  MAX_HEADERS_BYTES,
  MESSAGE_BODY_OFFSET,
  withHeaders,
} from '@tsq/protocol'

import { findOne } from '../log/reading/log-reader.ts'
import { PairReader } from './pair-reader.ts'
import type { TrackedPart } from './pending-ids.ts'

/**
 * Whether every channel that runs a message would keep a new one behind it, by their common key. The
 * new message then needs no other wait, and so keeps its place before later messages of that key.
 *
 * @param source has the new message, whose headers span `headers`…`body`.
 */
export function isBehindInKey(
  { log, channels }: TrackedPart,
  running: number,
  source: Buffer,
  [headers, body, end]: readonly [number, number, number],
): boolean {
  const frame = findOne(log, running)
  if (frame.kind !== 'frame') return false
  const { bytes, start, hasHeaders } = frame
  const at = start + MESSAGE_BODY_OFFSET
  const ownBody = hasHeaders ? at + extensionBytesAt(bytes, at) : at
  return channels.values().every(({ admin, settings: { orderBy } }) => {
    if (!admin.isRunning(running)) return true
    if (orderBy === 'off') return false
    const reader = new PairReader(orderBy, 0)
    reader.read(
      bytes,
      hasHeaders ? at + HEADERS_AT : at,
      ownBody,
      start + frameBytesAt(bytes, start),
    )
    const { key } = reader
    reader.read(source, headers, body, end)
    return key > 0 && key === reader.key
  })
}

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
