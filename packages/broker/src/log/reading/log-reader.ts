// Reads single messages from a log, in memory or on disk, without loading anything into the log's memory.

import { frameBytesAt } from '@tsq/protocol'

import type { FoundFrame } from './found-frame.ts'
import type { BatchScanner } from './scan.ts'
import type { TopicLog } from '../topic-log.ts'

/** A frame, or where to continue if the message cannot be read. */
export type Found =
  | FoundFrame
  /** There is nothing to read before `next`. With `error`, reading failed, so there may well be messages. */
  | { readonly kind: 'gap'; readonly next: number; readonly error?: Error }

/** The maximum number of segment scans per request. Each reads up to a megabyte. */
const MAX_SCANS = 64
/** Work that reads many messages pauses after this much. Each pause costs a scan. */
const STEP_BYTES = 4 * 1024 * 1024

/** Finds the one message that a call names. To read several, use a {@link LogReader}. */
export function findOne(log: TopicLog, sequence: number): Found {
  const isOnlyOnDisk = log.exists(sequence) && log.chunkAt(sequence) === undefined
  const frame = isOnlyOnDisk ? log.lookUp(sequence) : undefined
  return frame ?? new LogReader(log).find(sequence, sequence + 1)
}

/** Finds messages by sequence number. Ascending order is cheapest. */
export class LogReader {
  readonly #log: TopicLog
  readonly #maxScans: number
  #scanner: BatchScanner | undefined
  #scans = 0
  #stepBytes = 0
  /** The message that was found last in the scanner's batch, and where its frame begins there. */
  #lastSequence = 0
  #lastStart = 0

  /** @param maxScans the maximum number of segment scans. */
  constructor(log: TopicLog, maxScans = MAX_SCANS) {
    this.#log = log
    this.#maxScans = maxScans
  }

  /** The number of segment scans so far. */
  get scans(): number {
    return this.#scans
  }

  /** Whether it may open no more segments. */
  get isSpent(): boolean {
    return this.#scans >= this.#maxScans
  }

  /** Whether the messages found since the last pause are large enough for another. */
  get isPauseDue(): boolean {
    return this.#stepBytes >= STEP_BYTES
  }

  /** Must be called before a pause, in which the file that is being read may be closed. */
  beforePause(): void {
    this.#stepBytes = 0
    this.resetScanner()
  }

  /** Makes the next search use the segment's index. */
  resetScanner(): void {
    this.#scanner = undefined
  }

  /** @param end no message from this one on will be wanted, so a scan need not read ahead. */
  find(sequence: number, end = Infinity): Found {
    const found = this.#find(sequence, end)
    if (found.kind === 'frame') this.#stepBytes += frameBytesAt(found.bytes, found.start)
    return found
  }

  #find(sequence: number, end: number): Found {
    const present = this.#log.holes.skip(sequence)
    if (present !== sequence) return { kind: 'gap', next: present }
    const chunk = this.#log.chunkAt(sequence)
    if (chunk !== undefined) {
      const start = chunk.offsetOf(sequence)
      const isDeferred = chunk.nextDeferred(sequence) === sequence
      const hasHeaders = chunk.hasHeaders(sequence)
      const dueMs = isDeferred ? chunk.dueMsOf(sequence) : 0
      return { kind: 'frame', bytes: chunk.bytes, start, isDeferred, dueMs, hasHeaders }
    }
    try {
      return this.#findOnDisk(sequence, end)
    } catch (error) {
      this.#scanner = undefined
      return { kind: 'gap', next: this.#log.nextSegmentAfter(sequence), error: error as Error }
    }
  }

  #findOnDisk(sequence: number, end: number): Found {
    const held = this.#scanner
    if (held !== undefined && held.header.firstSequence <= sequence) {
      const found = this.#seek(held, sequence)
      if (found !== undefined) return found
    }
    if (this.isSpent) return { kind: 'gap', next: Infinity }
    this.#scans += 1
    const scanner = this.#log.scanFrom(sequence, end)
    const found = scanner?.next() === true ? this.#seek(scanner, sequence) : undefined
    // An exhausted scanner may hold the header of a damaged batch, so it is not reused.
    this.#scanner = found && scanner
    return found ?? { kind: 'gap', next: this.#log.nextSegmentAfter(sequence) }
  }

  /** Moves on to the batch with the message. Returns undefined if the segment ends before it. */
  #seek(scanner: BatchScanner, sequence: number): Found | undefined {
    while (scanner.header.firstSequence + scanner.header.count <= sequence) {
      if (!scanner.next()) return undefined
    }
    const { firstSequence, count, dueMs, hasHeaders } = scanner.header
    // The batch between was damaged.
    if (firstSequence > sequence) return { kind: 'gap', next: firstSequence }
    if (count === 0) return undefined
    const bytes = scanner.frames()
    const isFurther = this.#lastSequence >= firstSequence && this.#lastSequence <= sequence
    let start = isFurther ? this.#lastStart : 0
    let at = isFurther ? this.#lastSequence : firstSequence
    for (; at < sequence; at++) start += frameBytesAt(bytes, start)
    this.#lastSequence = sequence
    this.#lastStart = start
    return { kind: 'frame', bytes, start, isDeferred: dueMs !== 0, dueMs, hasHeaders }
  }
}
