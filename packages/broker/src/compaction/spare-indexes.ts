import type { Segment } from '../log/disk/segment.ts'
import type { LogFiles } from '../log/files.ts'
import type { Ballast } from './ballast.ts'
import { BLOCK_BYTES, blocksOf } from './cut.ts'

/** With this much free space, compaction needs neither index files nor the ballast. */
export const ENOUGH_BYTES = 1024 * 1024

/**
 * Turns index files and the ballast into room for compaction, on a disk that has no other. Recovery
 * rebuilds a missing index from its segment.
 */
export class SpareIndexes {
  #indexBytes = 0
  readonly #ballast: Ballast | undefined
  readonly #files: LogFiles
  /** The index files that have not been emptied, with their sizes. */
  readonly #whole = new Map<string, number>()
  readonly #emptied = new Set<string>()

  /** @throws file system errors. */
  constructor(files: LogFiles, segments: readonly Segment[], ballast: Ballast | undefined) {
    this.#ballast = ballast
    this.#files = files
    for (const { indexFile, isDoubtful } of segments) {
      if (this.#indexBytes >= ENOUGH_BYTES) return
      // The index of a doubtful segment is kept, since nothing else records its failed sync.
      const content = isDoubtful ? undefined : files.readWhole(indexFile)
      if (content === undefined) continue
      const bytes = blocksOf(content.length) * BLOCK_BYTES
      this.#indexBytes += bytes
      if (bytes === 0) this.#emptied.add(indexFile)
      else this.#whole.set(indexFile, bytes)
    }
  }

  /** The space that {@link release} would free. */
  get bytes(): number {
    return this.#indexBytes + (this.#ballast?.bytes ?? 0)
  }

  get hasFiles(): boolean {
    return this.bytes > 0 || this.#emptied.size > 0
  }

  /** Whether {@link take} would return a file. */
  get hasDraftFile(): boolean {
    return this.#whole.size + this.#emptied.size > 0
  }

  /** Empties the index files and the ballast. @throws file system errors. */
  release(): void {
    this.#ballast?.release()
    for (const file of this.#whole.keys()) this.#empty(file)
  }

  /**
   * Releases the space, and returns an emptied index file to write a draft in. A nearly full XFS
   * volume creates no file, but still writes to existing ones.
   *
   * @throws file system errors.
   */
  take(): string | undefined {
    this.release()
    const [file] = this.#emptied
    if (file !== undefined) this.#emptied.delete(file)
    return file
  }

  /** Empties and takes back a file from {@link take}. @throws file system errors. */
  giveBack(file: string): void {
    this.#whole.set(file, 0)
    this.#empty(file)
  }

  /** Removes an outdated index, or empties it if it may become a draft. @throws file system errors. */
  remove(file: string): void {
    if (this.#whole.has(file)) this.#empty(file)
    else if (!this.#emptied.has(file)) this.#files.remove(file)
  }

  #empty(file: string): void {
    const files = this.#files
    const descriptor = files.open(file, 'append')
    try {
      files.truncate(descriptor, 0)
      this.#indexBytes -= this.#whole.get(file)!
      this.#whole.delete(file)
      this.#emptied.add(file)
      files.sync(descriptor)
    } finally {
      files.close(descriptor)
    }
  }

  /** Removes the index files that are still empty. @throws file system errors. */
  close(): void {
    for (const file of this.#emptied) {
      if (this.#files.readWhole(file)?.length === 0) this.#files.remove(file)
    }
  }
}
