// Hot: with more topics than chunks, every publish takes a chunk out of this queue and adds one.

import type { Chunk } from './chunk.ts'

/**
 * Chunks in the order in which they were added, linked through their own fields. A `Set` keeps the
 * same order, but finding its first member means skipping every member that was deleted since its
 * table was last rebuilt.
 */
export class ChunkQueue {
  #oldest: Chunk | undefined
  #newest: Chunk | undefined

  get oldest(): Chunk | undefined {
    return this.#oldest
  }

  /** @param chunk must not be in a queue. */
  add(chunk: Chunk): void {
    chunk.older = this.#newest
    if (this.#newest === undefined) this.#oldest = chunk
    else this.#newest.newer = chunk
    this.#newest = chunk
  }

  /** @param chunk must be in this queue. */
  delete(chunk: Chunk): void {
    const { older, newer } = chunk
    if (older === undefined) this.#oldest = newer
    else older.newer = newer
    if (newer === undefined) this.#newest = older
    else newer.older = older
    chunk.older = undefined
    chunk.newer = undefined
  }
}
