import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import path from 'node:path'

export type FileSystem = 'ext4' | 'xfs'

/**
 * A journalled file system on a loop device. Requires root on Linux, and xfsprogs. Use it in a private mount namespace: if
 * another namespace inherits the mount, the file system stays cut off after {@link restart}.
 */
export class LoopDisk implements Disposable {
  readonly path: string
  readonly #image: string

  /** @param folder where the image and the mount point are created. */
  constructor(folder: string, kind: FileSystem, megabytes = 320) {
    this.path = path.join(folder, kind)
    this.#image = `${this.path}.img`
    mkdirSync(this.path)
    writeFileSync(this.#image, '')
    truncateSync(this.#image, megabytes << 20)
    execFileSync(`mkfs.${kind}`, ['-q', this.#image])
    this.#mount()
  }

  /** Whether this process may mount loop devices. */
  static get isAvailable(): boolean {
    return process.getuid?.() === 0 && existsSync('/dev/loop-control')
  }

  #mount(): void {
    execFileSync('mount', ['-o', 'loop', this.#image, this.path])
  }

  /** Stops all I/O without flushing the journal or the page cache. Works for ext4 too. */
  get powerCutCommand(): [string, string[]] {
    return ['xfs_io', ['-x', '-c', 'shutdown', this.path]]
  }

  /** After a power cut, and once no process uses the disk. */
  restart(): void {
    execFileSync('umount', [this.path])
    this.#mount()
  }

  /**
   * Goes back to what the device has now, without the page cache. This needs no xfsprogs, and no private mount namespace.
   *
   * @param endUsers ends the processes that use the disk. They must be stopped or idle already.
   */
  async cutPower(endUsers: () => Promise<unknown>): Promise<void> {
    const left = `${this.#image}.left`
    execFileSync('cp', ['--sparse=always', this.#image, left])
    await endUsers()
    execFileSync('umount', [this.path])
    renameSync(left, this.#image)
    this.#mount()
  }

  [Symbol.dispose](): void {
    execFileSync('umount', [this.path])
    rmSync(this.#image)
    rmSync(this.path, { recursive: true })
  }
}
