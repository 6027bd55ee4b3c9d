// Looks for frames in the middle of nsqd's stream. A candidate must be followed by another plausible frame, if the
// bytes are there to check.

import {
  ATTEMPTS_OFFSET,
  FRAME_HEADER_BYTES,
  FRAME_SIZE_BYTES,
  FRAME_TYPE_ERROR,
  FRAME_TYPE_MESSAGE,
  FRAME_TYPE_RESPONSE,
  MESSAGE_FRAME_HEADER_BYTES,
  MESSAGE_ID_BYTES,
  MESSAGE_ID_OFFSET,
  readPartitionTag,
  readUint32,
  RESPONSE_CLOSE_WAIT,
  RESPONSE_HEARTBEAT,
  RESPONSE_OK,
  TIMESTAMP_OFFSET,
} from '@tsq/protocol'

/** The maximum distance between a plausible message timestamp and the capture's clock. */
const YEAR = 366 * 86_400 * 1_000_000
const WORD = 2 ** 32
const RESPONSES = [RESPONSE_OK, RESPONSE_HEARTBEAT, RESPONSE_CLOSE_WAIT]

/** Returns the offset of the first frame at or after `from`; -1 if there is none. */
export function findFrame(view: Buffer, from: number, at: number, maxBytes: number): number {
  const last = view.length - FRAME_HEADER_BYTES
  for (let start = from; start <= last; start++) {
    if (view[start + 4] !== 0 || view[start + 5] !== 0 || view[start + 6] !== 0) continue
    if (isFrame(view, start, at, maxBytes)) return start
  }
  return -1
}

export function isFrame(view: Buffer, start: number, at: number, maxBytes: number): boolean {
  if (!looksLikeFrame(view, start, at, maxBytes)) return false
  const next = start + FRAME_SIZE_BYTES + readUint32(view, start)
  // The next header is incomplete, so it cannot be checked.
  if (next + MESSAGE_FRAME_HEADER_BYTES > view.length) return true
  return looksLikeFrame(view, next, at, maxBytes)
}

function looksLikeFrame(view: Buffer, start: number, at: number, maxBytes: number): boolean {
  if (start + FRAME_HEADER_BYTES > view.length) return false
  const size = readUint32(view, start)
  const type = readUint32(view, start + FRAME_SIZE_BYTES)
  if (size > maxBytes) return false
  const data = start + FRAME_HEADER_BYTES
  const end = start + FRAME_SIZE_BYTES + size
  if (type === FRAME_TYPE_MESSAGE) return size >= 30 && looksLikeMessage(view, start, at)
  if (size < 6 || end > view.length) return false
  if (type === FRAME_TYPE_ERROR) return view[data] === 0x45 && view[data + 1] === 0x5f
  if (type !== FRAME_TYPE_RESPONSE) return false
  return (
    view[data] === 0x7b ||
    readPartitionTag(view, data, end) !== undefined ||
    RESPONSES.includes(view.toString('latin1', data, Math.min(end, data + 16)))
  )
}

/** Whether the timestamp, attempts and id of the frame are plausible. */
export function looksLikeMessage(view: Buffer, start: number, at: number): boolean {
  if (start + MESSAGE_FRAME_HEADER_BYTES > view.length) return false
  const stampAt = start + TIMESTAMP_OFFSET
  const stamp = (readUint32(view, stampAt) * WORD + readUint32(view, stampAt + 4)) / 1_000
  if (Math.abs(stamp - at) > YEAR) return false
  if (view[start + ATTEMPTS_OFFSET] === 0 && view[start + ATTEMPTS_OFFSET + 1] === 0) return false
  return isHex(view, start + MESSAGE_ID_OFFSET)
}

/** Whether the bytes look like a message id from nsqd: 16 lowercase hex digits. */
export function isHex(view: Buffer, start: number): boolean {
  for (let i = start; i < start + MESSAGE_ID_BYTES; i++) {
    const byte = view[i]!
    if (!((byte >= 0x30 && byte <= 0x39) || (byte >= 0x61 && byte <= 0x66))) return false
  }
  return true
}
