import fs from 'node:fs'
import path from 'node:path'

import { doAll, type LogFiles, type OpenMode, type Steps, unreadable } from '@tsq/broker'
import { isMissing, named } from '@tsq/protocol/system-errors'

import type { PinnedVolume } from './pinned-volume.ts'
import { type VolumeSpace, volumeSpace } from './volume-space.ts'

/** Bytes written between two pauses. Copying them into the page cache takes a fraction of a millisecond. */
const MAX_STEP_BYTES = 512 * 1024
const OPEN_FLAGS = { append: 'a+', read: 'r', update: 'r+' } as const

/** Makes a file call, and names its error. */
function call<T>(run: () => T): T {
  try {
    return run()
  } catch (error) {
    throw named(error)
  }
}

/**
 * Node's `recursive` option reports a quota and a failed device as `ENOENT`.
 * Repeating the call without it gives the real error.
 */
function makeWithParents(folder: string): void {
  try {
    fs.mkdirSync(folder, { recursive: true, mode: 0o700 })
  } catch (error) {
    const parent = path.dirname(folder)
    if (!isMissing(error) || parent === folder) throw named(error)
    makeWithParents(parent)
    call(() => fs.mkdirSync(folder, 0o700))
  }
}

/** The real file system. Its errors have the system's name, even where Node knows none. */
export class NodeFiles implements LogFiles {
  readonly #volume: PinnedVolume | undefined

  /** @param volume with it, no name is read or changed while the data path is on another volume. */
  constructor(volume?: PinnedVolume) {
    this.#volume = volume
  }

  makeFolder(folder: string): void {
    this.#volume?.check()
    makeWithParents(folder)
  }

  list(folder: string): string[] {
    this.#volume?.check()
    try {
      return fs.readdirSync(folder)
    } catch (error) {
      if (isMissing(error)) return []
      throw named(error)
    }
  }

  identify(folder: string): string {
    const { dev, ino } = call(() => fs.statSync(folder, { bigint: true }))
    return `${dev}:${ino}`
  }

  open(file: string, mode: OpenMode): number {
    this.#volume?.check()
    return call(() => fs.openSync(file, OPEN_FLAGS[mode], 0o600))
  }

  close(descriptor: number): void {
    call(() => fs.closeSync(descriptor))
  }

  size(descriptor: number): number {
    return call(() => fs.fstatSync(descriptor)).size
  }

  sizeAt(file: string, descriptor: number): number | undefined {
    const found = call(() => fs.statSync(file, { throwIfNoEntry: false }))
    const { dev, ino, size } = call(() => fs.fstatSync(descriptor))
    if (found?.dev === dev && found.ino === ino) return size
    // The file may only be hidden.
    this.#volume?.check()
    return undefined
  }

  writev(descriptor: number, buffers: readonly Uint8Array[]): number {
    try {
      return buffers.length === 1
        ? fs.writeSync(descriptor, buffers[0]!)
        : fs.writevSync(descriptor, buffers)
    } catch (error) {
      throw named(error)
    }
  }

  writevAt(descriptor: number, buffers: readonly Uint8Array[], position: number): number {
    try {
      return buffers.length === 1
        ? fs.writeSync(descriptor, buffers[0]!, 0, buffers[0]!.length, position)
        : fs.writevSync(descriptor, buffers, position)
    } catch (error) {
      throw named(error)
    }
  }

  read(descriptor: number, target: Uint8Array, length: number, position: number): number {
    return call(() => fs.readSync(descriptor, target, 0, length, position))
  }

  readLater(
    descriptor: number,
    target: Uint8Array,
    length: number,
    position: number,
    done: (error: Error | null, bytesRead: number) => void,
  ): void {
    fs.read(descriptor, target, 0, length, position, (error, bytes) => done(named(error), bytes))
  }

  truncate(descriptor: number, bytes: number): void {
    call(() => fs.ftruncateSync(descriptor, bytes))
  }

  sync(descriptor: number): void {
    call(() => fs.fdatasyncSync(descriptor))
  }

  syncLater(descriptor: number, done: (error: Error | null) => void): void {
    fs.fdatasync(descriptor, (error) => done(named(error)))
  }

  syncFolder(folder: string): void {
    const descriptor = call(() => fs.openSync(folder, 'r'))
    try {
      call(() => fs.fsyncSync(descriptor))
    } finally {
      call(() => fs.closeSync(descriptor))
    }
  }

  syncFolderLater(folder: string, done: (error: Error | null) => void): void {
    // Only the sync waits for the device. Passing the other calls to a thread costs more than making them.
    let descriptor: number
    try {
      descriptor = fs.openSync(folder, 'r')
    } catch (error) {
      setImmediate(done, named(error as Error))
      return
    }
    fs.fsync(descriptor, (error) => {
      try {
        fs.closeSync(descriptor)
      } catch {
        // The descriptor is released in any case.
      }
      done(named(error))
    })
  }

  closeLater(descriptor: number): void {
    // The descriptor is released even if this fails.
    fs.close(descriptor, () => {})
  }

  space(folder: string): VolumeSpace | undefined {
    try {
      return volumeSpace(folder, fs.statfsSync(folder))
    } catch {
      return undefined
    }
  }

  readWhole(file: string): Buffer | undefined {
    this.#volume?.check()
    try {
      return fs.readFileSync(file)
    } catch (error) {
      if (isMissing(error)) return undefined
      throw unreadable(file, named(error as Error))
    }
  }

  replace(file: string, content: Uint8Array, sync: boolean): void {
    doAll(this.replaceInSteps(file, [content], sync))
  }

  *replaceInSteps(file: string, parts: readonly Uint8Array[], sync: boolean): Steps<void> {
    this.#volume?.check()
    const temporary = `${file}.tmp`
    const descriptor = call(() => fs.openSync(temporary, 'w', 0o600))
    let isWhole = false
    try {
      let stepBytes = 0
      for (const part of parts) {
        for (let written = 0; written < part.length;) {
          if (stepBytes >= MAX_STEP_BYTES) {
            stepBytes = 0
            yield
          }
          const length = Math.min(part.length - written, MAX_STEP_BYTES)
          written += call(() => fs.writeSync(descriptor, part, written, length))
          stepBytes += length
        }
      }
      if (sync) call(() => fs.fsyncSync(descriptor))
      isWhole = true
    } finally {
      call(() => fs.closeSync(descriptor))
      if (!isWhole) call(() => fs.rmSync(temporary, { force: true }))
    }
    call(() => fs.renameSync(temporary, file))
    if (sync) this.syncFolder(path.dirname(file))
  }

  rename(from: string, to: string): void {
    this.#volume?.check()
    call(() => fs.renameSync(from, to))
  }

  remove(file: string): void {
    this.#volume?.check()
    // Most such files are missing. `rmSync` finds that out by an exception, which costs far more.
    if (call(() => fs.lstatSync(file, { throwIfNoEntry: false })) === undefined) return
    try {
      fs.unlinkSync(file)
    } catch (error) {
      if (!isMissing(error)) throw named(error)
    }
  }

  removeLater(file: string, done: (error: Error | null) => void): void {
    this.#removeLater(file, false, done)
  }

  removeFolder(folder: string): void {
    this.#volume?.check()
    call(() => fs.rmSync(folder, { recursive: true, force: true }))
  }

  removeFolderLater(folder: string): void {
    // If this fails, the next start removes what is left.
    this.#removeLater(folder, true, () => {})
  }

  #removeLater(target: string, recursive: boolean, done: (error: Error | null) => void): void {
    try {
      this.#volume?.check()
      fs.rm(target, { recursive, force: true }, (error) => done(named(error)))
    } catch (error) {
      setImmediate(done, error as Error)
    }
  }
}
