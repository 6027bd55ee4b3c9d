import { statfs } from 'node:fs'

import { type VolumeSpace, volumeSpace } from '../system/volume-space.ts'

/** How long a reading is cached. */
const CACHE_MS = 5_000

/**
 * Free space on the file system of the data path. It is read in the background, because a network file system may
 * be slow.
 */
export class DiskSpace {
  #space: VolumeSpace | undefined
  readonly #folder: string
  #readAtMs = Number.NEGATIVE_INFINITY
  #isReading = false

  constructor(folder: string) {
    this.#folder = folder
    this.#refresh()
  }

  /** Bytes that nsqd may still write; undefined where the system doesn't say. */
  get free(): number | undefined {
    this.#refresh()
    return this.#space?.freeBytes
  }

  get size(): number | undefined {
    this.#refresh()
    return this.#space?.totalBytes
  }

  #refresh(): void {
    if (this.#isReading || performance.now() - this.#readAtMs < CACHE_MS) return
    this.#isReading = true
    statfs(this.#folder, (error, stats) => {
      this.#isReading = false
      this.#readAtMs = performance.now()
      this.#space = error === null ? volumeSpace(this.#folder, stats) : undefined
    })
  }
}
