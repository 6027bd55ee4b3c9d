import fs from 'node:fs'

interface Identity {
  readonly dev: number
  readonly ino: number
}

/** Returns undefined if there is no such folder. */
export type Identify = (folder: string) => Identity | undefined

/** Without `bigint`, which is slower. A very large inode number is rounded the same way each time. */
const STAT_OPTIONS = { throwIfNoEntry: false } as const

/**
 * Notices that a folder's path has come to lead to another volume. Detaching a volume uncovers what
 * is beneath its mount point, which may be an old copy of the same topics. Anything written there
 * would disappear when the volume returns. Mounting a volume over the folder hides its files.
 *
 * One matching number is enough: a volume that is attached again may have a new device number, and
 * some network and FUSE file systems have no stable inode numbers.
 */
export class PinnedVolume {
  readonly #folder: string
  readonly #identify: Identify
  #pinned: Identity | undefined
  /** Whether {@link findMove} has found no folder, and none has been found since. */
  #isMissing = false

  /** @throws file system errors. */
  constructor(folder: string, identify: Identify = (at) => fs.statSync(at, STAT_OPTIONS)) {
    this.#folder = folder
    this.#identify = identify
    this.#pinned = identify(folder)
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
    let found: Identity | undefined
    try {
      found = this.#identify(this.#folder)
    } catch {
      // A failing volume is reported by its writes. The next check asks again.
      return undefined
    }
    this.#isMissing = found === undefined && this.#pinned !== undefined
    const hasMoved = found === undefined ? this.#isMissing : !this.#accept(found)
    return hasMoved ? this.#movedError() : undefined
  }

  #accept(found: Identity): boolean {
    const pinned = this.#pinned ?? found
    if (found.dev !== pinned.dev && found.ino !== pinned.ino) return false
    this.#pinned = found
    this.#isMissing = false
    return true
  }

  #movedError(): Error {
    const message = `ESTALE: ${this.#folder} is no longer on the volume that nsqd opened`
    return Object.assign(new Error(message), { code: 'ESTALE' })
  }
}
