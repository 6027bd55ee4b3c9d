import { execFileSync, spawnSync } from 'node:child_process'
import { closeSync, fsyncSync, mkdtempSync, openSync, rmSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'

import { until } from '@tsq/testing'

/** A small tmpfs. Requires permission to mount. */
export class SmallDisk implements Disposable {
  readonly path: string

  private constructor(folder: string) {
    this.path = folder
  }

  /** Undefined where mounting is not permitted. */
  static mount(bytes: number): SmallDisk | undefined {
    const folder = mkdtempSync(path.join(tmpdir(), 'tsq-disk-'))
    const { status } = spawnSync('mount', ['-t', 'tmpfs', '-o', `size=${bytes}`, 'tmpfs', folder], {
      stdio: 'ignore',
    })
    if (status === 0) return new SmallDisk(folder)
    rmSync(folder, { recursive: true })
    return undefined
  }

  /** Linux refuses this while a file is open for writing, as `.running` is just after nsqd's start. */
  async makeReadOnly(): Promise<void> {
    await until('no file is open for writing', () => {
      const env = { ...process.env, LC_ALL: 'C' }
      const { status, stderr } = spawnSync('mount', ['-o', 'remount,ro', this.path], {
        env,
        encoding: 'utf8',
      })
      if (status !== 0 && !stderr.includes('busy')) throw new Error(stderr)
      return status === 0
    })
  }

  makeWritable(): void {
    execFileSync('mount', ['-o', 'remount,rw', this.path])
  }

  [Symbol.dispose](): void {
    spawnSync('umount', [this.path], { stdio: 'ignore' })
    rmSync(this.path, { recursive: true, force: true })
  }
}

/** Takes all free space of a file system, as another program might. */
export function fillUp(folder: string): void {
  const filler = openSync(path.join(folder, 'filler'), 'a')
  try {
    // A sync returns the blocks that the file system had set aside for the writes.
    for (const bytes of [65_536, 4_096, 1_024]) {
      try {
        for (;;) writeSync(filler, Buffer.alloc(bytes))
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error
      }
      fsyncSync(filler)
    }
  } finally {
    closeSync(filler)
  }
}
