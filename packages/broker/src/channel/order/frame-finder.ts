// Hot: finds every message of a channel that schedules by key, once to index it and once to deliver it.

import { frameBytesAt } from '@tsq/protocol'

import type { Chunk } from '../../log/memory/chunk.ts'
import type { TopicLog } from '../../log/topic-log.ts'
import type { Wakeups } from '../wakeups.ts'

/** Finds frames in a log's memory, and requests the others from disk. Consecutive messages are the cheapest. */
export class FrameFinder {
  /** Where the frame that was found last begins in its chunk. */
  offset = 0
  /** Whether the last chunk continues the one before it, and most of that one was used. */
  isSequential = false
  readonly #log: TopicLog
  readonly #wakeups: Wakeups
  readonly #reader: number
  #chunk: Chunk | undefined
  #generation = -1
  #sequence = -1
  /** The end of the chunk in which the last message was found. */
  #endSequence = -1
  /** How many more finds it takes until half of that chunk's messages have been found. */
  #findsToHalf = 0
  #mayPrefetch = false

  /** @param reader who waits for the disk, as `Wakeups` names it. */
  constructor(
    { log, wakeups }: { readonly log: TopicLog; readonly wakeups: Wakeups },
    reader: number,
  ) {
    this.#log = log
    this.#wakeups = wakeups
    this.#reader = reader
  }

  get isWaitingForDisk(): boolean {
    return this.#wakeups.isWaitingForDisk(this.#reader)
  }

  /**
   * The chunk with a message. Undefined if it is being read from disk, or if it is lost.
   *
   * @param isRandom whether the caller may jump around in the log, as opposed to passing through it once.
   */
  find(sequence: number, isRandom: boolean): Chunk | undefined {
    const chunk = this.isInLastChunk(sequence) ? this.#chunk : this.#switchTo(sequence, isRandom)
    if (chunk === undefined) return undefined
    if (sequence === this.#sequence + 1) this.offset += frameBytesAt(chunk.bytes, this.offset)
    else if (sequence !== this.#sequence) this.offset = chunk.offsetOf(sequence)
    this.#sequence = sequence
    this.#findsToHalf -= 1
    return chunk
  }

  isInLastChunk(sequence: number): boolean {
    const chunk = this.#chunk
    return chunk?.generation === this.#generation && chunk.has(sequence)
  }

  /** Reads ahead if the reads are sequential. Call it after using a chunk, which it may evict. */
  prefetch(): void {
    if (!this.#mayPrefetch) return
    this.#mayPrefetch = false
    this.#log.prefetch(this.#endSequence)
  }

  #switchTo(sequence: number, isRandom: boolean): Chunk | undefined {
    const log = this.#log
    const chunk = log.chunkAt(sequence) ?? (isRandom ? log.readRandom(sequence) : undefined)
    if (chunk === undefined) {
      if (!log.exists(sequence)) return undefined
      this.#wakeups.waitForDisk(this.#reader)
      if (isRandom) log.requestRandom(sequence)
      else log.request(sequence)
      return undefined
    }
    const next = log.holes.skip(this.#endSequence)
    // A chunk without an owner holds a message that was read singly.
    this.isSequential = this.#findsToHalf <= 0 && chunk.has(next) && chunk.owner !== undefined
    this.#mayPrefetch = this.isSequential
    this.#findsToHalf = chunk.count >> 1
    this.#chunk = chunk
    this.#generation = chunk.generation
    this.#endSequence = chunk.endSequence
    this.#sequence = -2
    return chunk
  }
}
