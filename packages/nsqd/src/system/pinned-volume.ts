import fs from 'node:fs'
import path from 'node:path'

import { LOCK_FILE_NAME, LOCK_NAME } from '@tsq/daemon'
import { named } from '@tsq/protocol/system-errors'

import { type Mount, mountOf, readMounts } from './mounts.ts'

interface Identity {
  readonly dev: number
  readonly ino: number
}

/** Returns undefined if there is no such folder. */
export type Identify = (folder: string) => Identity | undefined

/** Without `bigint`, which is slower. A very large inode number is rounded the same way each time. */
const STAT_OPTIONS = { throwIfNoEntry: false } as const

function identifyFolder(folder: string): Identity | undefined {
  try {
    return fs.statSync(folder, STAT_OPTIONS)
  } catch (error) {
    throw named(error)
  }
}

/** When the folder's lock was created, or else the folder, as on a disk that had no room for a lock. */
function createdNs(folder: string): bigint | undefined {
  for (const name of [LOCK_NAME, LOCK_FILE_NAME, '.']) {
    const stats = fs.statSync(path.join(folder, name), { bigint: true, throwIfNoEntry: false })
    if (stats !== undefined) return stats.birthtimeNs || stats.ctimeNs
  }
  return undefined
}

/**
 * Notices that a folder's path has come to lead to another volume. Detaching a volume uncovers what
 * is beneath its mount point, which may be an old copy of the same topics. Anything written there
 * would disappear when the volume returns. Mounting a volume over the folder hides its files.
 *
 * Neither the device number nor the inode number identifies a volume. The root of every ext4 has
 * the same inode number, and a copy on the same volume has the same device number. Yet a volume that
 * is attached again may have a new device number, and some network and FUSE file systems have no
 * stable inode numbers. So if one number changes, the folder must still hold the same lock, which a
 * copy of its files does not. A snapshot does, so the original mount must not be beneath it either.
 */
export class PinnedVolume {
  readonly #folder: string
  readonly #identify: Identify
  readonly #readMounts: () => Mount[]
  #pinned: Identity | undefined
  #createdNs: bigint | undefined
  #mountId: string | undefined
  /** Whether {@link findMove} has found no folder, and none has been found since. */
  #isMissing = false

  /** @throws file system errors. */
  constructor(folder: string, identify: Identify = identifyFolder, mounts = readMounts) {
    this.#folder = folder
    this.#identify = identify
    this.#readMounts = mounts
    this.check()
  }

  /**
   * The answer is never cached: a single call on the wrong volume could truncate or replace a file
   * of the same name there.
   *
   * @throws `ESTALE` while the path leads to another volume, and file system errors.
   */
  check(): void {
    const found = this.#identify(this.#folder)
    // Without a folder, the caller's own call fails, or finds nothing.
    if (found === undefined ? this.#isMissing : !this.#accept(found)) throw this.#movedError()
  }

  /**
   * For a periodic check, since writes to open files never call {@link check}. Returns `ESTALE` if
   * the path leads to another volume or to nothing.
   */
  findMove(): Error | undefined {
    try {
      const found = this.#identify(this.#folder)
      this.#isMissing = found === undefined && this.#pinned !== undefined
      const hasMoved = found === undefined ? this.#isMissing : !this.#accept(found)
      return hasMoved ? this.#movedError() : undefined
    } catch {
      // A failing volume is reported by its writes. The next check asks again.
      return undefined
    }
  }

  #accept(found: Identity): boolean {
    const pinned = this.#pinned
    if (found.dev !== pinned?.dev || found.ino !== pinned.ino) {
      if (pinned !== undefined && !this.#isRenumbered(pinned, found)) return false
      this.#createdNs = createdNs(this.#folder)
      this.#mountId = mountOf(this.#folder, this.#readMounts())?.id
      this.#pinned = found
    }
    this.#isMissing = false
    return true
  }

  #isRenumbered(pinned: Identity, found: Identity): boolean {
    if (createdNs(this.#folder) !== this.#createdNs) return false
    if (found.dev === pinned.dev) return true
    return found.ino === pinned.ino && !this.#readMounts().some(({ id }) => id === this.#mountId)
  }

  #movedError(): Error {
    const message = `ESTALE: ${this.#folder} is no longer on the volume that nsqd opened`
    return Object.assign(new Error(message), { code: 'ESTALE' })
  }
}
