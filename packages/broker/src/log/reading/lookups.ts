// Reads single messages from disk for the calls that name one message, such as a find or a cancellation.

import { frameBytesAt } from '@tsq/protocol'

import type { LogContext } from '../context.ts'
import type { OpenFiles } from '../disk/open-files.ts'
import type { Segment } from '../disk/segment.ts'
import type { Segments } from '../disk/segments.ts'
import { type FrameDirectories, FrameDirectory } from '../memory/frame-directory.ts'
import type { FoundFrame } from './found-frame.ts'
import type { ReadFailures } from './read-failures.ts'

/** A message's entry in the directory of its index block. */
interface Entry {
  readonly segment: Segment
  readonly directory: FrameDirectory
  readonly index: number
}

/**
 * A checksum on disk covers a whole batch, so a scan reads and verifies up to hundreds of kilobytes
 * for one message. The first lookup in an index block does that too, and keeps a {@link
 * FrameDirectory} of the block. Later lookups read only their message, and verify it against the
 * directory.
 *
 * A method returns undefined if it has no verified answer, whatever the reason. The caller must
 * then scan the segment, which tells damage from absence and reports read errors.
 */
export class Lookups {
  readonly #segments: Segments
  readonly #open: OpenFiles
  readonly #directories: FrameDirectories
  readonly #failures: ReadFailures

  constructor(segments: Segments, context: LogContext, failures: ReadFailures) {
    this.#segments = segments
    this.#open = context.openFiles
    this.#directories = context.pool.lookupDirectories
    this.#failures = failures
  }

  /** As in {@link FoundFrame}. It needs no read if the message's block has a directory. */
  dueMsOf(sequence: number): number | undefined {
    const entry = this.#entryOf(sequence)
    return entry?.directory.dueMsOf(entry.index)
  }

  frameOf(sequence: number): FoundFrame | undefined {
    const entry = this.#entryOf(sequence)
    if (entry === undefined) return undefined
    const { segment, directory, index } = entry
    const bytes = this.#read(segment, directory.positionOf(index), directory.bytesOf(index))
    if (
      bytes === undefined ||
      !directory.matches(index, bytes.subarray(0, frameBytesAt(bytes, 0)))
    ) {
      this.#directories.delete(segment, segment.offsetBefore(sequence))
      return undefined
    }
    const dueMs = directory.dueMsOf(index)
    const hasHeaders = directory.hasHeaders(index)
    return { kind: 'frame', bytes, start: 0, isDeferred: dueMs !== 0, dueMs, hasHeaders }
  }

  #entryOf(sequence: number): Entry | undefined {
    const segment = this.#segments.find(sequence)
    if (segment === undefined || segment.hasUnreadable || this.#failures.isWaiting(segment))
      return undefined
    const offset = segment.offsetBefore(sequence)
    let directory = this.#directories.get(segment, offset)
    // The last block of the active segment may have grown since its directory was made.
    if (directory === undefined || directory.find(sequence) < 0) {
      directory = this.#readDirectory(segment, sequence)
      if (directory === undefined) return undefined
      this.#directories.set(segment, offset, directory)
    }
    const index = directory.find(sequence)
    return index < 0 ? undefined : { segment, directory, index }
  }

  #readDirectory(segment: Segment, sequence: number): FrameDirectory | undefined {
    const block = segment.blockOf(sequence)
    // A scan of a block with one message wastes nothing.
    if (block.endSequence - block.firstSequence <= 1) return undefined
    const bytes = this.#read(segment, block.fromByte, block.toByte - block.fromByte)
    return bytes && FrameDirectory.of(block, bytes)
  }

  #read(segment: Segment, position: number, length: number): Buffer | undefined {
    try {
      const { files, descriptor } = this.#open.use(segment.file, 'read')
      const bytes = Buffer.allocUnsafe(length)
      return files.read(descriptor, bytes, length, position) === length ? bytes : undefined
    } catch {
      // The scan that follows meets the same error, and reports it.
      return undefined
    }
  }
}
