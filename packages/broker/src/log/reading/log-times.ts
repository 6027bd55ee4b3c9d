// Reads the publish times of segments, and finds messages on disk by publish time.

import { frameBytesAt, TIMESTAMP_OFFSET } from '@tsq/protocol'

import type { Steps } from '../../base/steps.ts'
import { BATCH_HEADER_BYTES, BATCH_SPAN_MS } from '../batch.ts'
import { publishedMsAt } from './frame-time.ts'
import type { OpenFiles } from '../disk/open-files.ts'
import { BatchScanner } from './scan.ts'
import type { Segment } from '../disk/segment.ts'
import type { Segments } from '../disk/segments.ts'

/** A frame up to its timestamp. */
const HEAD_BYTES = TIMESTAMP_OFFSET + 8
/** How much of a segment is read per step. */
const STEP_BYTES = 4 * 1024 * 1024

export class LogTimes {
  readonly #segments: Segments
  readonly #open: OpenFiles

  constructor(segments: Segments, open: OpenFiles) {
    this.#segments = segments
    this.#open = open
  }

  /** When the newest batch of a segment was published, in Unix ms. 0 if it has none, and Infinity if a read fails. */
  newestMs(segment: Segment): number {
    try {
      if (segment.newestMs === 0) this.#learn(segment)
    } catch {
      // The error may pass, and an old segment would be deleted or skipped. Delivery reports the error.
      return Infinity
    }
    return segment.newestMs
  }

  /** The first message on disk, in the order of the log, that is not known to be older than `publishedMs`. */
  *find(publishedMs: number): Steps<number | undefined> {
    // Looked up again after each pause, in which compaction may have replaced segments.
    for (let from = 0; ;) {
      const segment = this.#segments.list.find(({ endSequence }) => endSequence > from)
      if (segment === undefined) return undefined
      if (this.newestMs(segment) + BATCH_SPAN_MS >= publishedMs) {
        const found = yield* this.#findIn(segment, publishedMs)
        if (found !== undefined) return found
      }
      if (!segment.isRemoved) from = segment.endSequence
      yield
    }
  }

  /** Reads the time of the first and the last batch. */
  #learn(segment: Segment): void {
    if (segment.isLost || segment.indexEntryCount === 0) return
    const firstMs = this.#timeAt(segment, 0)
    const fromByte = segment.indexOffsetAt(segment.indexEntryCount - 1)
    const scanner = this.#scan(segment, fromByte, false)
    let last = fromByte
    while (scanner.next()) last = scanner.offset
    const lastMs = this.#timeAt(segment, last)
    // Only after all reads, or a failure would leave the first time as the newest.
    segment.recordPublishTime(firstMs)
    segment.recordPublishTime(lastMs)
  }

  #timeAt(segment: Segment, offset: number): number {
    const head = Buffer.alloc(HEAD_BYTES)
    const { descriptor } = this.#open.use(segment.file, 'read')
    this.#open.files.read(descriptor, head, HEAD_BYTES, offset + BATCH_HEADER_BYTES)
    return publishedMsAt(head, 0)
  }

  #scan(segment: Segment, fromByte: number, checkFrames: boolean): BatchScanner {
    const { descriptor } = this.#open.use(segment.file, 'read')
    const range = { ...segment.rangeFrom(0), fromByte }
    return new BatchScanner(this.#open.files, descriptor, { ...range, checkFrames })
  }

  *#findIn(segment: Segment, publishedMs: number): Steps<number | undefined> {
    try {
      let fromByte = segment.isInOrder ? this.#offsetBefore(segment, publishedMs) : 0
      while (fromByte < segment.bytes && !segment.isRemoved) {
        // Opened again after each pause, in which the file may have been closed.
        const scanner = this.#scan(segment, fromByte, true)
        while (scanner.validEnd - fromByte < STEP_BYTES) {
          if (!scanner.next()) return undefined
          const found = firstIn(scanner, publishedMs)
          if (found !== undefined) return found
        }
        fromByte = scanner.validEnd
        yield
      }
    } catch {
      // Any of its messages may be the one. Delivery reports the read error.
      return segment.firstSequence
    }
    return undefined
  }

  /** The offset of the last index entry whose batch is older than `publishedMs`. */
  #offsetBefore(segment: Segment, publishedMs: number): number {
    let low = 0
    let high = segment.indexEntryCount - 1
    while (low < high) {
      const middle = (low + high + 1) >> 1
      if (this.#timeAt(segment, segment.indexOffsetAt(middle)) < publishedMs) low = middle
      else high = middle - 1
    }
    return segment.indexEntryCount === 0 ? 0 : segment.indexOffsetAt(low)
  }
}

function firstIn(scanner: BatchScanner, publishedMs: number): number | undefined {
  const frames = scanner.frames()
  const { firstSequence, count } = scanner.header
  let at = 0
  for (let i = 0; i < count; i++) {
    if (publishedMsAt(frames, at) >= publishedMs) return firstSequence + i
    at += frameBytesAt(frames, at)
  }
  return undefined
}
