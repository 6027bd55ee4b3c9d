import path from 'node:path'

import { type Clock, doAll, type LogFiles, type Steps } from '@tsq/broker'
import { isFull, isMissing } from '@tsq/protocol/system-errors'

import { SpilledFile } from './spilled-file.ts'

export const SPILL_BYTES = 256 * 1024 * 1024

interface Handle {
  readonly file: SpilledFile
  readonly mode: 'append' | 'read'
  /** Undefined while the disk may lack the file. */
  descriptor: number | undefined
}

export interface SpillOptions {
  readonly clock: Pick<Clock, 'soon'>
  /** Beyond it, calls fail as the disk does. */
  readonly limitBytes: number
  /** If set, only paths that begin with it are kept in memory. */
  readonly prefix?: string
  /** Called within each call that has put something into memory. */
  onSpill?(): void
}

/**
 * A file system that keeps in memory what a full disk refuses, until {@link flush} finds room. Only for files that can be rebuilt,
 * since a sync covers only the part on disk. Nothing else may change its files.
 */
export class SpillFiles implements LogFiles {
  readonly #disk: LogFiles
  readonly #options: SpillOptions
  /** Those that are open or have a tail. */
  readonly #files = new Map<string, SpilledFile>()
  /** Those that the disk may lack. */
  readonly #folders = new Set<string>()
  readonly #handles = new Map<number, Handle>()
  #lastHandle = 0

  constructor(disk: LogFiles, options: SpillOptions) {
    this.#disk = disk
    this.#options = options
  }

  /** How much is in memory. */
  get bytes(): number {
    let bytes = 0
    for (const { tailBytes } of this.#files.values()) bytes += tailBytes
    return bytes
  }

  /** Moves about `maxBytes` to the disk. Returns whether that was all. @throws what the file system reports. */
  flush(maxBytes: number): boolean {
    for (const folder of this.#folders) {
      this.#disk.makeFolder(folder)
      this.#folders.delete(folder)
    }
    let leftBytes = maxBytes
    for (const file of this.#files.values()) {
      if (file.tail === undefined) continue
      const { tailBytes } = file
      file.flush(this.#disk, leftBytes)
      if (file.tail !== undefined) return false
      leftBytes -= tailBytes
      this.#dropIfUnused(file)
    }
    return true
  }

  #dropIfUnused(file: SpilledFile): void {
    const isUnused = file.openCount === 0 && file.tail === undefined
    if (isUnused && this.#files.get(file.path) === file) this.#files.delete(file.path)
  }

  /** Rethrows an error unless it means that the disk has no room for this path, or lacks its folder for that reason. */
  #expectFull(error: unknown, at: string): void {
    if (isFull(error) || (isMissing(error) && this.#folders.has(path.dirname(at)))) return
    throw error
  }

  #spill(file: SpilledFile, buffers: readonly Uint8Array[]): number {
    const { limitBytes } = this.#options
    if (!this.#mayKeep(file.path)) throw noSpace()
    if (buffers.reduce((sum, { length }) => sum + length, this.bytes) > limitBytes) throw noSpace()
    this.#options.onSpill?.()
    return file.append(buffers)
  }

  /** Hides what the disk has at this path. */
  #putInMemory(at: string, content: readonly Uint8Array[]): SpilledFile {
    const file = new SpilledFile(at)
    this.#spill(file, content)
    this.#files.set(at, file)
    return file
  }

  #mayKeep(at: string): boolean {
    return at.startsWith(this.#options.prefix ?? '')
  }

  #isSpilled(file: string): boolean {
    return this.#files.get(file)?.tail !== undefined
  }

  // ---- Open files -----------------------------------------------------------------------------------------------

  open(at: string, mode: 'append' | 'read'): number {
    let file = this.#files.get(at) ?? new SpilledFile(at)
    let descriptor: number | undefined
    try {
      if (file.tail === undefined || file.diskBytes > 0) descriptor = this.#disk.open(at, mode)
    } catch (error) {
      if (mode === 'read') throw error
      this.#expectFull(error, at)
      file = this.#putInMemory(at, [])
    }
    file.openCount += 1
    this.#files.set(at, file)
    this.#handles.set(++this.#lastHandle, { file, mode, descriptor })
    return this.#lastHandle
  }

  #handle(number: number): Handle {
    const handle = this.#handles.get(number)
    if (handle === undefined) throw Object.assign(new Error('EBADF'), { code: 'EBADF' })
    return handle
  }

  #onDisk(handle: Handle): number {
    return (handle.descriptor ??= this.#disk.open(handle.file.path, handle.mode))
  }

  #release(number: number): number | undefined {
    const { file, descriptor } = this.#handle(number)
    this.#handles.delete(number)
    file.openCount -= 1
    this.#dropIfUnused(file)
    return descriptor
  }

  close(number: number): void {
    const descriptor = this.#release(number)
    if (descriptor !== undefined) this.#disk.close(descriptor)
  }

  closeLater(number: number): void {
    const descriptor = this.#release(number)
    if (descriptor === undefined) return
    if (this.#disk.closeLater === undefined) this.#disk.close(descriptor)
    else this.#disk.closeLater(descriptor)
  }

  size(number: number): number {
    const handle = this.#handle(number)
    const { tail, diskBytes, tailBytes } = handle.file
    return tail === undefined ? this.#disk.size(this.#onDisk(handle)) : diskBytes + tailBytes
  }

  writev(number: number, buffers: readonly Uint8Array[]): number {
    const handle = this.#handle(number)
    if (handle.file.tail === undefined) {
      try {
        return this.#disk.writev(this.#onDisk(handle), buffers)
      } catch (error) {
        if (!isFull(error)) throw error
        handle.file.diskBytes = this.size(number)
      }
    }
    return this.#spill(handle.file, buffers)
  }

  read(number: number, target: Uint8Array, length: number, position: number): number {
    const handle = this.#handle(number)
    const { file } = handle
    if (file.tail !== undefined && position >= file.diskBytes) {
      return file.readTail(target.subarray(0, length), position)
    }
    const wanted = file.tail === undefined ? length : Math.min(length, file.diskBytes - position)
    const read = this.#disk.read(this.#onDisk(handle), target, wanted, position)
    if (read < wanted || wanted === length) return read
    return read + file.readTail(target.subarray(read, length), file.diskBytes)
  }

  readLater(
    number: number,
    target: Uint8Array,
    length: number,
    position: number,
    done: (error: Error | null, bytesRead: number) => void,
  ): void {
    const { file, descriptor } = this.#handle(number)
    if (
      descriptor !== undefined &&
      (file.tail === undefined || position + length <= file.diskBytes)
    ) {
      this.#disk.readLater(descriptor, target, length, position, done)
      return
    }
    const { clock } = this.#options
    try {
      const read = this.read(number, target, length, position)
      clock.soon(() => done(null, read))
    } catch (error) {
      clock.soon(() => done(error as Error, 0))
    }
  }

  truncate(number: number, bytes: number): void {
    const handle = this.#handle(number)
    if (handle.file.tail === undefined) this.#disk.truncate(this.#onDisk(handle), bytes)
    else handle.file.truncate(bytes)
  }

  sync(number: number): void {
    const { descriptor } = this.#handle(number)
    if (descriptor !== undefined) this.#disk.sync(descriptor)
  }

  syncLater(number: number, done: (error: Error | null) => void): void {
    const { descriptor } = this.#handle(number)
    if (descriptor === undefined) this.#options.clock.soon(() => done(null))
    else this.#disk.syncLater(descriptor, done)
  }

  // ---- Whole files ----------------------------------------------------------------------------------------------

  readWhole(file: string): Buffer | undefined {
    if (!this.#isSpilled(file)) return this.#disk.readWhole(file)
    const { diskBytes, tail } = this.#files.get(file)!
    const head = diskBytes === 0 ? [] : [this.#disk.readWhole(file)!.subarray(0, diskBytes)]
    return Buffer.concat([...head, ...tail!])
  }

  replace(file: string, content: Uint8Array, sync: boolean): void {
    doAll(this.replaceInSteps(file, [content], sync))
  }

  *replaceInSteps(file: string, parts: readonly Uint8Array[], sync: boolean): Steps<void> {
    try {
      yield* this.#disk.replaceInSteps(file, parts, sync)
      this.#files.delete(file)
    } catch (error) {
      this.#expectFull(error, file)
      this.#putInMemory(file, parts)
    }
  }

  remove(file: string): void {
    this.#disk.remove(file)
    this.#files.delete(file)
  }

  removeLater(file: string, done: (error: Error | null) => void): void {
    this.#files.delete(file)
    this.#disk.removeLater(file, done)
  }

  rename(from: string, to: string): void {
    if (!this.#mayKeep(to) && this.#hasSpilled(from)) throw noSpace()
    try {
      this.#disk.rename(from, to)
    } catch (error) {
      if (!this.#mayKeep(to) || !(isFull(error) || isMissing(error))) throw error
      this.#takeOffDisk(from, error)
      this.#disk.removeFolder(from)
    }
    this.#files.delete(to)
    for (const [at, file] of [...this.#files].filter(([one]) => isWithin(one, from))) {
      this.#files.delete(at)
      file.path = to + at.slice(from.length)
      this.#files.set(file.path, file)
    }
    for (const at of [...this.#folders].filter((one) => isWithin(one, from))) {
      this.#folders.delete(at)
      this.#folders.add(to + at.slice(from.length))
    }
  }

  #hasSpilled(at: string): boolean {
    return (
      this.#folders.has(at) ||
      this.#files.keys().some((one) => isWithin(one, at) && this.#isSpilled(one))
    )
  }

  /** Reads a file or a folder into memory, where it can be renamed. @throws `cause` if it is missing, or open on the disk. */
  #takeOffDisk(at: string, cause: unknown): void {
    const file = this.#files.get(at)
    if (file !== undefined) {
      const isOpen = this.#handles
        .values()
        .some((one) => one.file === file && one.descriptor !== undefined)
      if (isOpen) throw cause
      if (file.tail !== undefined && file.diskBytes === 0) return
      if (file.openCount > 0) throw cause
    }
    if (!this.#folders.has(at)) {
      try {
        const content = this.readWhole(at)
        if (content === undefined) throw cause
        this.#putInMemory(at, [content])
        return
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EISDIR') throw error
      }
    }
    this.#folders.add(at)
    this.#options.onSpill?.()
    for (const name of this.list(at)) this.#takeOffDisk(path.join(at, name), cause)
  }

  // ---- Folders --------------------------------------------------------------------------------------------------

  makeFolder(folder: string): void {
    try {
      this.#disk.makeFolder(folder)
    } catch (error) {
      if (!isFull(error) || !this.#mayKeep(folder)) throw error
      for (let at = folder; at !== path.dirname(at); at = path.dirname(at)) this.#folders.add(at)
      this.#options.onSpill?.()
    }
  }

  list(folder: string): string[] {
    const known = [...this.#folders, ...this.#files.keys()].filter(
      (at) => path.dirname(at) === folder,
    )
    return [...new Set([...this.#disk.list(folder), ...known.map((at) => path.basename(at))])]
  }

  syncFolder(folder: string): void {
    if (!this.#folders.has(folder)) this.#disk.syncFolder(folder)
  }

  syncFolderLater(folder: string, done: (error: Error | null) => void): void {
    if (this.#folders.has(folder) || this.#disk.syncFolderLater === undefined) {
      this.#options.clock.soon(() => done(null))
    } else {
      this.#disk.syncFolderLater(folder, done)
    }
  }

  removeFolder(folder: string): void {
    this.#disk.removeFolder(folder)
    this.#forget(folder)
  }

  removeFolderLater(folder: string): void {
    this.#disk.removeFolderLater(folder)
    this.#forget(folder)
  }

  #forget(folder: string): void {
    for (const at of this.#files.keys()) if (isWithin(at, folder)) this.#files.delete(at)
    for (const at of this.#folders) if (isWithin(at, folder)) this.#folders.delete(at)
  }

  space(folder: string): ReturnType<NonNullable<LogFiles['space']>> {
    return this.#disk.space?.(folder)
  }
}

function noSpace(): Error {
  return Object.assign(new Error('ENOSPC: no space left on device'), { code: 'ENOSPC' })
}

function isWithin(at: string, folder: string): boolean {
  return at === folder || at.startsWith(folder + path.sep)
}
