import type { Segment } from '../log/disk/segment.ts'
import type { LogFiles } from '../log/files.ts'
import { BLOCK_BYTES, blocksOf } from './cut.ts'

/** With this much free space, compaction can do without them. */
export const ENOUGH_BYTES = 1024 * 1024

/** Index files as room for compaction, on a disk that has no other. A start rebuilds a missing index from its segment. */
export class SpareIndexes {
  /** The space that {@link release} would free. */
  bytes = 0
  readonly #files: LogFiles
  /** With their sizes. */
  readonly #whole = new Map<string, number>()
  readonly #emptied = new Set<string>()

  /** @throws file system errors. */
  constructor(files: LogFiles, segments: readonly Segment[]) {
    this.#files = files
    for (const { indexFile, isDoubtful } of segments) {
      if (this.bytes >= ENOUGH_BYTES) return
      // Only its index records that a segment is doubtful.
      const content = isDoubtful ? undefined : files.readWhole(indexFile)
      if (content === undefined) continue
      const bytes = blocksOf(content.length) * BLOCK_BYTES
      this.bytes += bytes
      this.#whole.set(indexFile, bytes)
    }
  }

  /**
   * Empties the files, and renames one to `draft`: XFS creates no file on a disk that still has room for some writes.
   *
   * @throws file system errors.
   */
  release(draft: string): void {
    for (const file of this.#whole.keys()) this.#empty(file)
    const [reused] = this.#emptied
    if (reused === undefined) return
    this.#files.rename(reused, draft)
    this.#emptied.delete(reused)
  }

  /** Removes an outdated index, unless it is empty and may yet become a draft. @throws file system errors. */
  remove(file: string): void {
    if (this.#whole.has(file)) this.#empty(file)
    else if (!this.#emptied.has(file)) this.#files.remove(file)
  }

  #empty(file: string): void {
    const files = this.#files
    const descriptor = files.open(file, 'append')
    try {
      files.truncate(descriptor, 0)
      this.bytes -= this.#whole.get(file)!
      this.#whole.delete(file)
      this.#emptied.add(file)
      files.sync(descriptor)
    } finally {
      files.close(descriptor)
    }
  }

  /** Removes the files that are still empty. @throws file system errors. */
  close(): void {
    for (const file of this.#emptied) {
      if (this.#files.readWhole(file)?.length === 0) this.#files.remove(file)
    }
  }
}
