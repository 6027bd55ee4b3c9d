import { frameBytesAt } from '@tsq/protocol'

import { Chunk } from './chunk.ts'

/** With fewer old chunks than this it is not worth finding out which of their messages are needed. */
const MIN_CHUNKS_TO_SCAN = 8
const MIN_MESSAGES_TO_PRUNE = 64
/** A chunk is evacuated if copies of its needed messages take less than its size divided by this. */
const SPARSE_DIVISOR = 4
/** The measured memory overhead of one copy. */
const COPY_OVERHEAD_BYTES = 700

/** Whether some channel has an unsettled message in the range, end exclusive. */
export type IsNeeded = (from: number, to: number) => boolean

/** The memory that the messages of all ephemeral topics take. */
export interface EphemeralUsage {
  ephemeralBytes: number
}

/**
 * Messages of an ephemeral topic that outlive their neighbours because they are deferred or still in flight. They are
 * copied out individually, so that they do not pin whole chunks in memory. The search is expensive, so it runs only
 * when the number of old chunks has doubled.
 */
export class EvacuatedMessages {
  readonly #messages = new Map<number, Chunk>()
  /** Exclusive upper bound of the copied sequence numbers. */
  #endSequence = 0
  #chunkThreshold = MIN_CHUNKS_TO_SCAN
  #messageThreshold = MIN_MESSAGES_TO_PRUNE
  readonly #usage: EphemeralUsage

  constructor(usage: EphemeralUsage) {
    this.#usage = usage
  }

  find(sequence: number): Chunk | undefined {
    return this.#messages.get(sequence)
  }

  /** Copies the needed messages out of sparse chunks, and returns those chunks, which can now be freed. */
  takeFrom(chunks: readonly Chunk[], isNeeded: IsNeeded): Chunk[] {
    this.#prune(isNeeded)
    if (chunks.length < this.#chunkThreshold) return []
    const evacuated = chunks.filter((chunk) => this.#take(chunk, isNeeded))
    this.#chunkThreshold = Math.max(MIN_CHUNKS_TO_SCAN, 2 * (chunks.length - evacuated.length))
    return evacuated
  }

  clear(): void {
    for (const copy of this.#messages.values()) this.#remove(copy)
  }

  #remove(copy: Chunk): void {
    this.#messages.delete(copy.firstSequence)
    this.#usage.ephemeralBytes -= copy.length + COPY_OVERHEAD_BYTES
  }

  #take(chunk: Chunk, isNeeded: IsNeeded): boolean {
    const copies: Chunk[] = []
    let left = chunk.bytes.length / SPARSE_DIVISOR
    let at = 0
    for (let sequence = chunk.firstSequence; sequence < chunk.endSequence; sequence++) {
      const bytes = frameBytesAt(chunk.bytes, at)
      if (isNeeded(sequence, sequence + 1)) {
        left -= bytes + COPY_OVERHEAD_BYTES
        if (left < 0) return false
        const frame = chunk.bytes.subarray(at, at + bytes)
        copies.push(copyOf(frame, sequence, chunk.hasHeaders(sequence)))
      }
      at += bytes
    }
    for (const copy of copies) {
      this.#messages.set(copy.firstSequence, copy)
      this.#endSequence = Math.max(this.#endSequence, copy.endSequence)
      this.#usage.ephemeralBytes += copy.length + COPY_OVERHEAD_BYTES
    }
    return true
  }

  #prune(isNeeded: IsNeeded): void {
    if (this.#messages.size > 0 && !isNeeded(0, this.#endSequence)) this.clear()
    if (this.#messages.size < this.#messageThreshold) return
    for (const [sequence, copy] of this.#messages) {
      if (!isNeeded(sequence, sequence + 1)) this.#remove(copy)
    }
    this.#messageThreshold = Math.max(MIN_MESSAGES_TO_PRUNE, 2 * this.#messages.size)
  }
}

function copyOf(frame: Uint8Array, sequence: number, hasHeaders: boolean): Chunk {
  const chunk = new Chunk(Buffer.from(frame), () => undefined)
  chunk.reset(sequence)
  if (hasHeaders) chunk.markHeaders()
  chunk.push(frame.length)
  return chunk
}
