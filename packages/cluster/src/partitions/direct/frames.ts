// Hot: every forwarded batch and its response is one frame.
//
// frame => size(uint32) id(uint32) body

import { readUint32, writeUint32 } from '@tsq/protocol'

const HEADER_BYTES = 8
const ID_OFFSET = 4
/** Requests and responses also fit in a NATS message, of which nodes use at most 1 MiB. */
export const MAX_BODY_BYTES = 1024 * 1024

export function encodeFrame(id: number, body: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(HEADER_BYTES + body.length)
  writeUint32(frame, 0, body.length)
  writeUint32(frame, ID_OFFSET, id)
  frame.set(body, HEADER_BYTES)
  return frame
}

/** Splits a byte stream into frames. */
export class FrameReader {
  readonly #onFrame: (id: number, body: Buffer) => void
  /** The start of an incomplete frame. */
  #held: Buffer[] = []
  #heldBytes = 0
  #neededBytes = HEADER_BYTES

  constructor(onFrame: (id: number, body: Buffer) => void) {
    this.#onFrame = onFrame
  }

  /** Keeps the chunk. Returns false at a frame that is too large, and for all later chunks. */
  read(chunk: Buffer): boolean {
    if (this.#neededBytes === Infinity) return false
    this.#held.push(chunk)
    this.#heldBytes += chunk.length
    if (this.#heldBytes < this.#neededBytes) return true
    let bytes = this.#held.length === 1 ? chunk : Buffer.concat(this.#held)
    for (;;) {
      const size = bytes.length < HEADER_BYTES ? 0 : readUint32(bytes, 0)
      this.#neededBytes = size > MAX_BODY_BYTES ? Infinity : HEADER_BYTES + size
      if (bytes.length < this.#neededBytes) break
      this.#onFrame(readUint32(bytes, ID_OFFSET), bytes.subarray(HEADER_BYTES, this.#neededBytes))
      bytes = bytes.subarray(this.#neededBytes)
    }
    this.#held = bytes.length === 0 ? [] : [bytes]
    this.#heldBytes = bytes.length
    return this.#neededBytes !== Infinity
  }
}
