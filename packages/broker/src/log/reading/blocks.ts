import { frameBytesAt } from '@tsq/protocol'

import type { Clock } from '../../time/clock.ts'
import {
  BATCH_HEADER_BYTES,
  type BatchHeader,
  emptyBatchHeader,
  isBatchValid,
  readBatchHeader,
} from '../batch.ts'
import { type Chunk, CHUNK_BYTES, type ChunkOwner } from '../memory/chunk.ts'
import type { ChunkPool } from '../memory/chunk-pool.ts'
import type { Holes } from '../holes.ts'
import type { LogFiles } from '../files.ts'
import type { OpenFile, OpenFiles } from '../disk/open-files.ts'
import type { ReadFailures } from './read-failures.ts'
import { INDEX_EVERY_BYTES, type IndexBlock, type Segment } from '../disk/segment.ts'
import type { SegmentReader } from './segment-reader.ts'
import type { Segments } from '../disk/segments.ts'

/** How many blocks a log caches, for channels at different positions and for redelivery. */
const MAX_BLOCKS = 8
/** The limit for a log whose messages are delivered out of log order. */
const MAX_BLOCKS_OUT_OF_ORDER = 32
const MAX_LOADS = 2
/**
 * How many gaps a block spans when reads jump around, as with jittered retries. A compacted segment has a batch for each
 * message, and checking a thousand of them to deliver one would cost far more than the read.
 */
const MAX_GAPS_RANDOM_READ = 32

/** Gets the bytes of a whole index block as they are in the file, borrowed for the call. */
type OnIndexBlock = (block: IndexBlock, bytes: Buffer) => void
type OnBytes = (bytes: Buffer) => void

export interface BlockEvents {
  /** A requested message is now in memory, or turned out to be lost. */
  onLoaded(): void
  /** Part of a segment is damaged, and the messages `from`…`to` (exclusive) are lost. */
  onDamage(segment: Segment, fromByte: number, toByte: number, from: number, to: number): void
}

/**
 * Reads messages back from segments, one large block at a time, into chunks like those of the tail. Headers of
 * batches are checked and removed. Reading never blocks the event loop.
 */
export class Blocks implements ChunkOwner {
  readonly #segments: Segments
  readonly #open: OpenFiles
  readonly #pool: ChunkPool
  readonly #clock: Clock
  readonly #holes: Holes
  readonly #reader: SegmentReader
  readonly #failures: ReadFailures
  readonly #events: BlockEvents
  readonly #header = emptyBatchHeader()
  /** The most recently used block is last. */
  readonly #blocks: Chunk[] = []
  readonly #loading = new Set<number>()
  /** Where the last block ended. The next one begins there and need not be searched for. */
  #nextSequence = -1
  #nextOffset = 0
  #nextSegment: Segment | undefined
  #isClosed = false
  #maxBlocks = MAX_BLOCKS

  constructor(
    segments: Segments,
    shared: { openFiles: OpenFiles; pool: ChunkPool; clock: Clock },
    holes: Holes,
    reader: SegmentReader,
    failures: ReadFailures,
    events: BlockEvents,
  ) {
    this.#segments = segments
    this.#open = shared.openFiles
    this.#pool = shared.pool
    this.#clock = shared.clock
    this.#holes = holes
    this.#reader = reader
    this.#failures = failures
    this.#events = events
  }

  /** The block with a message, if it has been read. */
  chunkAt(sequence: number): Chunk | undefined {
    for (let i = this.#blocks.length - 1; i >= 0; i--) {
      const block = this.#blocks[i]!
      if (!block.has(sequence)) continue
      if (i !== this.#blocks.length - 1) {
        this.#blocks.splice(i, 1)
        this.#blocks.push(block)
      }
      return block
    }
    return undefined
  }

  /**
   * Starts to read the block with a message, unless it is being read. `onLoaded` is called when it is there.
   *
   * @param onIndexBlock if given, exactly the message's index block is read.
   * @returns whether this call started a read.
   */
  request(sequence: number, onIndexBlock?: OnIndexBlock): boolean {
    if (this.#isClosed || this.#loading.has(sequence) || this.#loading.size >= MAX_LOADS)
      return false
    const segment = this.#segments.find(sequence)
    if (segment === undefined) {
      this.#lose(sequence)
      return false
    }
    if (this.#failures.isWaiting(segment)) return false
    this.#loading.add(sequence)
    if (onIndexBlock !== undefined) {
      const block = segment.blockOf(sequence)
      const bytes = block.toByte - block.fromByte
      this.#read(segment, sequence, block.fromByte, bytes, (read) => {
        if (read.length === bytes) onIndexBlock(block, read)
      })
      return true
    }
    // It may be in another segment, if the segment that was read has been sealed since.
    const isNext = sequence === this.#nextSequence && segment === this.#nextSegment
    const offset = isNext ? this.#nextOffset : segment.offsetBefore(sequence)
    this.#read(segment, sequence, offset, CHUNK_BYTES)
    return true
  }

  /**
   * Reads ahead the block after `sequence`, if it is on disk. Does nothing if that would evict another block: the
   * evicted one would soon be read again and evict the next. Such thrashing makes reads a hundred times slower.
   */
  prefetch(sequence: number): void {
    if (!this.#pool.hasRoom()) return
    const isLoaded = this.chunkAt(sequence) !== undefined
    if (!isLoaded && this.#segments.find(sequence) !== undefined) this.request(sequence)
  }

  /** Enlarges the cache, because messages will be delivered out of log order. */
  expectRandomReads(): void {
    this.#maxBlocks = MAX_BLOCKS_OUT_OF_ORDER
  }

  evict(chunk: Chunk): boolean {
    const at = this.#blocks.indexOf(chunk)
    if (at === -1) return false
    this.#blocks.splice(at, 1)
    this.#pool.free(chunk)
    return true
  }

  close(): void {
    this.#isClosed = true
    for (const block of this.#blocks.splice(0)) this.#pool.free(block)
  }

  /** No segment has this message. It is in a gap between two segments, or was deleted. */
  #lose(sequence: number): void {
    const next = this.#segments.list.find((segment) => segment.firstSequence > sequence)
    this.#holes.add(sequence, next?.firstSequence ?? sequence + 1)
    this.#events.onLoaded()
  }

  #read(
    segment: Segment,
    sequence: number,
    offset: number,
    bytes: number,
    onBytes?: OnBytes,
  ): void {
    const { blockReads } = this.#open
    blockReads.run(() => {
      let hasStarted = false
      try {
        hasStarted =
          !this.#cancelIfObsolete(segment, sequence) &&
          this.#start(segment, sequence, offset, bytes, onBytes)
      } finally {
        if (!hasStarted) blockReads.release()
      }
    })
  }

  /** Ends a read whose log was closed, or whose segment was compacted, since it was requested. Returns whether it did. */
  #cancelIfObsolete(segment: Segment, sequence: number): boolean {
    if (this.#isClosed) return true
    if (!segment.isRemoved) return false
    // The offsets are invalid in the file that replaced it. The readers will request the message again.
    this.#loading.delete(sequence)
    this.#events.onLoaded()
    return true
  }

  /** Returns whether a read is in progress. */
  #start(
    segment: Segment,
    sequence: number,
    offset: number,
    bytes: number,
    onBytes?: OnBytes,
  ): boolean {
    const wanted = Math.min(bytes, segment.readableEnd(offset) - offset)
    if (wanted < BATCH_HEADER_BYTES) {
      this.#skipDamage(segment, sequence)
      return false
    }
    let file: OpenFile
    try {
      file = this.#open.use(segment.file, 'read')
    } catch (error) {
      this.#fail(segment, sequence, error as Error)
      return false
    }
    const chunk = this.#pool.acquire(wanted, sequence, this)
    const done = this.#open.pinUntil(file, (error: Error | null, got: number) => {
      try {
        if (this.#cancelIfObsolete(segment, sequence)) {
          this.#pool.free(chunk)
          return
        }
        onBytes?.(chunk.bytes.subarray(0, got))
        this.#decode(segment, sequence, offset, chunk, { bytes: got, isCut: got < wanted, error })
      } catch (defect) {
        // Retried like a read error. Otherwise its readers would wait forever.
        if (this.#loading.has(sequence)) {
          this.#pool.free(chunk)
          this.#fail(segment, sequence, defect as Error)
        }
        throw defect
      } finally {
        // The next read may evict this block, so it must wait for the turn that uses it.
        this.#clock.soon(() => this.#open.blockReads.release())
      }
    })
    readFully(this.#open.files, file.descriptor, chunk.bytes, wanted, offset, done)
    return true
  }

  #fail(segment: Segment, sequence: number, error: Error): void {
    this.#loading.delete(sequence)
    this.#failures.failed(segment, error)
    // Other readers may have been refused while this one was loading.
    this.#events.onLoaded()
  }

  /** Turns the bytes read into a chunk of frames from `sequence` on. Reads more if that message is further on in the file. */
  #decode(
    segment: Segment,
    sequence: number,
    offset: number,
    chunk: Chunk,
    read: { readonly bytes: number; readonly isCut: boolean; readonly error: Error | null },
  ): void {
    const { bytes } = chunk
    const bytesRead = read.bytes
    const readable = segment.readableEnd(offset)
    const header = this.#header
    let at = 0
    let needed = 0
    let gapsLeft = this.#isNearLastRead(segment, offset) ? Infinity : MAX_GAPS_RANDOM_READ
    let isDamaged = false
    while (at + BATCH_HEADER_BYTES <= bytesRead) {
      if (!readBatchHeader(bytes, at, header)) {
        isDamaged = true
        break
      }
      const end = at + BATCH_HEADER_BYTES + header.framesBytes
      if (end > bytesRead) {
        if (offset + end > readable) isDamaged = true
        needed = end - at
        break
      }
      const isBefore = header.firstSequence + header.count <= sequence
      if (!isBefore) {
        // The batches of a segment follow one another, so a gap means that a header before it is wrong.
        const isNeighbour =
          chunk.count === 0
            ? header.firstSequence <= sequence
            : header.firstSequence - header.skipped === chunk.endSequence
        if (!isNeighbour || !isBatchValid(bytes, at, header)) {
          isDamaged = true
          break
        }
        if (chunk.count === 0) chunk.reset(header.firstSequence)
        else if (header.skipped > 0 && gapsLeft-- === 0) break
        else if (header.skipped > 0) chunk.skip(header.skipped)
        takeFrames(chunk, at + BATCH_HEADER_BYTES, end, header)
      }
      at = end
    }
    if (chunk.count > 0) {
      this.#finish(segment, sequence, chunk, offset + at)
      return
    }
    this.#pool.free(chunk)
    const isOver = readable - offset - at < BATCH_HEADER_BYTES
    if (read.error !== null) this.#fail(segment, sequence, read.error)
    else if (isDamaged || isOver || read.isCut) this.#skipDamage(segment, sequence)
    else this.#read(segment, sequence, offset + at, Math.max(needed, CHUNK_BYTES))
  }

  #isNearLastRead(segment: Segment, offset: number): boolean {
    return (
      segment === this.#nextSegment && Math.abs(offset - this.#nextOffset) <= 2 * INDEX_EVERY_BYTES
    )
  }

  #finish(segment: Segment, sequence: number, chunk: Chunk, nextOffset: number): void {
    this.#nextSequence = chunk.endSequence
    this.#nextOffset = nextOffset
    this.#nextSegment = segment
    this.#loading.delete(sequence)
    this.#blocks.push(chunk)
    if (this.#blocks.length > this.#maxBlocks) this.evict(this.#blocks[0]!)
    this.#events.onLoaded()
  }

  /**
   * Finds the next valid batch after damaged bytes, and counts the messages before it as lost. Starts at the last index
   * entry, since the headers read on the way here may be wrong.
   */
  #skipDamage(segment: Segment, sequence: number): void {
    this.#loading.delete(sequence)
    let found = segment.endSequence
    let fromByte = segment.offsetBefore(sequence)
    let toByte = segment.bytes
    let isSpared = false
    try {
      const scanner = this.#reader.scanFrom(sequence)
      while (scanner?.next()) {
        if (scanner.header.firstSequence + scanner.header.count <= sequence) continue
        found = Math.max(scanner.header.firstSequence, sequence)
        isSpared = scanner.header.firstSequence <= sequence
        toByte = scanner.offset
        break
      }
      fromByte = scanner?.damages.at(-1)?.fromByte ?? fromByte
    } catch (error) {
      this.#fail(segment, sequence, error as Error)
      return
    }
    if (isSpared) {
      // The damage ended before the wanted message.
      this.#loading.add(sequence)
      this.#read(segment, sequence, toByte, CHUNK_BYTES)
      return
    }
    this.#holes.add(sequence, found)
    this.#events.onDamage(segment, fromByte, toByte, sequence, found)
    this.#events.onLoaded()
  }
}

/** Moves the frames of a batch to the end of those that are already in the chunk. */
function takeFrames(
  chunk: Chunk,
  start: number,
  end: number,
  { dueMs, hasHeaders }: BatchHeader,
): void {
  const { bytes } = chunk
  const target = chunk.length
  if (target !== start) bytes.copyWithin(target, start, end)
  const targetEnd = target + end - start
  while (chunk.length < targetEnd) {
    if (dueMs !== 0) chunk.pushDeferred(chunk.endSequence, dueMs)
    if (hasHeaders) chunk.markHeaders()
    chunk.push(frameBytesAt(bytes, chunk.length))
  }
}

/** Reads until it has `length` bytes, the file ends or an error occurs. Always reports how much was read. */
function readFully(
  files: LogFiles,
  descriptor: number,
  target: Buffer,
  length: number,
  position: number,
  done: (error: Error | null, bytesRead: number) => void,
): void {
  let read = 0
  const readNext = (): void =>
    files.readLater(
      descriptor,
      target.subarray(read),
      length - read,
      position + read,
      (error, bytes) => {
        if (error === null) read += bytes
        if (error !== null || bytes === 0 || read === length) done(error, read)
        else readNext()
      },
    )
  readNext()
}
