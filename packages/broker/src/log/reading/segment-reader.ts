import { MESSAGE_ID_OFFSET, readIdPrefix } from '@tsq/protocol'

import type { OpenFiles } from '../disk/open-files.ts'
import { unreadable } from '../files.ts'
import type { ReadFailures } from './read-failures.ts'
import { BatchScanner, deferredBatches } from './scan.ts'
import type { Segment } from '../disk/segment.ts'
import type { Segments } from '../disk/segments.ts'

/** About how much of the log one step of a scan for deferred messages reads. It takes a few milliseconds. */
const STEP_BYTES = 256 * 1024

/** Synchronous lookups in the segments of a log. Messages for delivery are read asynchronously by `Blocks`. */
export class SegmentReader {
  readonly #segments: Segments
  readonly #open: OpenFiles
  readonly #failures: ReadFailures

  constructor(segments: Segments, open: OpenFiles, failures: ReadFailures) {
    this.#segments = segments
    this.#open = open
    this.#failures = failures
  }

  /**
   * Visits the deferred messages on disk from `from` to about `to`, in order. Reads only headers of batches, and only
   * in segments that have deferred messages.
   *
   * @returns the sequence number reached, or undefined if a segment cannot be read now. `ReadFailures` schedules the
   * retry.
   */
  forEachDeferred(
    from: number,
    to: number,
    visit: (sequence: number, dueMs: number, publishedMs: number) => void,
  ): number | undefined {
    const segments = this.#withDeferred(from, to)
    if (segments.some((segment) => this.#failures.isWaiting(segment))) return undefined
    for (const segment of segments) {
      // In pieces, because the headers of a whole segment may not fit in the heap.
      for (let start = from, end; start < Math.min(to, segment.endSequence); start = end) {
        end = Math.min(to, endOfStep(segment, start, STEP_BYTES))
        for (const batch of this.#deferredIn(segment, start, end) ?? []) {
          const last = Math.min(end, batch.firstSequence + batch.count)
          for (let sequence = Math.max(start, batch.firstSequence); sequence < last; sequence++) {
            visit(sequence, batch.dueMs, batch.publishedMs)
          }
        }
        if (this.#failures.isWaiting(segment)) return undefined
      }
    }
    return segments.at(-1)?.endSequence ?? from
  }

  /** Where one step of {@link forEachDeferred} ends; Infinity if it covers all segments. */
  endOfDeferredStep(from: number): number {
    let leftBytes = STEP_BYTES
    for (const segment of this.#withDeferred(from, Infinity)) {
      const bytes = segment.bytes - segment.bytesBelow(from)
      if (bytes >= leftBytes) return endOfStep(segment, from, leftBytes)
      leftBytes -= bytes
    }
    return Infinity
  }

  #withDeferred(from: number, to: number): Segment[] {
    return this.#segments.list.filter(
      (segment) =>
        segment.deferredBatches > 0 &&
        segment.endSequence > from &&
        segment.firstSequence < to &&
        !segment.isLost,
    )
  }

  #deferredIn(
    segment: Segment,
    from: number,
    to: number,
  ): ReturnType<typeof deferredBatches> | undefined {
    try {
      const { descriptor } = this.#open.use(segment.file, 'read')
      return deferredBatches(this.#open.files, descriptor, segment.rangeFrom(from, to))
    } catch (error) {
      this.#failures.failed(segment, error as Error)
      return undefined
    }
  }

  /**
   * Scans a segment from the batch with a message on. Returns undefined if the message is not on disk.
   *
   * @throws file system errors, as does the scanner.
   */
  scanFrom(sequence: number, end = Infinity): BatchScanner | undefined {
    const segment = this.#segments.find(sequence)
    if (segment === undefined || segment.isLost) return undefined
    const { descriptor } = this.#open.use(segment.file, 'read')
    const range = segment.rangeFrom(sequence, end)
    return new BatchScanner(this.#open.files, descriptor, { checkFrames: true, ...range })
  }

  /** The id prefixes of all messages. Reads the whole log, for a topic whose state is lost. */
  readIdPrefixes(): number[] {
    const prefixes = new Set<number>()
    for (const { file, firstSequence } of this.#segments.list) {
      try {
        const scanner = this.scanFrom(firstSequence)
        while (scanner?.next()) prefixes.add(readIdPrefix(scanner.frames(), MESSAGE_ID_OFFSET))
      } catch (error) {
        // Without its prefix, no message of this segment could ever be finished.
        throw unreadable(file, error as Error)
      }
    }
    return [...prefixes]
  }
}

/** The end of about `bytes` of a segment's messages from `from` on. */
function endOfStep(segment: Segment, from: number, bytes: number): number {
  const offset = segment.bytesBelow(from) + bytes
  if (offset >= segment.bytes) return segment.endSequence
  return Math.max(segment.sequenceAtByte(offset), from + 1)
}
