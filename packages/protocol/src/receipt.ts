// The response that replaces `OK` when a PUB_EXT requests a receipt with the header `##trace_id`.
//
// receipt => "OK"  id(8 bytes)  trace-id(uint64)  sequence(uint64)  frame-bytes(uint32)

import { FRAME_TYPE_RESPONSE, MESSAGE_ID_BYTES, RESPONSE_OK } from './constants.ts'
import { encodeFrame } from './frames.ts'

const ID_AT = RESPONSE_OK.length
const TRACE_ID_AT = ID_AT + MESSAGE_ID_BYTES / 2
const SEQUENCE_AT = TRACE_ID_AT + 8
const FRAME_BYTES_AT = SEQUENCE_AT + 8
export const RECEIPT_BYTES = FRAME_BYTES_AT + 4

/** Where a message was stored. */
export interface Receipt {
  /** 16 hex digits. */
  readonly id: string
  /** The `##trace_id` that the publisher sent. */
  readonly traceId: bigint
  /** The message's number in its topic. */
  readonly sequence: number
  /** Size of its frame. */
  readonly frameBytes: number
}

/** Encodes the whole frame. */
export function encodeReceipt({ id, traceId, sequence, frameBytes }: Receipt): Buffer {
  const data = Buffer.alloc(RECEIPT_BYTES)
  data.write(RESPONSE_OK, 'latin1')
  data.write(id, ID_AT, 'hex')
  data.writeBigUInt64BE(traceId, TRACE_ID_AT)
  data.writeBigUInt64BE(BigInt(sequence), SEQUENCE_AT)
  data.writeUInt32BE(frameBytes, FRAME_BYTES_AT)
  return encodeFrame(FRAME_TYPE_RESPONSE, data)
}

/** Decodes the data of a response frame; undefined if it is not a receipt. */
export function decodeReceipt(data: Buffer): Receipt | undefined {
  if (data.length !== RECEIPT_BYTES || data.toString('latin1', 0, ID_AT) !== RESPONSE_OK) {
    return undefined
  }
  return {
    id: data.toString('hex', ID_AT, TRACE_ID_AT),
    traceId: data.readBigUInt64BE(TRACE_ID_AT),
    sequence: Number(data.readBigUInt64BE(SEQUENCE_AT)),
    frameBytes: data.readUInt32BE(FRAME_BYTES_AT),
  }
}
