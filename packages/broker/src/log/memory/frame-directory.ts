import { crc32c } from '@node-rs/crc32'
import { frameBytesAt } from '@tsq/protocol'

import { countUpTo } from '../../base/sorted.ts'
import { BATCH_HEADER_BYTES, emptyBatchHeader, isBatchValid, readBatchHeader } from '../batch.ts'
import type { IndexBlock, Segment } from '../disk/segment.ts'

/** About what V8 needs for a directory's objects. */
const DIRECTORY_BYTES = 512

/** One entry per message. */
interface Columns {
  readonly sequences: number[]
  readonly offsets: number[]
  readonly checksums: number[]
  readonly dueMs: number[]
  readonly hasHeaders: number[]
}

/**
 * The position and checksum of each message in one index block. The checksum on disk covers a whole batch, so without this a
 * message cannot be verified unless all of its batch is read. It takes 8 bytes per message, and is never stored.
 */
export class FrameDirectory {
  readonly #block: IndexBlock
  /** Where each frame begins, from the start of the block. One more entry marks the block's end. */
  readonly #offsets: Uint32Array
  readonly #checksums: Uint32Array
  /** Undefined if the messages are consecutive. */
  readonly #sequences: number[] | undefined
  /** Undefined if no message is deferred. */
  readonly #dueMs: Float64Array | undefined
  /** Undefined if no message has headers. */
  readonly #hasHeaders: Uint8Array | undefined

  /** @param bytes exactly the block. Returns undefined if any of it is damaged. */
  static of(block: IndexBlock, bytes: Buffer): FrameDirectory | undefined {
    const all: Columns = { sequences: [], offsets: [], checksums: [], dueMs: [], hasHeaders: [] }
    const header = emptyBatchHeader()
    let next = block.firstSequence
    for (let at = 0; at < bytes.length; next = header.firstSequence + header.count) {
      const isValid =
        at + BATCH_HEADER_BYTES <= bytes.length &&
        readBatchHeader(bytes, at, header) &&
        at + BATCH_HEADER_BYTES + header.framesBytes <= bytes.length &&
        (at === 0
          ? header.firstSequence >= next
          : header.firstSequence - header.skipped === next) &&
        isBatchValid(bytes, at, header)
      if (!isValid) return undefined
      at += BATCH_HEADER_BYTES
      for (let i = 0; i < header.count; i++) {
        const end = at + frameBytesAt(bytes, at)
        all.sequences.push(header.firstSequence + i)
        all.offsets.push(at)
        all.checksums.push(crc32c(bytes.subarray(at, end)))
        all.dueMs.push(header.dueMs)
        all.hasHeaders.push(Number(header.hasHeaders))
        at = end
      }
    }
    all.offsets.push(bytes.length)
    return next <= block.endSequence ? new FrameDirectory(block, all) : undefined
  }

  private constructor(
    block: IndexBlock,
    { sequences, offsets, checksums, dueMs, hasHeaders }: Columns,
  ) {
    this.#block = block
    this.#offsets = new Uint32Array(offsets)
    this.#checksums = new Uint32Array(checksums)
    const isWhole = sequences.length === block.endSequence - block.firstSequence
    this.#sequences = isWhole ? undefined : sequences
    this.#dueMs = dueMs.some(Boolean) ? new Float64Array(dueMs) : undefined
    this.#hasHeaders = hasHeaders.some(Boolean) ? new Uint8Array(hasHeaders) : undefined
  }

  get memoryBytes(): number {
    const each = 8 + (this.#sequences ? 8 : 0) + (this.#dueMs ? 8 : 0) + (this.#hasHeaders ? 1 : 0)
    return DIRECTORY_BYTES + each * this.#checksums.length
  }

  /** The index of a message for the other methods; -1 if it is not listed. */
  find(sequence: number): number {
    const sequences = this.#sequences
    if (sequences === undefined)
      return sequence < this.#block.endSequence ? sequence - this.#block.firstSequence : -1
    const index = countUpTo(sequences, sequence) - 1
    return sequences[index] === sequence ? index : -1
  }

  /** Where the frame begins in its segment. */
  positionOf(index: number): number {
    return this.#block.fromByte + this.#offsets[index]!
  }

  /** The size of the frame, plus that of the next batch's header if it is the last of its batch. */
  bytesOf(index: number): number {
    return this.#offsets[index + 1]! - this.#offsets[index]!
  }

  matches(index: number, frame: Buffer): boolean {
    return crc32c(frame) === this.#checksums[index]
  }

  dueMsOf(index: number): number {
    return this.#dueMs?.[index] ?? 0
  }

  hasHeaders(index: number): boolean {
    return this.#hasHeaders?.[index] === 1
  }
}

/** The directories of all logs in the process. Beyond its budget it forgets whole segments, the earliest used first. */
export class FrameDirectories {
  readonly #budgetBytes: number
  /** For each segment, by the position of the block. */
  readonly #bySegment = new Map<Segment, Map<number, FrameDirectory>>()
  #bytes = 0

  constructor(budgetBytes: number) {
    this.#budgetBytes = budgetBytes
  }

  get bytes(): number {
    return this.#bytes
  }

  has(segment: Segment): boolean {
    return this.#bySegment.has(segment)
  }

  get(segment: Segment, fromByte: number): FrameDirectory | undefined {
    return this.#bySegment.get(segment)?.get(fromByte)
  }

  set(segment: Segment, fromByte: number, directory: FrameDirectory): void {
    this.delete(segment, fromByte)
    for (const earliest of this.#bySegment.keys()) {
      if (this.#bytes + directory.memoryBytes <= this.#budgetBytes) break
      this.forget(earliest)
    }
    const blocks = this.#bySegment.get(segment) ?? new Map<number, FrameDirectory>()
    this.#bySegment.set(segment, blocks.set(fromByte, directory))
    this.#bytes += directory.memoryBytes
  }

  delete(segment: Segment, fromByte: number): void {
    const directory = this.get(segment, fromByte)
    if (directory === undefined) return
    this.#bytes -= directory.memoryBytes
    this.#bySegment.get(segment)!.delete(fromByte)
  }

  forget(segment: Segment): void {
    for (const directory of this.#bySegment.get(segment)?.values() ?? [])
      this.#bytes -= directory.memoryBytes
    this.#bySegment.delete(segment)
  }
}
