import fs from 'node:fs'

interface Identity {
  readonly dev: bigint
  readonly ino: bigint
}

/** Returns undefined if there is no such folder. */
export type Identify = (folder: string) => Identity | undefined

const STAT_OPTIONS = { bigint: true, throwIfNoEntry: false } as const

/**
 * Notices that a folder's path has come to lead to another volume. Detaching a volume uncovers what
 * is beneath its mount point, which may be an old copy of the same topics. Anything written there
 * would disappear when the volume returns.
 *
 * One matching number is enough: a volume that is attached again may have a new device number, and
 * some network and FUSE file systems have no stable inode numbers.
 */
export class PinnedVolume {
  readonly #folder: string
  readonly #identify: Identify
  #pinned: Identity | undefined

  /** @throws file system errors. */
  constructor(folder: string, identify: Identify = (at) => fs.statSync(at, STAT_OPTIONS)) {
    this.#folder = folder
    this.#identify = identify
    this.#pinned = identify(folder)
  }

  /** @throws `ESTALE` while the path leads to another volume, and file system errors. */
  check(): void {
    const found = this.#identify(this.#folder)
    // The caller's own call then fails, or finds nothing.
    if (found === undefined) return
    const pinned = this.#pinned ?? found
    if (found.dev !== pinned.dev && found.ino !== pinned.ino) {
      const message = `ESTALE: ${this.#folder} is no longer on the volume that nsqd opened`
      throw Object.assign(new Error(message), { code: 'ESTALE' })
    }
    this.#pinned = found
  }
}
