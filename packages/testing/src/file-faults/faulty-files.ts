// Passes the calls of `node:fs` and `node:fs/promises` in one folder through an `Injector`. The
// files are real. Syncs are only recorded, which is enough to tell what a power cut could lose.

import fs from 'node:fs'
import type { FileHandle } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import path from 'node:path'

import type { CallKind, Injector } from './outcomes.ts'

type AnyFunction = (...args: never[]) => unknown
/** `run` makes the real call. */
type Replacement = (run: () => unknown, ...args: never[]) => unknown
type WriteOptions = { flag?: string; mode?: number; flush?: boolean } | string | undefined

const real = { ...fs }

/** The calls that take a path first and need no more than the injector's permission. */
const PLAIN_CALLS: Readonly<Record<string, CallKind>> = {
  stat: 'stat',
  lstat: 'stat',
  statfs: 'stat',
  readdir: 'list',
  mkdir: 'mkdir',
  unlink: 'remove',
  rmdir: 'remove',
  rm: 'remove',
  truncate: 'truncate',
}

interface Unsynced {
  /** The bytes at the start of the file that a power cut would keep. */
  syncedBytes: number
  /** A failed sync may drop the pages, and the next one then succeeds without them. */
  hasFailedSync: boolean
}

export class FaultyFiles implements Disposable {
  /** Files that were renamed or linked while a power cut could still have emptied them. */
  readonly placedUnsynced: string[] = []
  /** Folders in which a rename or link has not been synced. */
  readonly unsyncedFolders = new Set<string>()
  readonly #folder: string
  readonly #injector: Injector
  readonly #paths = new Map<number, string>()
  /** By inode. */
  readonly #unsynced = new Map<number, Unsynced>()
  readonly #undo: (() => void)[] = []
  /** Node implements some calls with others, which must not count again. */
  #isNested = false

  constructor(folder: string, injector: Injector) {
    this.#folder = folder
    this.#injector = injector
    this.#patchNames()
    this.#patchDescriptors()
    this.#patchWholeFiles()
    syncBuiltinESMExports()
  }

  /** The content that a file is sure to have after a power cut. */
  syncedContent(file: string): Buffer {
    const content = this.unaffected(() => real.readFileSync(file))
    return content.subarray(0, this.#unsynced.get(real.statSync(file).ino)?.syncedBytes)
  }

  /** Runs synchronous calls of the test itself, which neither count nor fail. */
  unaffected<T>(work: () => T): T {
    const wasNested = this.#isNested
    this.#isNested = true
    try {
      return work()
    } finally {
      this.#isNested = wasNested
    }
  }

  [Symbol.dispose](): void {
    // A module of Node that was loaded in the meantime keeps the patched functions.
    this.#isNested = true
    for (const undo of this.#undo.splice(0)) undo()
    syncBuiltinESMExports()
  }

  #patchNames(): void {
    for (const [name, kind] of Object.entries(PLAIN_CALLS)) {
      this.#patchBoth(name, (run, file) => (this.#call(kind, file), run()))
    }
    for (const kind of ['rename', 'link'] as const) {
      this.#patchBoth(kind, (run, from: string, to: string) => {
        this.#call(kind, from)
        const stats = real.statSync(from, { throwIfNoEntry: false })
        if (stats?.isFile() === true && this.#unsynced.has(stats.ino)) this.placedUnsynced.push(to)
        this.unsyncedFolders.add(path.dirname(to))
        return run()
      })
    }
    this.#patch(fs, 'existsSync', (run, file) => {
      try {
        this.#call('stat', file)
      } catch {
        // As in Node, any error looks like a missing file.
        return false
      }
      return run()
    })
  }

  #patchDescriptors(): void {
    this.#patch(fs, 'openSync', (run, file: string, flags) => {
      this.#call(kindOfOpen(flags), file)
      const descriptor = run() as number
      this.#paths.set(descriptor, file)
      return descriptor
    })
    this.#patch(fs.promises, 'open', async (run, file: string, flags) => {
      this.#call(kindOfOpen(flags), file)
      return this.#wrapHandle((await run()) as FileHandle, file)
    })
    this.#patch(fs, 'closeSync', (run, descriptor) => (this.#paths.delete(descriptor), run()))
    this.#patch(fs, 'readSync', (run, descriptor) => (this.#call('read', descriptor), run()))
    this.#patch(fs, 'fstatSync', (run, descriptor) => (this.#call('stat', descriptor), run()))
    this.#patch(fs, 'ftruncateSync', (_, descriptor, size) => this.#truncate(descriptor, size))
    this.#patch(fs, 'writeSync', (_, descriptor, data, ...rest) =>
      this.#write(descriptor, data, ...rest),
    )
    this.#patch(fs, 'writevSync', (_, descriptor, parts, position) =>
      this.#write(descriptor, Buffer.concat(parts), 0, undefined, position),
    )
    for (const name of ['fsyncSync', 'fdatasyncSync']) {
      this.#patch(fs, name, (_, descriptor) => this.#sync(descriptor))
    }
  }

  #patchWholeFiles(): void {
    this.#patchBoth('readFile', (run, file) => {
      this.#call('open', file)
      this.#call('read', file)
      return run()
    })
    for (const [name, usual] of Object.entries({ writeFile: 'w', appendFile: 'a' })) {
      this.#patchBoth(name, (_, file: string | number, data, options: WriteOptions) => {
        if (typeof file === 'number') return this.#writeAll(file, data)
        const { flag = usual, mode, flush } = typeof options === 'object' ? options : {}
        const descriptor = fs.openSync(file, flag, mode)
        try {
          this.#writeAll(descriptor, data)
          if (flush === true) this.#sync(descriptor)
        } finally {
          fs.closeSync(descriptor)
        }
      })
    }
  }

  #wrapHandle(handle: FileHandle, file: string): FileHandle {
    const { fd } = handle
    const close = handle.close.bind(handle)
    const read: AnyFunction = handle.read.bind(handle)
    this.#paths.set(fd, file)
    const methods: Record<string, AnyFunction> = {
      write: (data, ...rest) => ({ bytesWritten: this.#write(fd, data, ...rest) }),
      writeFile: (data) => this.#writeAll(fd, data),
      appendFile: (data) => this.#writeAll(fd, data),
      sync: () => this.#sync(fd),
      datasync: () => this.#sync(fd),
      truncate: (size) => this.#truncate(fd, size),
      stat: () => fs.fstatSync(fd),
      read: (...args) => (this.#call('read', fd), read(...args)),
      close: () => (this.#paths.delete(handle.fd), close()),
    }
    for (const [name, method] of Object.entries(methods)) {
      Object.assign(handle, {
        [name]: (...args: never[]) => this.#injector.later(() => method(...args)),
      })
    }
    return handle
  }

  #write(descriptor: number, data: Uint8Array | string, ...rest: (number | undefined)[]): number {
    const [offset = 0, length, position] = typeof data === 'string' ? [] : rest
    const all = typeof data === 'string' ? Buffer.from(data) : data
    const bytes = all.subarray(offset, length === undefined ? undefined : offset + length)
    const isShort = this.#call('write', descriptor) === 'short'
    const { ino, size } = real.fstatSync(descriptor)
    if (!this.#unsynced.has(ino))
      this.#unsynced.set(ino, { syncedBytes: size, hasFailedSync: false })
    const count = isShort ? Math.ceil(bytes.length / 2) : bytes.length
    return real.writeSync(descriptor, bytes, 0, count, position)
  }

  #writeAll(descriptor: number, data: Uint8Array | string): void {
    const bytes = Buffer.from(data)
    for (let at = 0; at < bytes.length;) at += this.#write(descriptor, bytes, at)
  }

  #sync(descriptor: number): void {
    const { ino } = real.fstatSync(descriptor)
    const unsynced = this.#unsynced.get(ino)
    try {
      this.#call('sync', descriptor)
    } catch (error) {
      if (unsynced !== undefined) unsynced.hasFailedSync = true
      throw error
    }
    if (unsynced?.hasFailedSync === false) this.#unsynced.delete(ino)
    this.unsyncedFolders.delete(this.#paths.get(descriptor)!)
  }

  #truncate(descriptor: number, size = 0): void {
    this.#call('truncate', descriptor)
    real.ftruncateSync(descriptor, size)
    const { ino } = real.fstatSync(descriptor)
    if (size <= (this.#unsynced.get(ino)?.syncedBytes ?? 0)) this.#unsynced.delete(ino)
  }

  #call(kind: CallKind, target: string | number): 'whole' | 'short' {
    const file = typeof target === 'number' ? this.#paths.get(target)! : target
    return this.#injector.call(kind, path.relative(this.#folder, file) || '.')
  }

  #patchBoth(name: string, replacement: Replacement): void {
    this.#patch(fs, `${name}Sync`, replacement)
    this.#patch(fs.promises, name, (run, ...args) =>
      this.#injector.later(() => replacement(run, ...args)),
    )
  }

  /** @param replacement is called for a path or descriptor in the folder. */
  #patch(module: object, name: string, replacement: Replacement): void {
    const original = (module as Record<string, AnyFunction>)[name]!
    const patched = (...args: never[]): unknown =>
      this.#isAffected(args[0])
        ? replacement(() => this.unaffected(() => original(...args)), ...args)
        : original(...args)
    Object.assign(module, { [name]: patched })
    this.#undo.push(() => Object.assign(module, { [name]: original }))
  }

  #isAffected(target: unknown): boolean {
    if (this.#isNested) return false
    if (typeof target === 'number') return this.#paths.has(target)
    return typeof target === 'string' && `${target}/`.startsWith(`${this.#folder}/`)
  }
}

function kindOfOpen(flags: string | number = 'r'): CallKind {
  const mayCreate = typeof flags === 'number' ? flags & fs.constants.O_CREAT : /[wa]/.test(flags)
  return mayCreate ? 'create' : 'open'
}
