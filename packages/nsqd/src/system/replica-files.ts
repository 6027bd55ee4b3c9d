import path from 'node:path'

import { shareSpace } from './mounts.ts'
import { NodeFiles } from './node-files.ts'
import { PinnedVolume } from './pinned-volume.ts'
import type { VolumeSpace } from './volume-space.ts'

/** Free space is measured after this share of NATS's reserve has been written. */
const MEASURE_SHARE = 1 / 16

/**
 * The files of shards and restored streams. A restore writes until the disk is full, so on a disk that is shared with a NATS
 * server, it is full for them while half of that server's reserve is left.
 */
export class ReplicaFiles extends NodeFiles {
  /** 0 unless a NATS server shares the disk. */
  natsReserveBytes = 0
  readonly #dataPath: string
  #bytesUntilMeasured = 0

  constructor(dataPath: string) {
    super(new PinnedVolume(dataPath))
    this.#dataPath = dataPath
  }

  leaveFree(bytes: number): void {
    this.natsReserveBytes = bytes
  }

  /** The volume with a NATS server's `<store_dir>/jetstream`; undefined if this machine has no such folder. */
  volumeOf(folder: string): (VolumeSpace & { readonly isShared: boolean }) | undefined {
    if (!path.isAbsolute(folder)) return undefined
    // NATS usually runs as another user, whose folders cannot be entered.
    for (let at = folder, levels = 0; at !== path.dirname(at); at = path.dirname(at), levels++) {
      try {
        const isShared = shareSpace(at, this.#dataPath)
        // Above `store_dir`, another volume may be one that only hides the path from this process.
        const space = isShared || levels <= 1 ? super.space(at) : undefined
        return space && { ...space, isShared }
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EACCES') break
      }
    }
    return undefined
  }

  override space(folder: string): VolumeSpace | undefined {
    const space = super.space(folder)
    if (space === undefined || this.natsReserveBytes === 0) return space
    const freeBytes = Math.max(space.freeBytes - this.natsReserveBytes / 2, 0)
    return { freeBytes, totalBytes: space.totalBytes }
  }

  override writev(descriptor: number, buffers: readonly Uint8Array[]): number {
    if (this.natsReserveBytes > 0) this.#admit(buffers)
    return super.writev(descriptor, buffers)
  }

  #admit(buffers: readonly Uint8Array[]): void {
    let bytes = 0
    for (const { length } of buffers) bytes += length
    this.#bytesUntilMeasured -= bytes
    if (this.#bytesUntilMeasured >= 0) return
    const leftBytes = (this.space(this.#dataPath)?.freeBytes ?? Infinity) - bytes
    this.#bytesUntilMeasured = Math.min(leftBytes, this.natsReserveBytes * MEASURE_SHARE)
    if (leftBytes >= 0) return
    const text = 'ENOSPC: no space left on device outside the reserve for NATS'
    throw Object.assign(new Error(text), { code: 'ENOSPC' })
  }
}
