import { frameBytesAt } from '@tsq/protocol'

import type { LogFiles } from '../log/files.ts'
import { BatchScanner } from '../log/reading/scan.ts'
import type { Segment } from '../log/disk/segment.ts'
import type { WrittenRun } from '../log/disk/write-batches.ts'

/** Iterates over the messages of a segment in order. */
export class SegmentIterator {
  /** The next message; Infinity at the end. */
  sequence = -Infinity
  readonly #files: LogFiles
  readonly #descriptor: number
  readonly #scanner: BatchScanner
  /** The end of its batch. */
  batchEnd = -Infinity
  /** Where the next message is in the frames of its batch. */
  #at = 0

  /** @param from the first message that is wanted. {@link skipTo} finds it. */
  constructor(files: LogFiles, segment: Segment, from: number) {
    this.#files = files
    this.#descriptor = files.open(segment.file, 'read')
    const range = segment.rangeFrom(from)
    this.#scanner = new BatchScanner(files, this.#descriptor, { checkFrames: true, ...range })
  }

  close(): void {
    this.#files.close(this.#descriptor)
  }

  /** Advances to the first message at or after `sequence`. */
  skipTo(sequence: number): void {
    while (this.batchEnd <= sequence) {
      if (!this.#scanner.next()) {
        this.sequence = Infinity
        this.batchEnd = Infinity
        return
      }
      const { firstSequence, count } = this.#scanner.header
      this.sequence = firstSequence
      this.batchEnd = firstSequence + count
      this.#at = 0
    }
    if (this.sequence < sequence) this.#advance(sequence)
  }

  /** Takes the messages up to `end`, exclusive, or up to the end of their batch. There must be one. */
  take(end: number): WrittenRun {
    const { dueMs, hasHeaders } = this.#scanner.header
    const firstSequence = this.sequence
    const start = this.#at
    this.#advance(Math.min(end, this.batchEnd))
    // Copied, because the scanner reuses its buffer for the next batch.
    const bytes = Buffer.from(this.#scanner.frames().subarray(start, this.#at))
    const count = this.sequence - firstSequence
    this.skipTo(this.sequence)
    const run = { chunk: { bytes }, start: 0, end: bytes.length }
    return { ...run, firstSequence, count, dueMs, hasHeaders }
  }

  #advance(sequence: number): void {
    const frames = this.#scanner.frames()
    if (sequence === this.batchEnd) this.#at = frames.length
    else for (let i = this.sequence; i < sequence; i++) this.#at += frameBytesAt(frames, this.#at)
    this.sequence = sequence
  }
}
