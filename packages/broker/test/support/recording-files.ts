import path from 'node:path'

import type { Random } from '@tsq/testing'

import type { Clock } from '../../src/time/clock.ts'
import type { LogFiles, OpenMode } from '../../src/log/files.ts'
import { doAll, type Steps } from '../../src/base/steps.ts'
import { systemError } from './faulty-files.ts'
import {
  type Entries,
  type Fate,
  type PowerCut,
  type StoredNode,
  StoredFile,
  StoredFolder,
} from './stored-nodes.ts'

/** One change, after which the process could be killed or the power fail. */
export interface Change {
  readonly kind: 'write' | 'truncate' | 'sync' | 'create' | 'rename' | 'remove' | 'sync folder'
  readonly file: string
  /** For a sync: whether the file has grown or been replaced since it began. */
  readonly isOutdated?: boolean
  /** For a rename: whether the file's content is on the device. */
  readonly isSynced?: boolean
}

export interface Disk {
  /** Whether a file's content is on the device before the file replaces another, as on ext4, but not on XFS. */
  readonly writesBeforeReplacing: boolean
  /** A write can end after any block: 512 or 4096. */
  readonly blockBytes: number
}

/** An in-memory file system that calls back at every change, and computes what a crash would leave at that point. */
export class RecordingFiles implements LogFiles {
  /** The clock of the process that uses the files. */
  clock: Pick<Clock, 'soon'>
  /** Runs after each change, and in the middle of writes. */
  onChange: (change: Change) => void = () => undefined
  /** Decides when a sync or a removal in the background ends. */
  delay = (finish: () => void): void => this.clock.soon(finish)
  readonly disk: Disk
  readonly #root: StoredFolder
  readonly #open = new Map<number, { readonly file: string; readonly node: StoredFile }>()
  #descriptors = 0
  /** How many names have changed. */
  #changes = 0
  /** How many of these changes are known to be in the journal. */
  #journalled = 0

  constructor(clock: Pick<Clock, 'soon'>, disk: Disk, root = new StoredFolder()) {
    this.clock = clock
    this.disk = disk
    this.#root = root
  }

  get usedBytes(): number {
    return this.#root.bytes
  }

  get openCount(): number {
    return this.#open.size
  }

  /** Ends a process. Unlike in {@link afterKill}, what it has not synced can still be lost. */
  closeAll(): void {
    this.#open.clear()
  }

  /** The files after a process crash, which loses no completed write. */
  afterKill(): RecordingFiles {
    return this.#copy(
      (folder) => folder.entries,
      (file) => file.content,
    )
  }

  /** @param isOrdered whether changes of names are lost in order over all folders, or only within each. */
  afterPowerCut(random: Random, isOrdered: boolean): RecordingFiles {
    const last = random.chance(0.2)
      ? this.#journalled
      : random.between(this.#journalled, this.#changes)
    const { blockBytes } = this.disk
    const cut: PowerCut = { random, blockBytes, lastChange: isOrdered ? last : undefined }
    return this.#copy(
      (folder) => folder.afterPowerCut(cut),
      (file) => file.afterPowerCut(cut),
    )
  }

  /**
   * The files after one particular power cut.
   *
   * @param keepsNames whether a folder keeps the changes of names since its last sync.
   */
  afterChosenCut(
    fateOf: (file: string) => Fate,
    keepsNames: (folder: string) => boolean,
  ): RecordingFiles {
    return this.#copy(
      (folder, at) => (keepsNames(at) ? folder.entries : folder.syncedEntries),
      (file, at) => file.afterPowerCut(fateOf(at)),
    )
  }

  /** Makes a file lose its unsynced content at the next power cut, as a failed sync does. */
  dropUnsynced(descriptor: number): void {
    this.#opened(descriptor).node.dropUnsynced()
  }

  #copy(
    entriesOf: (folder: StoredFolder, at: string) => Entries,
    contentOf: (file: StoredFile, at: string) => Buffer,
  ): RecordingFiles {
    const copy = (node: StoredNode, at: string): StoredNode => {
      if (node instanceof StoredFile) return StoredFile.of(contentOf(node, at))
      const entries = [...entriesOf(node, at)]
      return new StoredFolder(
        new Map(entries.map(([name, entry]) => [name, copy(entry, `${at}/${name}`)])),
      )
    }
    return new RecordingFiles(this.clock, this.disk, copy(this.#root, '') as StoredFolder)
  }

  // ---- Files ----------------------------------------------------------------------------------------------------

  open(file: string, mode: OpenMode): number {
    let node = this.#find(file)
    if (node === undefined) {
      if (mode !== 'append') throw systemError('ENOENT', 'open', file)
      node = new StoredFile()
      this.#setEntry(file, node)
      this.onChange({ kind: 'create', file })
    }
    if (node instanceof StoredFolder) throw systemError('EISDIR', 'open', file)
    this.#descriptors += 1
    this.#open.set(this.#descriptors, { file, node })
    return this.#descriptors
  }

  close(descriptor: number): void {
    this.#opened(descriptor)
    this.#open.delete(descriptor)
  }

  size(descriptor: number): number {
    return this.#opened(descriptor).node.content.length
  }

  sizeAt(file: string, descriptor: number): number | undefined {
    return this.#find(file) === this.#opened(descriptor).node ? this.size(descriptor) : undefined
  }

  writev(descriptor: number, buffers: readonly Uint8Array[]): number {
    const { file, node } = this.#opened(descriptor)
    const whole = Buffer.concat(buffers)
    const { blockBytes } = this.disk
    for (let at = 0; at < whole.length;) {
      const end = at + blockBytes - (node.content.length % blockBytes)
      node.append(whole.subarray(at, end))
      at = end
      this.onChange({ kind: 'write', file })
    }
    return whole.length
  }

  writevAt(descriptor: number, buffers: readonly Uint8Array[], position: number): number {
    const { file, node } = this.#opened(descriptor)
    const whole = Buffer.concat(buffers)
    const { blockBytes } = this.disk
    for (let at = 0; at < whole.length;) {
      const end = at + blockBytes - ((position + at) % blockBytes)
      node.writeAt(whole.subarray(at, end), position + at)
      at = end
      this.onChange({ kind: 'write', file })
    }
    return whole.length
  }

  read(descriptor: number, target: Uint8Array, length: number, position: number): number {
    const { content } = this.#opened(descriptor).node
    return content.copy(target, 0, position, position + length)
  }

  readLater(
    descriptor: number,
    target: Uint8Array,
    length: number,
    position: number,
    done: (error: Error | null, bytesRead: number) => void,
  ): void {
    this.clock.soon(() => done(null, this.read(descriptor, target, length, position)))
  }

  truncate(descriptor: number, bytes: number): void {
    const { file, node } = this.#opened(descriptor)
    node.truncate(bytes)
    this.onChange({ kind: 'truncate', file })
  }

  sync(descriptor: number): void {
    this.beginSync(descriptor)()
  }

  syncLater(descriptor: number, done: (error: Error | null) => void): void {
    this.#later(this.beginSync(descriptor), done)
  }

  /** The returned function must run when the sync succeeds. */
  protected beginSync(descriptor: number): () => void {
    const { file, node } = this.#opened(descriptor)
    const { length } = node.content
    const synced = node.sync()
    // Both ext4 and XFS commit their journal on a sync, unless the file was only overwritten.
    const changes = node.isResized ? this.#changes : 0
    return () => {
      synced()
      this.#journalled = Math.max(this.#journalled, changes)
      const isOutdated = node.content.length !== length || this.#find(file) !== node
      this.onChange({ kind: 'sync', file, isOutdated })
    }
  }

  #later(act: () => void, done: (error: Error | null) => void): void {
    this.delay(() => {
      try {
        act()
      } catch (error) {
        return done(error as Error)
      }
      return done(null)
    })
  }

  readWhole(file: string): Buffer | undefined {
    const node = this.#find(file)
    if (node instanceof StoredFolder) throw systemError('EISDIR', 'open', file)
    return node && Buffer.from(node.content)
  }

  replace(file: string, content: Uint8Array, sync: boolean): void {
    doAll(this.replaceInSteps(file, [content], sync))
  }

  /** In the same steps as on a real file system. */
  *replaceInSteps(file: string, parts: readonly Uint8Array[], sync: boolean): Steps<void> {
    const draft = `${file}.tmp`
    this.remove(draft)
    const descriptor = this.open(draft, 'append')
    const { node } = this.#opened(descriptor)
    let isComplete = false
    try {
      for (const part of parts) {
        for (let at = 0; at < part.length;) at += this.writev(descriptor, [part.subarray(at)])
        yield
      }
      if (sync) node.sync()()
      isComplete = true
    } finally {
      this.close(descriptor)
      if (!isComplete) this.remove(draft)
    }
    this.rename(draft, file)
    if (sync) this.syncFolder(path.dirname(file))
  }

  // ---- Names ----------------------------------------------------------------------------------------------------

  makeFolder(folder: string): void {
    if (folder === '/' || this.#find(folder) !== undefined) return
    this.makeFolder(path.dirname(folder))
    this.#setEntry(folder, new StoredFolder())
    this.onChange({ kind: 'create', file: folder })
  }

  list(folder: string): string[] {
    const node = this.#find(folder)
    return node instanceof StoredFolder ? [...node.entries.keys()] : []
  }

  syncFolder(folder: string): void {
    this.#folder(folder).sync()
    this.#journalled = this.#changes
    this.onChange({ kind: 'sync folder', file: folder })
  }

  syncFolderLater(folder: string, done: (error: Error | null) => void): void {
    this.#later(() => {
      if (this.#find(folder) !== undefined) this.syncFolder(folder)
    }, done)
  }

  rename(from: string, to: string): void {
    const node = this.#find(from)
    if (node === undefined) throw systemError('ENOENT', 'rename', from, to)
    const target = this.#find(to)
    if (target instanceof StoredFolder && target.entries.size > 0) {
      throw systemError('ENOTEMPTY', 'rename', from, to)
    }
    if (target instanceof StoredFile && node instanceof StoredFile) {
      if (this.disk.writesBeforeReplacing) node.sync()()
    }
    this.#changes += 1
    const [fromFolder, toFolder] = [path.dirname(from), path.dirname(to)]
    const names = { [path.basename(from)]: undefined }
    if (fromFolder !== toFolder) this.#folder(fromFolder).set(names, this.#changes)
    const others = fromFolder === toFolder ? names : {}
    this.#folder(toFolder).set({ ...others, [path.basename(to)]: node }, this.#changes)
    this.onChange({
      kind: 'rename',
      file: to,
      isSynced: node instanceof StoredFile && node.isSynced,
    })
  }

  remove(file: string): void {
    if (this.#find(file) === undefined) return
    this.#setEntry(file, undefined)
    this.onChange({ kind: 'remove', file })
  }

  removeLater(file: string, done: (error: Error | null) => void): void {
    this.#later(() => this.remove(file), done)
  }

  removeFolder(folder: string): void {
    for (const name of this.list(folder)) this.removeFolder(path.join(folder, name))
    this.remove(folder)
  }

  removeFolderLater(folder: string): void {
    this.#later(
      () => this.removeFolder(folder),
      () => undefined,
    )
  }

  // ---- Looking up -----------------------------------------------------------------------------------------------

  #find(file: string): StoredNode | undefined {
    let at: StoredNode | undefined = this.#root
    for (const name of file.split('/')) {
      if (name === '') continue
      if (!(at instanceof StoredFolder)) return undefined
      at = at.entries.get(name)
    }
    return at
  }

  #folder(folder: string): StoredFolder {
    const node = this.#find(folder)
    if (node instanceof StoredFolder) return node
    throw systemError('ENOENT', 'open', folder)
  }

  #setEntry(file: string, node: StoredNode | undefined): void {
    this.#changes += 1
    this.#folder(path.dirname(file)).set({ [path.basename(file)]: node }, this.#changes)
  }

  #opened(descriptor: number): { readonly file: string; readonly node: StoredFile } {
    const open = this.#open.get(descriptor)
    if (open === undefined) throw systemError('EBADF', 'fstat')
    return open
  }
}
