// Hot: converts frames when a message has headers and the subscriber does not accept them, or the reverse. All other
// frames are sent as they are stored.

import {
  extensionBytesAt,
  frameBytesAt,
  FRAME_SIZE_BYTES,
  HEADERS_KIND_BYTES,
  MESSAGE_BODY_OFFSET,
  NO_HEADERS,
  writeUint32,
} from '@tsq/protocol'

/**
 * Copies the frame at `start` into `target`. Strips its headers or, if it has none, inserts the "no headers" byte.
 * Returns the size of the copy, which grows by at most {@link HEADERS_KIND_BYTES}.
 */
export function reframe(
  source: Buffer,
  start: number,
  hasHeaders: boolean,
  target: Buffer,
  offset: number,
): number {
  const end = start + frameBytesAt(source, start)
  const head = start + MESSAGE_BODY_OFFSET
  let length = offset + source.copy(target, offset, start, head)
  if (!hasHeaders) target[length++] = NO_HEADERS
  const body = hasHeaders ? head + extensionBytesAt(source, head) : head
  length += source.copy(target, length, body, end)
  writeUint32(target, offset, length - offset - FRAME_SIZE_BYTES)
  return length - offset
}

/** Like {@link reframe}, for a run of frames that either all have headers or all have none. */
export function reframeRun(
  source: Buffer,
  start: number,
  end: number,
  count: number,
  hasHeaders: boolean,
): Buffer {
  const target = Buffer.allocUnsafe(end - start + (hasHeaders ? 0 : count * HEADERS_KIND_BYTES))
  let length = 0
  for (let at = start; at < end; at += frameBytesAt(source, at)) {
    length += reframe(source, at, hasHeaders, target, length)
  }
  return target.subarray(0, length)
}
