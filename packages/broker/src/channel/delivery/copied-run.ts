// Hot: runs for every redelivery, and for every message of a channel that schedules by key.

import {
  frameBytesAt,
  HEADERS_KIND_BYTES,
  MESSAGE_FRAME_HEADER_BYTES,
  writeAttempts,
} from '@tsq/protocol'

import type { Subscriber } from '../consumers/subscriber.ts'
import { reframe } from './reframing.ts'
import { MIN_POOLED_BYTES, RUN_BUFFER_BYTES, RunBuffer } from './run-buffer.ts'

const NOTHING = Buffer.alloc(0)

/**
 * Copies of frames from anywhere in a log, which are sent to a subscriber together. They fit in a
 * {@link RunBuffer}, unless the first is larger.
 */
export class CopiedRun {
  bytes: Buffer = NOTHING
  /** Where the frame that was copied last begins. */
  last = 0
  count = 0
  #length = 0
  #copiedBytes = 0
  /**
   * The pooled buffer that {@link bytes} belongs to; undefined if they were allocated for this run.
   */
  #buffer: RunBuffer | undefined

  /**
   * Makes room for the frame at `start`. Returns false if the run is full, and must be sent first.
   *
   * @param expected how many frames the run may still get, including this one.
   */
  reserve(source: Buffer, start: number, expected: number): boolean {
    const maxBytes = frameBytesAt(source, start) + HEADERS_KIND_BYTES
    if (this.#length + maxBytes <= this.bytes.length) return true
    if (this.count > 0) return false
    const likely = Math.max(maxBytes + (maxBytes >> 3), MESSAGE_FRAME_HEADER_BYTES + 64) * expected
    const size = expected === 1 || maxBytes > RUN_BUFFER_BYTES ? maxBytes : likely
    this.clear()
    if (size >= MIN_POOLED_BYTES && maxBytes <= RUN_BUFFER_BYTES) this.#buffer = RunBuffer.acquire()
    this.bytes = this.#buffer?.bytes ?? Buffer.allocUnsafe(size)
    return true
  }

  /**
   * Copies a frame in the format that the subscriber asked for. It is part of the run only after
   * {@link keep}.
   */
  copy(subscriber: Subscriber, source: Buffer, start: number, hasHeaders: boolean): void {
    this.last = this.#length
    if (hasHeaders === (subscriber.takesHeaders === true)) {
      this.#copiedBytes = frameBytesAt(source, start)
      const frame = new Uint8Array(source.buffer, source.byteOffset + start, this.#copiedBytes)
      this.bytes.set(frame, this.last)
    } else {
      this.#copiedBytes = reframe(source, start, hasHeaders, this.bytes, this.last)
    }
  }

  keep(attempts: number): void {
    writeAttempts(this.bytes, this.last, attempts)
    this.#length += this.#copiedBytes
    this.count += 1
  }

  /** Sends the frames, if there are any. */
  send(subscriber: Subscriber): void {
    const { bytes, count } = this
    const length = this.#length
    const lender = this.#buffer
    // A buffer that is sent must not be released by `clear`: the subscriber releases it once it is
    // written.
    if (count > 0) this.#buffer = undefined
    this.clear()
    if (count > 0) subscriber.deliver(bytes.subarray(0, length), count, lender)
  }

  clear(): void {
    this.#buffer?.release()
    this.#buffer = undefined
    this.bytes = NOTHING
    this.count = 0
    this.#length = 0
  }
}
