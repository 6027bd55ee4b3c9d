// Hot for topics with `track_ids`. The headers by which a message acts on an earlier one with its id.

import { HeaderFinder, withHeaders } from '@tsq/protocol'

import { singleChannelMarkerOf } from '../log/single-channel.ts'

export const ONCE = new HeaderFinder('##once')
export const REPLACE = new HeaderFinder('##replace')
export const CANCEL = new HeaderFinder('##cancel')
const CANCELLED = new HeaderFinder('##cancelled')

/**
 * A cancellation is stored as a message for a channel that cannot exist, which every release skips.
 * The channel's name is part of the format on disk.
 */
export const CANCELLATION_MARKER = singleChannelMarkerOf('#tombstone/1')

/** The header that a message has. It holds the position of its token until the next call. */
export function directiveIn(
  source: Buffer,
  headers: number,
  body: number,
): HeaderFinder | undefined {
  if (headers === body) return undefined
  if (CANCEL.find(source, headers, body)) return CANCEL
  if (REPLACE.find(source, headers, body)) return REPLACE
  return ONCE.find(source, headers, body) ? ONCE : undefined
}

/** For a cancellation by message id, which does not know the publisher's id. */
export function encodeCancellation(sequence: number): Buffer {
  return withHeaders(Buffer.from(`{"##cancelled":"${sequence}"}`), Buffer.from('-'))
}

/** The sequence number that a cancellation names, or 0 if it names a publisher's id instead. */
export function cancelledBy(source: Buffer, headers: number, body: number): number {
  if (headers === body || CANCEL.find(source, headers, body)) return 0
  if (!CANCELLED.find(source, headers, body)) return 0
  return Number(source.toString('latin1', CANCELLED.start, CANCELLED.end))
}
