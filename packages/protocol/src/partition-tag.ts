// A connection that negotiated `partition_tags` gets a tag after the `OK` or the receipt of a publish to a partitioned topic.
// Nodes that give the same tag for a topic store a message in the same partition, so a client may use any of them.
//
// response => ("OK" | receipt)  tag(int32)

import { FRAME_HEADER_BYTES, FRAME_TYPE_RESPONSE, RESPONSE_OK } from './constants.ts'
import { encodeFrame } from './frames.ts'
import { RECEIPT_BYTES } from './receipt.ts'

export const PARTITION_TAG_BYTES = 4

/** @param frame a whole `OK` or receipt frame. */
export function withPartitionTag(frame: Buffer, tag: number): Buffer {
  const bytes = Buffer.alloc(PARTITION_TAG_BYTES)
  bytes.writeInt32BE(tag)
  return encodeFrame(
    FRAME_TYPE_RESPONSE,
    Buffer.concat([frame.subarray(FRAME_HEADER_BYTES), bytes]),
  )
}

/** Reads the data of a response frame, at start…end. Undefined if it has no tag. */
export function readPartitionTag(buffer: Buffer, start: number, end: number): number | undefined {
  const length = end - start - PARTITION_TAG_BYTES
  if (length !== RESPONSE_OK.length && length !== RECEIPT_BYTES) return undefined
  const isOk =
    buffer[start] === RESPONSE_OK.charCodeAt(0) && buffer[start + 1] === RESPONSE_OK.charCodeAt(1)
  return isOk ? buffer.readInt32BE(end - PARTITION_TAG_BYTES) : undefined
}
