import { statfs } from 'node:fs'

import { type VolumeSpace, volumeSpace } from '../system/volume-space.ts'

/** How long a reading is cached. */
const GOOD_FOR_MS = 5_000

/**
 * Free space on the file system of the data path. It is read in the background, because a network file system may
 * be slow.
 */
export class DiskSpace {
  #space: VolumeSpace | undefined
  readonly #folder: string
  #askedAt = Number.NEGATIVE_INFINITY
  #isAsking = false

  constructor(folder: string) {
    this.#folder = folder
    this.#look()
  }

  /** Bytes that nsqd may still write; undefined where the system doesn't say. */
  get free(): number | undefined {
    this.#look()
    return this.#space?.freeBytes
  }

  get size(): number | undefined {
    this.#look()
    return this.#space?.totalBytes
  }

  #look(): void {
    if (this.#isAsking || performance.now() - this.#askedAt < GOOD_FOR_MS) return
    this.#isAsking = true
    statfs(this.#folder, (error, stats) => {
      this.#isAsking = false
      this.#askedAt = performance.now()
      this.#space = error === null ? volumeSpace(this.#folder, stats) : undefined
    })
  }
}
