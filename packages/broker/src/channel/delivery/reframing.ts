// Hot: converts frames when a message has headers and the subscriber does not accept them, or the
// reverse. All other frames are sent as they are stored.

import {
  extensionBytesAt,
  frameBytesAt,
  FRAME_SIZE_BYTES,
  HEADERS_KIND_BYTES,
  MESSAGE_BODY_OFFSET,
  NO_HEADERS,
  writeUint32,
} from '@tsq/protocol'

import type { Chunk } from '../../log/memory/chunk.ts'
import type { Subscriber } from '../consumers/subscriber.ts'
import { MIN_POOLED_BYTES, RUN_BUFFER_BYTES, RunBuffer } from './run-buffer.ts'

/** Frames of this average size are converted without copying their bodies. */
const LARGE_FRAME_BYTES = 16 * 1024

/**
 * Copies the frame at `start` into `target`. Strips its headers or, if it has none, inserts the "no
 * headers" byte. Returns the size of the copy, which grows by at most {@link HEADERS_KIND_BYTES}.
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

/**
 * Sends a run of frames that either all have headers or all have none, converted as by
 * {@link reframe}. A long run is sent in several pieces, each of which fits in a {@link RunBuffer}
 * unless its only frame is larger.
 */
export function deliverReframed(
  subscriber: Pick<Subscriber, 'deliver'>,
  source: Buffer,
  start: number,
  end: number,
  hasHeaders: boolean,
): void {
  const growth = hasHeaders ? 0 : HEADERS_KIND_BYTES
  for (let from = start; from < end;) {
    let to = from
    let count = 0
    do {
      to += frameBytesAt(source, to)
      count += 1
    } while (
      to < end &&
      to + frameBytesAt(source, to) - from + (count + 1) * growth <= RUN_BUFFER_BYTES
    )
    const bytes = to - from + count * growth
    const isPooled = bytes >= MIN_POOLED_BYTES && bytes <= RUN_BUFFER_BYTES
    const lender = isPooled ? RunBuffer.acquire() : undefined
    const target = lender?.bytes ?? Buffer.allocUnsafe(bytes)
    // Copying part of one buffer to another allocates a view. So the piece is copied once, and its
    // frames are moved in place.
    source.copy(target, count * growth, from, to)
    const length = hasHeaders ? stripHeaders(target, count) : insertNoHeaders(target, count)
    subscriber.deliver(target.subarray(0, length), count, lender)
    from = to
  }
}

/**
 * Sends a run of large frames, converted as by {@link reframe}, without copying their bodies. The
 * bodies stay in the chunk, so that a topic with many channels does not make a copy for each.
 *
 * Returns false, and sends nothing, if the frames are small or the subscriber cannot take a frame
 * in parts.
 */
export function deliverReframedInParts(
  subscriber: Pick<Subscriber, 'deliverParts'>,
  chunk: Chunk,
  start: number,
  end: number,
  count: number,
  hasHeaders: boolean,
): boolean {
  if (end - start < count * LARGE_FRAME_BYTES || subscriber.deliverParts === undefined) return false
  const { bytes } = chunk
  for (let at = start; at < end; at += frameBytesAt(bytes, at)) {
    const fixedEnd = at + MESSAGE_BODY_OFFSET
    const bodyStart = hasHeaders ? fixedEnd + extensionBytesAt(bytes, fixedEnd) : fixedEnd
    const body = bytes.subarray(bodyStart, at + frameBytesAt(bytes, at))
    const head = Buffer.allocUnsafe(MESSAGE_BODY_OFFSET + (hasHeaders ? 0 : HEADERS_KIND_BYTES))
    bytes.copy(head, 0, at, fixedEnd)
    if (!hasHeaders) head[MESSAGE_BODY_OFFSET] = NO_HEADERS
    writeUint32(head, 0, head.length + body.length - FRAME_SIZE_BYTES)
    chunk.borrow()
    subscriber.deliverParts(head, body, chunk)
  }
  return true
}

/**
 * Removes the headers from the `count` frames at the beginning of `bytes`. Returns the new length
 * of the frames.
 */
function stripHeaders(bytes: Buffer, count: number): number {
  let read = 0
  let write = 0
  // A frame's body and the next frame's fixed fields stay adjacent, so one copy moves both.
  for (let left = count; left > 0; left--) {
    const end = read + frameBytesAt(bytes, write)
    const head = read + MESSAGE_BODY_OFFSET
    const body = head + extensionBytesAt(bytes, head)
    const frameBytes = MESSAGE_BODY_OFFSET + end - body
    writeUint32(bytes, write, frameBytes - FRAME_SIZE_BYTES)
    bytes.copyWithin(write + MESSAGE_BODY_OFFSET, body, left > 1 ? end + MESSAGE_BODY_OFFSET : end)
    read = end
    write += frameBytes
  }
  return write
}

/**
 * Inserts the "no headers" byte into each of `count` frames, and returns their new length. The
 * frames must begin `count` bytes into `bytes`, and end up at its beginning.
 */
function insertNoHeaders(bytes: Buffer, count: number): number {
  let read = count * HEADERS_KIND_BYTES
  let write = 0
  bytes.copyWithin(0, read, read + MESSAGE_BODY_OFFSET)
  for (let left = count; left > 0; left--) {
    const end = read + frameBytesAt(bytes, write)
    const frameBytes = end - read + HEADERS_KIND_BYTES
    const kind = write + MESSAGE_BODY_OFFSET
    writeUint32(bytes, write, frameBytes - FRAME_SIZE_BYTES)
    bytes[kind] = NO_HEADERS
    // One copy moves the body and the next frame's fixed fields. The last body is already in its
    // place.
    if (left > 1) {
      const body = read + MESSAGE_BODY_OFFSET
      bytes.copyWithin(kind + HEADERS_KIND_BYTES, body, end + MESSAGE_BODY_OFFSET)
    }
    read = end
    write += frameBytes
  }
  return write
}
