// Hot: runs for every message that is delivered out of log order.

import { frameBytesAt } from '@tsq/protocol'

import type { Clock } from '../../time/clock.ts'
import { BATCH_HEADER_BYTES } from '../batch.ts'
import type { LogContext } from '../context.ts'
import type { OpenFile, OpenFiles } from '../disk/open-files.ts'
import type { Segments } from '../disk/segments.ts'
import { Chunk, CHUNK_BYTES } from '../memory/chunk.ts'
import { type FrameDirectories, FrameDirectory } from '../memory/frame-directory.ts'
import type { Blocks } from './blocks.ts'

/** How many bytes may be read in whole blocks for each byte that is used. */
const CREDIT_PER_BYTE = 2
const INITIAL_CREDIT = 8 * CHUNK_BYTES
/** So that a long run of cheap reads does not pay for a long run of wasteful ones. */
const MAX_CREDIT = 256 * CHUNK_BYTES
/** How long single reads may block the event loop before others get a turn. */
const SLICE_MS = 2

/** Holds the message that was read last, in any log. */
let single: Chunk | undefined

/**
 * Reads the messages that are needed out of log order: retries, dead letters and the choices of the key scheduler.
 *
 * Reading a whole block is the fastest way if much of it is used, and reads hundreds of times too much if not. So the
 * messages that are used earn credit, and blocks spend it. While there is credit, `Blocks` reads as usual. Without it, only
 * the message's index block is read, and gets a {@link FrameDirectory}. From then on that block's messages are read singly.
 *
 * Single reads block the event loop, for a slice at a time. The block was read before and is usually in the page cache, and a trip
 * through the thread pool costs many times as much as such a read.
 *
 * Whatever goes wrong here is left to `Blocks`, which retries read errors and reports damage.
 */
export class RandomReads {
  readonly #segments: Segments
  readonly #blocks: Blocks
  readonly #open: OpenFiles
  readonly #clock: Clock
  readonly #directories: FrameDirectories
  readonly #onTurn: () => void
  #credit = INITIAL_CREDIT
  #file: OpenFile | undefined
  /** When the current slice ends; Infinity between slices. */
  #sliceEndMs = Infinity
  #isSliceOver = false

  /** @param onTurn called when readers that were refused for the length of a slice may continue. */
  constructor(segments: Segments, blocks: Blocks, context: LogContext, onTurn: () => void) {
    this.#segments = segments
    this.#blocks = blocks
    this.#open = context.openFiles
    this.#clock = context.clock
    this.#directories = context.pool.directories
    this.#onTurn = onTurn
  }

  /** Counts a message that was used, wherever it was found. */
  noteUse(frameBytes: number): void {
    this.#credit = Math.min(this.#credit + CREDIT_PER_BYTE * frameBytes, MAX_CREDIT)
  }

  /** A chunk with only this message, valid until the next call for any log. Undefined if it must be requested. */
  read(sequence: number): Chunk | undefined {
    const segment = this.#segments.find(sequence)
    if (segment === undefined) return undefined
    const offset = segment.offsetBefore(sequence)
    const directory = this.#directories.get(segment, offset)
    if (directory === undefined || !this.#hasTime()) return undefined
    let chunk: Chunk | undefined
    try {
      this.#file = this.#open.use(segment.file, 'read', this.#file)
      chunk = this.#readListed(directory, sequence, this.#file)
    } catch {
      // The request that follows meets the same error, and handles it.
    }
    if (chunk === undefined) this.#directories.delete(segment, offset)
    return chunk
  }

  /** Starts to read the block with a message for which {@link read} returned nothing. */
  request(sequence: number): void {
    const segment = this.#segments.find(sequence)
    if (segment === undefined) {
      this.#blocks.request(sequence)
      return
    }
    const offset = segment.offsetBefore(sequence)
    // The end of the slice wakes the reader.
    if (this.#isSliceOver && this.#directories.get(segment, offset) !== undefined) return
    const { firstSequence, endSequence, fromByte, toByte } = segment.blockOf(sequence)
    const blockBytes = toByte - fromByte
    if (this.#credit > 0) {
      // A block that is larger than a chunk may take a second read.
      const bytes = blockBytes > CHUNK_BYTES ? CHUNK_BYTES + blockBytes : CHUNK_BYTES
      if (this.#blocks.request(sequence)) this.#credit -= bytes
      return
    }
    const hasStarted = this.#blocks.request(sequence, (block, bytes) => {
      // A block with one message is read without waste.
      const directory = endSequence - firstSequence > 1 && FrameDirectory.of(block, bytes)
      if (directory) this.#directories.set(segment, offset, directory)
    })
    if (hasStarted) this.#credit -= blockBytes
  }

  #hasTime(): boolean {
    const nowMs = this.#clock.now()
    if (this.#sliceEndMs === Infinity) {
      this.#sliceEndMs = nowMs + SLICE_MS
      this.#clock.soon(this.#endSlice)
    }
    this.#isSliceOver = nowMs >= this.#sliceEndMs
    return !this.#isSliceOver
  }

  readonly #endSlice = (): void => {
    const hasRefused = this.#isSliceOver
    this.#sliceEndMs = Infinity
    this.#isSliceOver = false
    if (hasRefused) this.#onTurn()
  }

  #readListed(directory: FrameDirectory, sequence: number, file: OpenFile): Chunk | undefined {
    const index = directory.find(sequence)
    if (index === -1) return undefined
    const bytes = directory.bytesOf(index)
    const chunk = chunkFor(bytes)
    chunk.reset(sequence)
    const got = file.files.read(file.descriptor, chunk.bytes, bytes, directory.positionOf(index))
    const frameBytes = frameBytesAt(chunk.bytes, 0)
    // It says nothing about the use of whole blocks, so it must earn no credit.
    this.#credit -= CREDIT_PER_BYTE * bytes
    if (frameBytes > got || !directory.matches(index, chunk.bytes.subarray(0, frameBytes)))
      return undefined
    const dueMs = directory.dueMsOf(index)
    if (dueMs !== 0) chunk.pushDeferred(sequence, dueMs)
    if (directory.hasHeaders(index)) chunk.markHeaders()
    chunk.push(frameBytes)
    return chunk
  }
}

function chunkFor(bytes: number): Chunk {
  if (bytes > CHUNK_BYTES + BATCH_HEADER_BYTES) return unpooled(bytes)
  return (single ??= unpooled(CHUNK_BYTES + BATCH_HEADER_BYTES))
}

function unpooled(bytes: number): Chunk {
  return new Chunk(Buffer.allocUnsafeSlow(bytes), () => undefined)
}
