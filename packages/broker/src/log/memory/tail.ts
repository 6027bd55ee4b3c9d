// Hot: every published message is written here once.

import {
  frameBytesAt,
  HEADERS_KIND_BYTES,
  JSON_HEADERS,
  MESSAGE_BODY_OFFSET,
  MESSAGE_FRAME_HEADER_BYTES,
  readUint32,
  type TimestampNs,
  writeMessageHeader,
} from '@tsq/protocol'

import { assert } from '../../base/assert.ts'
import { countUpTo } from '../../base/sorted.ts'
import { publishedMsAt } from '../reading/frame-time.ts'
import { BATCH_HEADER_BYTES, type Batched } from '../batch.ts'
import { type Chunk, CHUNK_BYTES, type ChunkOwner } from './chunk.ts'
import type { ChunkPool } from './chunk-pool.ts'
import { type EphemeralUsage, type IsNeeded, EvacuatedMessages } from './evacuated-messages.ts'

/**
 * The size of the length field before each message of an MPUB. In the log, the frame's header
 * replaces that field.
 */
const MPUB_SIZE_BYTES = 4
const FRAME_GROWTH_BYTES = MESSAGE_FRAME_HEADER_BYTES - MPUB_SIZE_BYTES
/**
 * A batch that is read back must fit a chunk together with its header, so chunks of the tail are
 * not filled completely.
 */
const FILL_BYTES = CHUNK_BYTES - BATCH_HEADER_BYTES
/** How many chunks are kept for redelivery after all channels are past them. */
const KEPT_CHUNKS = 2

/** Consecutive messages that are not written yet, and that will be written as one batch. */
export interface Run extends Batched {
  /**
   * The high 32 bits of the timestamps, which all messages of a run share. The first message's time
   * therefore approximates the others'.
   */
  timestampHigh: number
  chunk: Chunk
  start: number
  end: number
}

/**
 * The newest messages of a topic, as whole wire frames in chunks. `runs` describes the messages
 * appended since the last write, which can still be rolled back.
 */
export class Tail implements ChunkOwner {
  /** The chunks in memory, oldest first, with consecutive sequence numbers. */
  readonly chunks: Chunk[] = []
  readonly runs: Run[] = []
  runCount = 0
  endSequence: number
  /**
   * Messages below this sequence number are written to disk, or are committed if the topic has no
   * disk. Only their chunks may be evicted.
   */
  writtenSequence: number
  pendingBytes = 0
  /** The total size of {@link chunks}, including unused space. */
  heldBytes = 0
  readonly #pool: ChunkPool
  readonly #limitBytes: number
  readonly #isEvictable: boolean
  /**
   * Messages that were copied out of old chunks so that those could be freed. Only a topic without
   * a disk has them.
   */
  readonly #evacuated: EvacuatedMessages | undefined
  readonly #usage: EphemeralUsage

  /**
   * @param limitBytes the maximum size of written messages to keep in memory; the oldest chunks are
   *   dropped first.
   * @param isEvictable false for a topic without a disk, whose chunks the pool must not evict.
   */
  constructor(
    pool: ChunkPool,
    endSequence: number,
    limitBytes: number,
    isEvictable: boolean,
    usage: EphemeralUsage = { ephemeralBytes: 0 },
  ) {
    this.#usage = usage
    this.#pool = pool
    this.endSequence = endSequence
    this.writtenSequence = endSequence
    this.#limitBytes = limitBytes
    this.#isEvictable = isEvictable
    this.#evacuated = isEvictable ? undefined : new EvacuatedMessages(usage)
  }

  /** Sequence number of the oldest message in memory. */
  get firstSequence(): number {
    return this.chunks.length === 0 ? this.endSequence : this.chunks[0]!.firstSequence
  }

  /** Appends one message. The body is copied; `source` is borrowed for the call. */
  append(
    source: Buffer,
    start: number,
    end: number,
    timestamp: TimestampNs,
    prefix: number,
    dueMs: number,
  ): void {
    const bodyBytes = end - start
    const frameBytes = MESSAGE_FRAME_HEADER_BYTES + bodyBytes
    const chunk = this.#chunkWithRoom(frameBytes)
    const run = this.#runFor(chunk, timestamp.high, dueMs, false)
    const at = chunk.length
    writeMessageHeader(chunk.bytes, at, bodyBytes, timestamp, prefix, this.endSequence)
    source.copy(chunk.bytes, at + MESSAGE_BODY_OFFSET, start, end)
    if (dueMs !== 0) chunk.pushDeferred(this.endSequence, dueMs)
    chunk.push(frameBytes)
    this.#extend(run, chunk, 1)
  }

  /**
   * Appends a message with headers. The range of `source` holds the headers' length (uint16), the
   * headers as JSON, and the body.
   */
  appendWithHeaders(
    source: Buffer,
    start: number,
    end: number,
    timestamp: TimestampNs,
    prefix: number,
    dueMs: number,
  ): void {
    const bytes = HEADERS_KIND_BYTES + end - start
    const frameBytes = MESSAGE_FRAME_HEADER_BYTES + bytes
    const chunk = this.#chunkWithRoom(frameBytes)
    const run = this.#runFor(chunk, timestamp.high, dueMs, true)
    const at = chunk.length
    writeMessageHeader(chunk.bytes, at, bytes, timestamp, prefix, this.endSequence)
    chunk.bytes[at + MESSAGE_BODY_OFFSET] = JSON_HEADERS
    source.copy(chunk.bytes, at + MESSAGE_BODY_OFFSET + HEADERS_KIND_BYTES, start, end)
    if (dueMs !== 0) chunk.pushDeferred(this.endSequence, dueMs)
    chunk.markHeaders()
    chunk.push(frameBytes)
    this.#extend(run, chunk, 1)
  }

  /**
   * Appends the `count` messages of a checked MPUB body: from `start` on, each has its size(int32)
   * and its body.
   *
   * All are copied in one call, slightly beyond their final position, and then moved down one by
   * one as their headers are written. Moving within a buffer takes a third of the time of copying
   * between two (bench/micro/copy.ts).
   */
  appendMany(
    source: Buffer,
    start: number,
    count: number,
    timestamp: TimestampNs,
    prefix: number,
  ): void {
    let from = start
    let left = count
    while (left > 0) {
      const chunk = this.#chunkWithRoom(MESSAGE_FRAME_HEADER_BYTES + readUint32(source, from))
      const room = Math.min(chunk.bytes.length, Math.max(FILL_BYTES, chunk.length)) - chunk.length
      let fit = 1
      let bytes = MPUB_SIZE_BYTES + readUint32(source, from)
      while (fit < left) {
        const more = MPUB_SIZE_BYTES + readUint32(source, from + bytes)
        if (bytes + more + (fit + 1) * FRAME_GROWTH_BYTES > room) break
        bytes += more
        fit += 1
      }
      this.#appendFitting(chunk, source, from, bytes, fit, timestamp, prefix)
      from += bytes
      left -= fit
    }
  }

  #appendFitting(
    chunk: Chunk,
    source: Buffer,
    from: number,
    bytes: number,
    count: number,
    timestamp: TimestampNs,
    prefix: number,
  ): void {
    const run = this.#runFor(chunk, timestamp.high, 0, false)
    const target = chunk.bytes
    let write = chunk.length
    let read = write + count * FRAME_GROWTH_BYTES
    source.copy(target, read, from, from + bytes)
    let sequence = this.endSequence
    for (let i = 0; i < count; i++) {
      const bodyBytes = readUint32(target, read)
      const body = read + MPUB_SIZE_BYTES
      const bodyEnd = body + bodyBytes
      const frameBytes = MESSAGE_FRAME_HEADER_BYTES + bodyBytes
      // Move the body before writing the header, which may overwrite the size field that was just
      // read.
      if (body !== write + MESSAGE_BODY_OFFSET) {
        target.copyWithin(write + MESSAGE_BODY_OFFSET, body, bodyEnd)
      }
      writeMessageHeader(target, write, bodyBytes, timestamp, prefix, sequence)
      chunk.push(frameBytes)
      write += frameBytes
      read = bodyEnd
      sequence += 1
    }
    this.#extend(run, chunk, count)
  }

  /**
   * The chunk that holds a message; undefined if the message is older than the tail, or not
   * published yet.
   */
  chunkAt(sequence: number): Chunk | undefined {
    const { chunks } = this
    if (sequence < this.firstSequence) return this.#evacuated?.find(sequence)
    for (let i = chunks.length - 1; i >= 0; i--) {
      const chunk = chunks[i]!
      if (sequence >= chunk.firstSequence) {
        return chunk.has(sequence) ? chunk : this.#evacuated?.find(sequence)
      }
    }
    return this.#evacuated?.find(sequence)
  }

  /** Visits the deferred messages from `from` on, in order. */
  forEachDeferred(
    from: number,
    visit: (sequence: number, dueMs: number, publishedMs: number) => void,
    to = Infinity,
  ): void {
    const { chunks } = this
    let at = chunks.length
    while (at > 0 && chunks[at - 1]!.endSequence > from) at -= 1
    for (; at < chunks.length; at++) {
      const chunk = chunks[at]!
      const { deferredSequences, deferredDueMs } = chunk
      if (chunk.firstSequence >= to) return
      for (let i = countUpTo(deferredSequences, from - 1); i < deferredSequences.length; i++) {
        const sequence = deferredSequences[i]!
        if (sequence >= to) return
        visit(sequence, deferredDueMs[i]!, publishedMsAt(chunk.bytes, chunk.offsetOf(sequence)))
      }
    }
  }

  /** Marks all messages as written. They can no longer be rolled back. */
  markWritten(): void {
    this.writtenSequence = this.endSequence
    this.runCount = 0
    this.pendingBytes = 0
    while (this.heldBytes > this.#limitBytes && this.chunks.length > 1 && this.#isEvictable) {
      this.dropOldest()
    }
  }

  /** Removes everything that was appended since the last write. */
  rollBack(): void {
    for (let i = this.runCount - 1; i >= 0; i--) {
      const run = this.runs[i]!
      run.chunk.cutBack(run.firstSequence, run.start)
    }
    if (this.runCount > 0) this.endSequence = this.runs[0]!.firstSequence
    while (this.chunks.length > 0 && this.chunks[this.chunks.length - 1]!.count === 0) {
      this.#free(this.chunks.pop()!)
    }
    this.runCount = 0
    this.pendingBytes = 0
  }

  /**
   * Returns the chunks that all channels have passed to the pool, except for {@link KEPT_CHUNKS}.
   * Returning them early lets the pool reuse them while they are still in the CPU cache.
   */
  dropDrained(sequence: number): void {
    const safe = Math.min(sequence, this.writtenSequence)
    while (this.chunks.length > KEPT_CHUNKS && this.chunks[0]!.endSequence <= safe) {
      this.dropOldest()
    }
  }

  /** Frees the chunks that end at or below `sequence`. */
  dropBelow(sequence: number): void {
    while (this.chunks.length > 0 && this.chunks[0]!.endSequence <= sequence) this.dropOldest()
    if (sequence === Infinity) this.#evacuated?.clear()
  }

  /** Frees the chunks that end at or below `sequence` and for which `isNeeded` returns false. */
  dropUnneeded(sequence: number, isNeeded: IsNeeded): void {
    const { chunks } = this
    let kept = 0
    let old = 0
    for (const chunk of chunks) {
      const { firstSequence, endSequence } = chunk
      const isOld = endSequence <= sequence
      if (isOld && !isNeeded(firstSequence, endSequence)) {
        this.#free(chunk)
        continue
      }
      if (isOld) old += 1
      chunks[kept++] = chunk
    }
    chunks.length = kept
    if (this.#evacuated === undefined) return
    const given = this.#evacuated.takeFrom(chunks.slice(0, old), isNeeded)
    if (given.length === 0) return
    const gone = new Set(given)
    for (const chunk of given) this.#free(chunk)
    chunks.splice(0, old, ...chunks.slice(0, old).filter((chunk) => !gone.has(chunk)))
  }

  dropOldest(): void {
    const chunk = this.chunks.shift()
    if (chunk !== undefined) this.#free(chunk)
  }

  evict(chunk: Chunk): boolean {
    if (!this.#isEvictable || chunk !== this.chunks[0]) return false
    if (chunk.endSequence > this.writtenSequence || this.pendingBytes > 0) return false
    this.dropOldest()
    return true
  }

  /**
   * Frees all chunks, and makes `sequence`, which must not be below `endSequence`, the next
   * message's number.
   */
  jumpTo(sequence: number): void {
    assert(this.runCount === 0 && sequence >= this.endSequence, 'sequence numbers are never reused')
    while (this.chunks.length > 0) this.dropOldest()
    this.#evacuated?.clear()
    this.endSequence = sequence
    this.writtenSequence = sequence
  }

  #free(chunk: Chunk): void {
    this.heldBytes -= chunk.bytes.length
    if (!this.#isEvictable) this.#usage.ephemeralBytes -= chunk.bytes.length
    this.#pool.free(chunk)
  }

  #chunkWithRoom(frameBytes: number): Chunk {
    // Avoid reading index -1. V8 treats it as a property name, which would make this lookup slow
    // for every topic.
    const last = this.chunks.length === 0 ? undefined : this.chunks[this.chunks.length - 1]
    if (last !== undefined && last.length + frameBytes <= FILL_BYTES) return last
    const wanted = frameBytes <= FILL_BYTES ? CHUNK_BYTES : frameBytes
    const chunk = this.#pool.acquire(wanted, this.endSequence, this)
    this.heldBytes += chunk.bytes.length
    if (!this.#isEvictable) this.#usage.ephemeralBytes += chunk.bytes.length
    this.chunks.push(chunk)
    return chunk
  }

  #runFor(chunk: Chunk, timestampHigh: number, dueMs: number, hasHeaders: boolean): Run {
    const last = this.runCount === 0 ? undefined : this.runs[this.runCount - 1]!
    if (last !== undefined && last.chunk === chunk && last.dueMs === dueMs && dueMs <= 0) {
      if (last.hasHeaders === hasHeaders && last.timestampHigh === timestampHigh) return last
    }
    let run = this.runs[this.runCount]
    if (run === undefined) {
      run = {
        timestampHigh,
        chunk,
        start: 0,
        end: 0,
        firstSequence: 0,
        count: 0,
        dueMs: 0,
        hasHeaders,
      }
      this.runs.push(run)
    }
    run.timestampHigh = timestampHigh
    run.chunk = chunk
    run.start = chunk.length
    run.end = chunk.length
    run.firstSequence = this.endSequence
    run.count = 0
    run.dueMs = dueMs
    run.hasHeaders = hasHeaders
    this.runCount += 1
    return run
  }

  #extend(run: Run, chunk: Chunk, count: number): void {
    this.pendingBytes += chunk.length - run.end
    run.end = chunk.length
    run.count += count
    this.endSequence += count
  }
}

/** The total size of the `count` frames that begin at `offset`. */
export function framesBytes(bytes: Uint8Array, offset: number, count: number): number {
  let at = offset
  for (let i = 0; i < count; i++) at += frameBytesAt(bytes, at)
  return at - offset
}
