// Hot: runs for every delayed publish with headers.

import { DUE_HEADER, HeaderFinder, HEADERS_LENGTH_BYTES } from '@tsq/protocol'

const DUE = new HeaderFinder(DUE_HEADER, { isRare: true })
/** If `##due` and the delay differ by more than this, the publisher's clock is not trusted. */
const TOLERANCE_MS = 60_000

/**
 * When a delayed message is due, in Unix ms. A delay counts from the message's arrival, so messages
 * that are meant for one time would be due at slightly different ones, and lose their order. The
 * header `##due` states that time exactly.
 *
 * @param start where the message begins in `source`: length(uint16) JSON body.
 */
export function dueMsOf(source: Buffer, start: number, nowMs: number, delayMs: number): number {
  const json = start + HEADERS_LENGTH_BYTES
  if (!DUE.find(source, json, json + source.readUInt16BE(start))) return nowMs + delayMs
  const dueMs = Math.ceil(Number(source.toString('latin1', DUE.start, DUE.end)))
  return Math.abs(dueMs - nowMs - delayMs) <= TOLERANCE_MS ? dueMs : nowMs + delayMs
}
