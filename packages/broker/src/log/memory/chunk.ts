// Hot: deliveries walk a chunk's frames, publishes fill it.

import { frameBytesAt, MESSAGE_FRAME_HEADER_BYTES } from '@tsq/protocol'

import { assert } from '../../base/assert.ts'
import { countUpTo } from '../../base/sorted.ts'

/** Size of a pooled chunk, and the most that is read from disk at a time for a lagging channel. */
export const CHUNK_BYTES = 256 * 1024

/** How many messages are between two marks. Marks are shortcuts for finding a message in its chunk. */
const MARK_EVERY = 8
const MIN_FRAME_BYTES = MESSAGE_FRAME_HEADER_BYTES + 1

export interface ChunkOwner {
  /** Returns the chunk to the pool if all its bytes are on disk. Returns whether it did. */
  evict(chunk: Chunk): boolean
}

/** The owner of a borrowed slice. `release` must be called once the bytes are no longer needed. */
export interface Lender {
  release(): void
}

/**
 * Whole message frames in one buffer, with consecutive sequence numbers. The tail of a log is made of chunks, and so
 * is what a lagging channel reads back from disk, so there is only one way to deliver messages. Only a chunk that
 * was read back can have gaps in its numbers.
 *
 * A chunk is reused once its owner has returned it and no socket borrows from it. Its `generation` then changes, which
 * invalidates cached offsets into it.
 */
export class Chunk implements Lender {
  readonly bytes: Buffer
  firstSequence = 0
  /** Sequence number after the last message. */
  endSequence = 0
  /** How many bytes are filled. */
  length = 0
  generation = 0
  owner: ChunkOwner | undefined
  /** The neighbours in the pool's `ChunkQueue`. */
  older: Chunk | undefined
  newer: Chunk | undefined
  /** The deferred messages in this chunk, ascending, and when each is due, in Unix ms. */
  readonly deferredSequences: number[] = []
  readonly deferredDueMs: number[] = []
  /** Alternating starts and ends of the runs of messages with headers, as ascending sequence numbers. */
  readonly #headerBounds: number[] = []
  /** Alternating starts and ends of the gaps. */
  readonly #gapBounds: number[] = []
  /** For each gap, how many numbers were skipped up to its end. */
  readonly #skippedTotals: number[] = []
  #skipped = 0
  #borrows = 0
  #marks: Uint32Array
  readonly #recycle: (chunk: Chunk) => void

  constructor(bytes: Buffer, recycle: (chunk: Chunk) => void) {
    this.bytes = bytes
    this.#marks = new Uint32Array(Math.ceil(bytes.length / MIN_FRAME_BYTES / MARK_EVERY) + 1)
    this.#recycle = recycle
  }

  get room(): number {
    return this.bytes.length - this.length
  }

  get count(): number {
    return this.endSequence - this.firstSequence - this.#skipped
  }

  isBorrowed(): boolean {
    return this.#borrows > 0
  }

  borrow(): void {
    this.#borrows += 1
  }

  release(): void {
    assert(this.#borrows > 0, 'a borrowed chunk is released once')
    this.#borrows -= 1
    if (this.#borrows === 0 && this.owner === undefined) this.#recycle(this)
  }

  /** Empties the chunk. Its first message will be `sequence`. */
  reset(sequence: number): void {
    this.firstSequence = sequence
    this.endSequence = sequence
    this.length = 0
    this.generation += 1
    clear(this.deferredSequences)
    clear(this.deferredDueMs)
    clear(this.#headerBounds)
    clear(this.#gapBounds)
    clear(this.#skippedTotals)
    this.#skipped = 0
  }

  /** Skips `count` sequence numbers before the next frame. */
  skip(count: number): void {
    this.#gapBounds.push(this.endSequence, this.endSequence + count)
    this.endSequence += count
    this.#skipped += count
    this.#skippedTotals.push(this.#skipped)
  }

  /** Adds a frame that the caller has written at `length`. */
  push(frameBytes: number): void {
    const index = this.endSequence - this.firstSequence - this.#skipped
    if (index % MARK_EVERY === 0) this.#marks[index / MARK_EVERY] = this.length
    this.length += frameBytes
    this.endSequence += 1
  }

  /** Removes the frames from `sequence` on, the first of which is at `offset`. */
  cutBack(sequence: number, offset: number): void {
    this.endSequence = sequence
    this.length = offset
    const deferred = this.deferredSequences
    while (deferred.length > 0 && deferred[deferred.length - 1]! >= sequence) {
      deferred.pop()
      this.deferredDueMs.pop()
    }
    const bounds = this.#headerBounds
    while (bounds.length > 0 && bounds[bounds.length - 2]! >= sequence) bounds.length -= 2
    if (bounds.length > 0 && bounds[bounds.length - 1]! > sequence) {
      bounds[bounds.length - 1] = sequence
    }
  }

  pushDeferred(sequence: number, dueMs: number): void {
    this.deferredSequences.push(sequence)
    this.deferredDueMs.push(dueMs)
  }

  /** When a deferred message came or comes due, in Unix ms; 0 for any other. */
  dueMsOf(sequence: number): number {
    const i = countUpTo(this.deferredSequences, sequence) - 1
    return i >= 0 && this.deferredSequences[i] === sequence ? this.deferredDueMs[i]! : 0
  }

  /** Notes that the message to be pushed next has headers. */
  markHeaders(): void {
    const bounds = this.#headerBounds
    const sequence = this.endSequence
    if (bounds.length > 0 && bounds[bounds.length - 1] === sequence)
      bounds[bounds.length - 1] = sequence + 1
    else bounds.push(sequence, sequence + 1)
  }

  hasHeaders(sequence: number): boolean {
    return this.#headerBounds.length > 0 && countUpTo(this.#headerBounds, sequence) % 2 === 1
  }

  /** The exclusive end of the run in which every message has headers, or none has. Infinity if the run is open-ended. */
  alikeUntil(sequence: number): number {
    const bounds = this.#headerBounds
    return bounds.length === 0 ? Infinity : (bounds[countUpTo(bounds, sequence)] ?? Infinity)
  }

  has(sequence: number): boolean {
    if (sequence < this.firstSequence || sequence >= this.endSequence) return false
    return this.#skipped === 0 || countUpTo(this.#gapBounds, sequence) % 2 === 0
  }

  /**
   * The first message at or after `sequence`, which must be within the chunk. Do not use the log's holes for this: they
   * grow when the segment is compacted again, while the chunk keeps its frames.
   */
  skipGap(sequence: number): number {
    const bounds = this.#skipped === 0 ? 0 : countUpTo(this.#gapBounds, sequence)
    return bounds % 2 === 0 ? sequence : this.#gapBounds[bounds]!
  }

  /** Where the frame of a message begins. */
  offsetOf(sequence: number): number {
    assert(this.has(sequence), 'the chunk contains the requested message')
    const gaps = this.#skipped === 0 ? 0 : countUpTo(this.#gapBounds, sequence) / 2
    const index = sequence - this.firstSequence - (gaps === 0 ? 0 : this.#skippedTotals[gaps - 1]!)
    const mark = (index / MARK_EVERY) | 0
    return skipFrames(this.bytes, this.#marks[mark]!, index - mark * MARK_EVERY)
  }

  /** The first deferred message at or after `sequence`, or the end of the chunk. */
  nextDeferred(sequence: number): number {
    const deferred = this.deferredSequences
    if (deferred.length === 0 || deferred[deferred.length - 1]! < sequence) return this.endSequence
    let low = 0
    let high = deferred.length - 1
    while (low < high) {
      const middle = (low + high) >> 1
      if (deferred[middle]! < sequence) low = middle + 1
      else high = middle
    }
    return deferred[low]!
  }
}

/** Setting an array's length calls into C++, and with more topics than chunks every publish resets a chunk. */
function clear(list: number[]): void {
  if (list.length > 0) list.length = 0
}

function skipFrames(bytes: Buffer, offset: number, count: number): number {
  let at = offset
  for (let i = 0; i < count; i++) at += frameBytesAt(bytes, at)
  return at
}
