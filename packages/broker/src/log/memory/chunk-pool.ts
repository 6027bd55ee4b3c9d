import { Chunk, CHUNK_BYTES, type ChunkOwner } from './chunk.ts'
import { ChunkQueue } from './chunk-queue.ts'
import { FrameCache } from './frame-cache.ts'
import { FrameDirectories } from './frame-directory.ts'

/** How many evictions are attempted before the pool exceeds its budget. */
const MAX_EVICTION_TRIES = 64
/** A chunk for one large message is rounded up to a multiple of this, so that it fits others of about that size. */
const LARGE_STEP_BYTES = 32 * 1024
/** A free chunk is reused for a large message that fills at least this part of it. */
const MIN_LARGE_FILL = 0.5
/** The budget of the directories for lookups, as a share of the pool's. By default that is about 1.8 million delayed jobs. */
const LOOKUP_SHARE = 1 / 2

/**
 * The pool of all chunks in the process. Chunks are reused, since the first access to fresh memory is the most
 * expensive part of a publish (docs/dev/storage.md#the-log). When the budget is used up, the oldest chunks are evicted
 * from their owners.
 */
export class ChunkPool {
  /** The cache of single frames. It has a budget of its own, as large as the pool's. */
  readonly frameCache: FrameCache
  /** The frame directories of all logs. They have a budget of their own, as large as the pool's. */
  readonly directories: FrameDirectories
  /**
   * The directories that `Lookups` has made. They are kept apart, because a find must neither evict
   * the directories that deliveries need, nor postpone a segment's compaction as those do.
   */
  readonly lookupDirectories: FrameDirectories
  readonly #budgetBytes: number
  readonly #free: Chunk[] = []
  /** Free chunks above the standard size, oldest first. */
  readonly #freeLarge: Chunk[] = []
  /** Chunks in use, oldest first. */
  readonly #live = new ChunkQueue()
  #allocatedBytes = 0

  /** @param budgetBytes for all tails and blocks read back together. */
  constructor(budgetBytes: number) {
    this.#budgetBytes = Math.max(budgetBytes, 4 * CHUNK_BYTES)
    this.frameCache = new FrameCache(this.#budgetBytes)
    this.directories = new FrameDirectories(this.#budgetBytes)
    this.lookupDirectories = new FrameDirectories(this.#budgetBytes * LOOKUP_SHARE)
  }

  get allocatedBytes(): number {
    return this.#allocatedBytes
  }

  /** Whether a chunk is available without an eviction. */
  hasRoom(): boolean {
    if (this.#free.length > 0 || this.#freeLarge.length > 0) return true
    return this.#allocatedBytes + CHUNK_BYTES <= this.#budgetBytes
  }

  /**
   * Returns an empty chunk with room for at least `bytes`, whose first message will be `firstSequence`. Exceeds the
   * budget rather than fail: what is being published cannot be evicted, and is limited by the commands being read.
   */
  acquire(bytes: number, firstSequence: number, owner: ChunkOwner): Chunk {
    const chunk = this.#find(bytes)
    chunk.owner = owner
    chunk.reset(firstSequence)
    this.#live.add(chunk)
    return chunk
  }

  /** Returns a chunk to the pool. It is reused once no socket borrows from it. */
  free(chunk: Chunk): void {
    if (chunk.owner === undefined) return
    chunk.owner = undefined
    this.#live.delete(chunk)
    if (chunk.isBorrowed()) chunk.generation += 1
    else this.#recycle(chunk)
  }

  #find(bytes: number): Chunk {
    const size = Math.max(Math.ceil(bytes / LARGE_STEP_BYTES) * LARGE_STEP_BYTES, CHUNK_BYTES)
    let free = this.#takeFree(size)
    if (free !== undefined) return free
    this.#spendFree(size)
    for (let tries = 0; tries < MAX_EVICTION_TRIES; tries++) {
      const chunk = this.#live.oldest
      if (chunk === undefined || this.#allocatedBytes + size <= this.#budgetBytes) break
      if (chunk.owner?.evict(chunk) !== true) {
        // A chunk that cannot be evicted moves to the end, so that the next request tries others.
        this.#live.delete(chunk)
        this.#live.add(chunk)
        continue
      }
      free = this.#takeFree(size)
      if (free !== undefined) return free
      this.#spendFree(size)
    }
    this.#allocatedBytes += size
    return new Chunk(Buffer.allocUnsafeSlow(size), (chunk) => this.#recycle(chunk))
  }

  #takeFree(size: number): Chunk | undefined {
    if (size === CHUNK_BYTES) return this.#free.pop()
    // The newest first, since it may still be in the CPU cache.
    for (let i = this.#freeLarge.length - 1; i >= 0; i--) {
      const { length } = this.#freeLarge[i]!.bytes
      if (size <= length && size >= length * MIN_LARGE_FILL) return this.#freeLarge.splice(i, 1)[0]
    }
    return undefined
  }

  /** Gives up unused chunks of other sizes to make room, before anything is evicted. */
  #spendFree(size: number): void {
    while (this.#allocatedBytes + size > this.#budgetBytes) {
      const chunk = this.#freeLarge.shift() ?? this.#free.pop()
      if (chunk === undefined) return
      this.#allocatedBytes -= chunk.bytes.length
    }
  }

  #recycle(chunk: Chunk): void {
    chunk.generation += 1
    if (this.#allocatedBytes > this.#budgetBytes) this.#allocatedBytes -= chunk.bytes.length
    else if (chunk.bytes.length === CHUNK_BYTES) this.#free.push(chunk)
    else this.#freeLarge.push(chunk)
  }
}
