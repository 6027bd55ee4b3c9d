import path from 'node:path'

import { named } from '@tsq/protocol/system-errors'
import { nodeError } from '@tsq/testing'

import type { LogFiles } from '../../src/log/files.ts'
import { doAll, type Steps } from '../../src/base/steps.ts'
import type { MemoryFiles } from '../../src/in-memory/memory-files.ts'

/** The calls that a test can make fail. */
export type FailingCall =
  | 'makeFolder'
  | 'list'
  | 'open'
  | 'append'
  | 'writev'
  | 'read'
  | 'readLater'
  | 'readWhole'
  | 'truncate'
  | 'syncLater'
  | 'syncFolder'
  | 'replace'
  | 'rename'
  | 'remove'
  | 'removeFolderLater'

/** The system call whose error each method of `LogFiles` reports. */
export const SYSCALLS = {
  makeFolder: 'mkdir',
  list: 'scandir',
  open: 'open',
  append: 'open',
  close: 'close',
  size: 'fstat',
  sizeAt: 'stat',
  writev: 'writev',
  writevAt: 'writev',
  read: 'read',
  readLater: 'read',
  readWhole: 'open',
  truncate: 'ftruncate',
  sync: 'fdatasync',
  syncLater: 'fdatasync',
  syncFolder: 'fsync',
  syncFolderLater: 'fsync',
  replace: 'write',
  rename: 'rename',
  remove: 'unlink',
  removeLater: 'unlink',
  removeFolder: 'rmdir',
  removeFolderLater: 'rmdir',
} as const

/** What nsqd's file system throws: Node's error, with the system's name for it. */
export function systemError(code: string, syscall: string, ...paths: string[]): Error {
  return named(nodeError(code, syscall, ...paths))
}

export const noSpace = (syscall = 'write'): Error => systemError('ENOSPC', syscall)
export const tooManyOpenFiles = (): Error => systemError('EMFILE', 'open')
export const inputOutput = (syscall = 'read'): Error => systemError('EIO', syscall)
export const readOnly = (syscall = 'write'): Error => systemError('EROFS', syscall)

/** A file system with fault injection. */
export class FaultyFiles implements LogFiles {
  readonly #inner: MemoryFiles
  readonly #names = new Map<number, string>()
  readonly #failures = new Map<FailingCall, { error: (syscall: string) => Error; file: RegExp }>()
  /** Bytes that the device can no longer read. A read returns what comes before them, or fails. */
  badPage: { readonly file: string; readonly fromByte: number; readonly toByte: number } | undefined
  /** The remaining capacity in bytes. A write beyond it is cut short, and the next one fails. */
  roomBytes = Infinity

  constructor(inner: MemoryFiles) {
    this.#inner = inner
  }

  get clock(): MemoryFiles['clock'] {
    return this.#inner.clock
  }

  set clock(clock: MemoryFiles['clock']) {
    this.#inner.clock = clock
  }

  /** Makes the call fail for files whose name matches. */
  fail(call: FailingCall, error: (syscall: string) => Error, file = /./): void {
    this.#failures.set(call, { error, file })
  }

  /** Makes every call that writes fail. */
  makeReadOnly(): void {
    const calls = ['append', 'writev', 'truncate', 'replace', 'rename', 'remove'] as const
    for (const call of calls) this.fail(call, readOnly)
  }

  /** Removes the fault of one call, or of all calls, and the capacity limit. */
  heal(call?: FailingCall): void {
    if (call === undefined) this.#failures.clear()
    else this.#failures.delete(call)
    this.roomBytes = Infinity
  }

  #errorOf(call: FailingCall, file: string): Error | undefined {
    const failure = this.#failures.get(call)
    return failure?.file.test(path.basename(file)) === true
      ? failure.error(SYSCALLS[call])
      : undefined
  }

  #check(call: FailingCall, file: string): void {
    const error = this.#errorOf(call, file)
    if (error !== undefined) throw error
  }

  /** How many bytes of a read come before the bad page. @throws at the page. */
  #readable(descriptor: number, length: number, position: number): number {
    const bad = this.badPage
    if (bad?.file !== this.#nameOf(descriptor)) return length
    if (position >= bad.toByte || position + length <= bad.fromByte) return length
    if (position >= bad.fromByte) throw inputOutput()
    return bad.fromByte - position
  }

  #nameOf(descriptor: number): string {
    return this.#names.get(descriptor) ?? ''
  }

  makeFolder(folder: string): void {
    this.#check('makeFolder', folder)
    this.#inner.makeFolder(folder)
  }

  list(folder: string): string[] {
    this.#check('list', folder)
    return this.#inner.list(folder)
  }

  open(file: string, mode: 'append' | 'read'): number {
    this.#check('open', file)
    if (mode === 'append') this.#check('append', file)
    const descriptor = this.#inner.open(file, mode)
    this.#names.set(descriptor, file)
    return descriptor
  }

  close(descriptor: number): void {
    this.#names.delete(descriptor)
    this.#inner.close(descriptor)
  }

  size(descriptor: number): number {
    return this.#inner.size(descriptor)
  }

  sizeAt(file: string, descriptor: number): number | undefined {
    return this.#inner.sizeAt(file, descriptor)
  }

  writev(descriptor: number, buffers: readonly Uint8Array[]): number {
    this.#check('writev', this.#nameOf(descriptor))
    const whole = Buffer.concat(buffers)
    if (whole.length <= this.roomBytes) {
      this.roomBytes -= whole.length
      return this.#inner.writev(descriptor, [whole])
    }
    if (this.roomBytes === 0) throw noSpace()
    const part = whole.subarray(0, this.roomBytes)
    this.roomBytes = 0
    return this.#inner.writev(descriptor, [part])
  }

  read(descriptor: number, target: Uint8Array, length: number, position: number): number {
    this.#check('read', this.#nameOf(descriptor))
    const readable = this.#readable(descriptor, length, position)
    return this.#inner.read(descriptor, target, readable, position)
  }

  readLater(
    descriptor: number,
    target: Uint8Array,
    length: number,
    position: number,
    done: (error: Error | null, bytesRead: number) => void,
  ): void {
    try {
      this.#check('readLater', this.#nameOf(descriptor))
      const readable = this.#readable(descriptor, length, position)
      this.#inner.readLater(descriptor, target, readable, position, done)
    } catch (error) {
      this.clock.soon(() => done(error as Error, 0))
    }
  }

  truncate(descriptor: number, bytes: number): void {
    this.#check('truncate', this.#nameOf(descriptor))
    this.#inner.truncate(descriptor, bytes)
  }

  sync(descriptor: number): void {
    this.#check('syncLater', this.#nameOf(descriptor))
    this.#inner.sync(descriptor)
  }

  syncLater(descriptor: number, done: (error: Error | null) => void): void {
    const error = this.#errorOf('syncLater', this.#nameOf(descriptor))
    if (error === undefined) this.#inner.syncLater(descriptor, done)
    else this.#inner.delay(() => done(error))
  }

  syncFolder(folder: string): void {
    this.#check('syncFolder', folder)
    this.#inner.syncFolder(folder)
  }

  readWhole(file: string): Buffer | undefined {
    this.#check('readWhole', file)
    return this.#inner.readWhole(file)
  }

  replace(file: string, content: Uint8Array, sync: boolean): void {
    doAll(this.replaceInSteps(file, [content], sync))
  }

  *replaceInSteps(file: string, parts: readonly Uint8Array[], sync: boolean): Steps<void> {
    this.#check('replace', file)
    if (parts.reduce((sum, part) => sum + part.length, 0) > this.roomBytes) throw noSpace()
    yield* this.#inner.replaceInSteps(file, parts, sync)
  }

  rename(from: string, to: string): void {
    this.#check('rename', from)
    this.#inner.rename(from, to)
  }

  remove(file: string): void {
    this.#check('remove', file)
    this.#inner.remove(file)
  }

  removeLater(file: string, done: (error: Error | null) => void): void {
    const error = this.#errorOf('remove', file)
    if (error === undefined) this.#inner.removeLater(file, done)
    else done(error)
  }

  removeFolderLater(folder: string): void {
    if (this.#errorOf('removeFolderLater', folder) === undefined) this.removeFolder(folder)
  }

  removeFolder(folder: string): void {
    this.#inner.removeFolder(folder)
  }
}
