import path from 'node:path'

import { isOverQuota } from '@tsq/protocol/system-errors'

import { paddingOf } from '../log/disk/padding.ts'
import { writeFully } from '../log/disk/write-batches.ts'
import type { LogFiles } from '../log/files.ts'

export const BALLAST_BYTES = 1024 * 1024

/**
 * A file that holds room for compaction, since another program can take the reserve. XFS neither
 * creates nor renames a file without a few hundred KiB of free space.
 */
export class Ballast {
  bytes = 0
  readonly #files: LogFiles
  readonly #file: string

  constructor(files: LogFiles, dataPath: string) {
    this.#files = files
    this.#file = path.join(dataPath, '.tsq-ballast')
    try {
      this.bytes = files.readWhole(this.#file)?.length ?? 0
    } catch {
      // The ballast counts as empty until `fill` has found its size.
    }
  }

  fill(): void {
    if (this.bytes >= BALLAST_BYTES) return
    try {
      this.#resize(BALLAST_BYTES)
    } catch {
      // The next call of `fill` tries again. The logs' writers report a failing disk.
    }
  }

  /** Truncates the ballast, since XFS frees a removed file late. @throws file system errors. */
  release(): void {
    if (this.bytes > 0) this.#resize(0)
  }

  /** Whether a quota refuses to let the ballast grow, which takes no inode. False if that is unknown. */
  isOverQuota(): boolean {
    const files = this.#files
    if (files.writevAt === undefined) return false
    try {
      const descriptor = files.open(this.#file, 'update')
      try {
        const bytes = files.size(descriptor)
        try {
          writeFully(files, descriptor, [paddingOf(BALLAST_BYTES)], BALLAST_BYTES, bytes)
        } finally {
          files.truncate(descriptor, bytes)
        }
      } finally {
        files.close(descriptor)
      }
      return false
    } catch (error) {
      return isOverQuota(error)
    }
  }

  #resize(bytes: number): void {
    const files = this.#files
    const descriptor = files.open(this.#file, 'append')
    try {
      const missing = bytes - files.size(descriptor)
      if (missing > 0) writeFully(files, descriptor, [paddingOf(missing)], missing)
      else {
        files.truncate(descriptor, bytes)
        files.sync(descriptor)
      }
      this.bytes = bytes
    } finally {
      files.close(descriptor)
    }
  }
}
