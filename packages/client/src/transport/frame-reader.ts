// Hot: every byte from nsqd passes here. A frame that is complete within a chunk is not copied. A
// frame that is split over chunks is copied once it is complete.

import { FRAME_SIZE_BYTES, FRAME_TYPE_BYTES } from '@tsq/protocol'
import { PeerError } from '../errors.ts'

/** Receives the frames. Their data is at start…end of `buffer`, which never changes afterwards. */
export type FrameSink = (type: number, buffer: Buffer, start: number, end: number) => void

/** `HTTP` read as a frame size: the peer speaks HTTP. */
const HTTP_AS_SIZE = 0x48545450
export const HTTP_RESPONSE = 'unexpected HTTP response, an nsqd TCP endpoint is required'
const FIRST_ROOM_BYTES = 65_536
const EMPTY = Buffer.alloc(0)

export class FrameReader {
  readonly #sink: FrameSink
  readonly #maxFrameBytes: number
  /**
   * The incomplete frame. Its buffer grows with the bytes received, to at most twice their size.
   */
  #partial: Buffer = EMPTY
  #held = 0
  /** How many bytes to buffer before continuing: first the size field, then the whole frame. */
  #needed = 0
  #isStopped = false

  constructor(maxFrameBytes: number, sink: FrameSink) {
    this.#maxFrameBytes = maxFrameBytes
    this.#sink = sink
  }

  /** Passes on no more frames; {@link rest} returns the bytes after the last one. */
  stop(): void {
    this.#isStopped = true
  }

  /**
   * Returns the bytes that were not passed on as frames. Empties the reader, and ends {@link stop}.
   */
  rest(): Buffer {
    const rest = this.#partial.subarray(0, this.#held)
    this.#clear()
    this.#isStopped = false
    return rest
  }

  /**
   * @param chunk not copied, so it must not change afterwards.
   * @throws {PeerError} for an impossible size. The reader cannot be used afterwards.
   */
  push(chunk: Buffer): void {
    let at = 0
    while (this.#held > 0 && !this.#isStopped) {
      const taken = Math.min(this.#needed - this.#held, chunk.length - at)
      this.#keep(chunk, at, at + taken)
      at += taken
      if (this.#held < this.#needed) return
      this.#complete()
    }
    if (!this.#isStopped) at = this.#readWhole(chunk, at)
    const left = chunk.length - at
    if (left === 0) return
    if (this.#held === 0 && !this.#isStopped) {
      this.#needed =
        left < FRAME_SIZE_BYTES ? FRAME_SIZE_BYTES : FRAME_SIZE_BYTES + this.#sizeAt(chunk, at)
    }
    this.#keep(chunk, at, chunk.length)
  }

  #readWhole(chunk: Buffer, from: number): number {
    const end = chunk.length
    let at = from
    while (end - at >= FRAME_SIZE_BYTES && !this.#isStopped) {
      const next = at + FRAME_SIZE_BYTES + this.#sizeAt(chunk, at)
      if (next > end) break
      const start = at + FRAME_SIZE_BYTES + FRAME_TYPE_BYTES
      at = next
      this.#sink(readInt32(chunk, start - FRAME_TYPE_BYTES), chunk, start, next)
    }
    return at
  }

  /** Called when all needed bytes are held: those of a size field or of a frame. */
  #complete(): void {
    const frame = this.#partial
    if (this.#needed === FRAME_SIZE_BYTES) {
      this.#needed += this.#sizeAt(frame, 0)
      return
    }
    const end = this.#held
    this.#clear()
    const start = FRAME_SIZE_BYTES + FRAME_TYPE_BYTES
    this.#sink(readInt32(frame, FRAME_SIZE_BYTES), frame, start, end)
  }

  #keep(chunk: Buffer, start: number, end: number): void {
    const held = this.#held + end - start
    if (held > this.#partial.length) {
      const room = Math.max(held, Math.min(this.#needed, Math.max(held * 2, FIRST_ROOM_BYTES)))
      const grown = Buffer.allocUnsafe(room)
      this.#partial.copy(grown, 0, 0, this.#held)
      this.#partial = grown
    }
    chunk.copy(this.#partial, this.#held, start, end)
    this.#held = held
  }

  #clear(): void {
    this.#partial = EMPTY
    this.#held = 0
    this.#needed = 0
  }

  #sizeAt(source: Buffer, at: number): number {
    const size = readInt32(source, at)
    if (size >= FRAME_TYPE_BYTES && size <= this.#maxFrameBytes) return size
    if (size === HTTP_AS_SIZE) throw new PeerError(HTTP_RESPONSE)
    throw new PeerError(
      `frame size ${size} is not within ${FRAME_TYPE_BYTES}-${this.#maxFrameBytes}`,
    )
  }
}

function readInt32(source: Buffer, at: number): number {
  return (source[at]! << 24) | (source[at + 1]! << 16) | (source[at + 2]! << 8) | source[at + 3]!
}
