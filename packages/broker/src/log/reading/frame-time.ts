// Reads when a message was published from its frame.

import { readUint32, TIMESTAMP_OFFSET } from '@tsq/protocol'

const TWO_32 = 2 ** 32
const NS_PER_MS = 1e6

/** The precision of a time read from a frame. A nanosecond timestamp does not fit in a double. */
export const EXACT_TO_MS = 0.001

/** A message's timestamp in Unix ms, exact to {@link EXACT_TO_MS}. */
export function millisecondsOf(high: number, low: number): number {
  return (high * TWO_32 + low) / NS_PER_MS
}

/** The timestamp of the message whose frame is at `offset`, in Unix ms. */
export function publishedMsAt(bytes: Buffer, offset: number): number {
  const at = offset + TIMESTAMP_OFFSET
  return millisecondsOf(readUint32(bytes, at), readUint32(bytes, at + 4))
}
