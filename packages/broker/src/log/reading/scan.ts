import { MESSAGE_FRAME_HEADER_BYTES } from '@tsq/protocol'

import {
  BATCH_HEADER_BYTES,
  BATCH_MAGIC,
  type BatchHeader,
  emptyBatchHeader,
  isBatchValid,
  readBatchHeader,
} from '../batch.ts'
import type { LogFiles } from '../files.ts'
import { Holes } from '../holes.ts'
import { publishedMsAt } from './frame-time.ts'
import { readAround } from './unreadable.ts'

const HEADER_WINDOW_BYTES = 64 * 1024
const FRAME_WINDOW_BYTES = 1024 * 1024
const MAGIC_BYTES = Buffer.alloc(4)
MAGIC_BYTES.writeUInt32BE(BATCH_MAGIC)

/** Part of a segment without a readable batch. */
export interface Damage {
  /** Byte range in the file, end exclusive. */
  readonly fromByte: number
  readonly toByte: number
  /** Whether nothing readable follows, as after a write that was interrupted. */
  readonly isTail: boolean
}

/** Which part of a file to scan; the whole file by default. */
export interface ScanRange {
  readonly fromByte?: number
  readonly fileBytes?: number
  /** The first sequence number that can be in the file. Only used with `checkFrames`. */
  readonly lowestSequence?: number
  /** Bytes that the device cannot read. They count as damaged. */
  readonly unreadable?: Holes
}

export interface ScanOptions extends ScanRange {
  readonly checkFrames: boolean
}

/**
 * Reads the batches of a segment from front to back, without holding the file in memory. Damaged parts are skipped
 * and listed in `damages`; what follows them is still found.
 *
 * With `checkFrames` the CRC of each batch is checked. Otherwise only headers are read, which costs a few bytes a
 * batch.
 */
export class BatchScanner {
  readonly header: BatchHeader = emptyBatchHeader()
  /** Where the batch found by `next` begins. */
  offset = 0
  readonly damages: Damage[] = []
  /** Whether each batch so far continued the one before. Only then can headers be trusted without checking CRCs. */
  isUnbroken = true
  readonly #files: LogFiles
  readonly #descriptor: number
  readonly #fileBytes: number
  readonly #checkFrames: boolean
  readonly #lowestSequence: number
  readonly #unreadable: Holes
  #next: number
  /** The end of the last batch found, as a sequence number; -1 before the first. */
  #endSequence = -1
  #window: Buffer
  #windowStart = 0
  #windowLength = 0

  constructor(files: LogFiles, descriptor: number, options: ScanOptions) {
    this.#files = files
    this.#descriptor = descriptor
    this.#fileBytes = options.fileBytes ?? files.size(descriptor)
    this.#checkFrames = options.checkFrames
    this.#next = options.fromByte ?? 0
    this.#lowestSequence = options.lowestSequence ?? 0
    this.#unreadable = options.unreadable ?? new Holes()
    const wanted = options.checkFrames ? FRAME_WINDOW_BYTES : HEADER_WINDOW_BYTES
    this.#window = Buffer.allocUnsafe(Math.max(Math.min(wanted, this.#fileBytes - this.#next), 64))
  }

  /** The end of the last batch found. What follows is damaged. */
  get validEnd(): number {
    return this.#next
  }

  /** The frames of the batch found by `next`, borrowed until the next call. Only with `checkFrames`. */
  frames(): Buffer {
    const start = this.offset + BATCH_HEADER_BYTES - this.#windowStart
    return this.#window.subarray(start, start + this.header.framesBytes)
  }

  /** When the first message of the batch found by `next` was published, in Unix ms; 0 if that cannot be read. */
  publishedMs(): number {
    const at = this.#load(this.offset + BATCH_HEADER_BYTES, MESSAGE_FRAME_HEADER_BYTES)
    return at === -1 ? 0 : publishedMsAt(this.#window, at)
  }

  next(): boolean {
    if (this.#next >= this.#fileBytes) return false
    if (this.#isBatchAt(this.#next, this.#checkFrames)) return this.#found(this.#next)
    const from = this.#next
    const at = this.#search(from + 1)
    this.isUnbroken = false
    this.damages.push({
      fromByte: from,
      toByte: at === -1 ? this.#fileBytes : at,
      isTail: at === -1,
    })
    return at === -1 ? false : this.#found(at)
  }

  get #lowest(): number {
    return Math.max(this.#lowestSequence, this.#endSequence)
  }

  #found(offset: number): boolean {
    const { firstSequence, count, framesBytes, skipped } = this.header
    const isNeighbour = this.#endSequence === -1 || firstSequence - skipped === this.#endSequence
    if (!isNeighbour) this.isUnbroken = false
    this.#endSequence = firstSequence + count
    this.offset = offset
    this.#next = offset + BATCH_HEADER_BYTES + framesBytes
    return true
  }

  #isBatchAt(offset: number, checkFrames: boolean): boolean {
    if (offset + BATCH_HEADER_BYTES > this.#fileBytes) return false
    const at = this.#load(offset, BATCH_HEADER_BYTES)
    if (at === -1 || !readBatchHeader(this.#window, at, this.header)) return false
    const bytes = BATCH_HEADER_BYTES + this.header.framesBytes
    if (offset + bytes > this.#fileBytes) return false
    if (!checkFrames) return true
    // Sequence numbers only increase. A lower one means that this is a copy of a log inside a message body.
    if (this.#checkFrames && this.header.firstSequence < this.#lowest) return false
    const whole = this.#load(offset, bytes)
    return whole !== -1 && isBatchValid(this.#window, whole, this.header)
  }

  /** The offset of the next valid batch from `from` on, or -1. */
  #search(from: number): number {
    let at = from
    while (at + BATCH_HEADER_BYTES <= this.#fileBytes) {
      const inWindow = this.#load(at, BATCH_HEADER_BYTES)
      if (inWindow === -1) return -1
      const hit = this.#window.subarray(0, this.#windowLength).indexOf(MAGIC_BYTES, inWindow)
      if (hit === -1) {
        at = Math.max(at + 1, this.#windowStart + this.#windowLength - MAGIC_BYTES.length + 1)
        continue
      }
      at = this.#windowStart + hit
      if (this.#isBatchAt(at, true)) return at
      at += 1
    }
    return -1
  }

  /** Loads `bytes` from `offset` on into the window. Returns their position in it, or -1 if the file ends before. */
  #load(offset: number, bytes: number): number {
    const isInside =
      offset >= this.#windowStart && offset + bytes <= this.#windowStart + this.#windowLength
    if (isInside) return offset - this.#windowStart
    if (bytes > this.#window.length) this.#window = Buffer.allocUnsafe(bytes)
    const wanted = Math.min(this.#window.length, this.#fileBytes - offset)
    let length = 0
    while (length < wanted) {
      const read = readAround(
        this.#files,
        this.#descriptor,
        this.#window.subarray(length),
        wanted - length,
        offset + length,
        this.#unreadable,
      )
      if (read === 0) break
      length += read
    }
    this.#windowStart = offset
    this.#windowLength = length
    return length >= bytes ? 0 : -1
  }
}

export interface DeferredBatch extends Pick<BatchHeader, 'firstSequence' | 'count' | 'dueMs'> {
  readonly publishedMs: number
}

/** The headers of the deferred batches in part of a segment. Reads frames only if something is wrong there. */
export function deferredBatches(
  files: LogFiles,
  descriptor: number,
  range: ScanRange,
  checkFrames = false,
): DeferredBatch[] {
  const found: DeferredBatch[] = []
  const scanner = new BatchScanner(files, descriptor, { checkFrames, ...range })
  while (scanner.next()) {
    const { firstSequence, count, dueMs } = scanner.header
    if (dueMs !== 0) found.push({ firstSequence, count, dueMs, publishedMs: scanner.publishedMs() })
  }
  const isTrusted = checkFrames || scanner.isUnbroken
  return isTrusted ? found : deferredBatches(files, descriptor, range, true)
}
