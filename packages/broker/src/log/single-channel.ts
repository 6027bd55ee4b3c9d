// A message addressed to a single channel is stored as a deferred message that is due immediately. Its due time is a
// negative marker derived from the channel's name. Real due times are never negative.

import { crc32c } from '@node-rs/crc32'

/** The pseudo due time of messages addressed to this channel only. */
export function singleChannelMarkerOf(channel: string): number {
  return -(crc32c(channel) || 1)
}

/** Whether a message with this due time is addressed to a single channel other than the one with the marker `own`. */
export function isForAnother(dueMs: number, own: number): boolean {
  return dueMs < 0 && dueMs !== own
}
