import path from 'node:path'

import type { MemoryFiles, Steps } from '@tsq/broker'
import { FaultyFiles, noSpace } from '@tsq/broker/testing'

/** The free space of one machine, which outlives its processes. Another program takes whatever is deleted. */
export class Volume {
  freeBytes = Infinity
  /** Called for each write, as by a slow or hung disk that blocks the process. */
  onWrite: () => void = () => undefined
  #fillCount = 0

  /** Returns the function that ends it. */
  fill(freeBytes: number): () => void {
    this.freeBytes = Math.min(this.freeBytes, freeBytes)
    this.#fillCount += 1
    return () => {
      if (--this.#fillCount === 0) this.freeBytes = Infinity
    }
  }
}

/** Files on a volume. As on XFS, a full one takes no new file or folder either. */
export class VolumeFiles extends FaultyFiles {
  readonly #volume: Volume

  constructor(files: MemoryFiles, volume: Volume) {
    super(files)
    this.#volume = volume
  }

  #checkNew(at: string): void {
    if (this.#volume.freeBytes > 0 || this.list(path.dirname(at)).includes(path.basename(at)))
      return
    throw noSpace()
  }

  override makeFolder(folder: string): void {
    this.#checkNew(folder)
    super.makeFolder(folder)
  }

  override open(file: string, mode: 'append' | 'read'): number {
    if (mode === 'append') this.#checkNew(file)
    return super.open(file, mode)
  }

  override writev(descriptor: number, buffers: readonly Uint8Array[]): number {
    this.#volume.onWrite()
    this.roomBytes = this.#volume.freeBytes
    const written = super.writev(descriptor, buffers)
    this.#volume.freeBytes -= written
    return written
  }

  override *replaceInSteps(file: string, parts: readonly Uint8Array[], sync: boolean): Steps<void> {
    this.#volume.onWrite()
    if (this.#volume.freeBytes === 0) throw noSpace()
    this.roomBytes = this.#volume.freeBytes
    yield* super.replaceInSteps(file, parts, sync)
  }

  space(): { freeBytes: number; totalBytes: number } {
    return { freeBytes: this.#volume.freeBytes, totalBytes: 2 ** 30 }
  }
}
