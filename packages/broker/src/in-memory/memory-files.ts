// An in-memory file system that can simulate power cuts.
//
// It tracks the synced length of each file and the synced entries of each folder. `afterPowerCut` derives from them the
// file system that the next process would find.

import path from 'node:path'

import type { Clock } from '../time/clock.ts'
import type { LogFiles } from '../log/files.ts'
import { doAll, type Steps } from '../base/steps.ts'

class MemoryFile {
  bytes = Buffer.alloc(0)
  length = 0
  syncedLength = 0

  get content(): Buffer {
    return this.bytes.subarray(0, this.length)
  }

  append(part: Uint8Array): void {
    const length = this.length + part.length
    if (length > this.bytes.length) {
      const grown = Buffer.alloc(Math.max(length, this.bytes.length * 2, 1024))
      this.bytes.copy(grown, 0, 0, this.length)
      this.bytes = grown
    }
    this.bytes.set(part, this.length)
    this.length = length
  }

  sync(): void {
    this.syncedLength = this.length
  }
}

class MemoryFolder {
  entries = new Map<string, MemoryNode>()
  syncedEntries = new Map<string, MemoryNode>()
}

type MemoryNode = MemoryFile | MemoryFolder

/** Decides the fate of unsynced data in a power cut. */
export interface PowerCut {
  /** What is left of a file's content: at least its first `syncedBytes`. */
  contentLeft(file: string, content: Buffer, syncedBytes: number): Buffer
  /** Whether an entry that was created, replaced or removed since its folder was synced stays as the process left it. */
  isEntryKept(file: string): boolean
}

/** Nothing that was not synced survives. */
export const HARSHEST_CUT: PowerCut = {
  contentLeft: (_file, content, syncedBytes) => content.subarray(0, syncedBytes),
  isEntryKept: () => false,
}

function fileError(code: string, file: string): Error {
  return Object.assign(new Error(`${code}: ${file}`), { code })
}

export class MemoryFiles implements LogFiles {
  #root = new MemoryFolder()
  readonly #open = new Map<number, MemoryFile>()
  #descriptors = 0
  /** The clock of the process that uses the files. `readLater` and `syncLater` call back through its `soon`. */
  clock: Pick<Clock, 'soon'>
  /** Decides when `syncLater` ends. */
  delay = (finish: () => void): void => this.clock.soon(finish)

  constructor(clock: Pick<Clock, 'soon'>) {
    this.clock = clock
  }

  // ---- For tests ------------------------------------------------------------------------------------------------

  /** A copy for the next process, as after a crash, with everything synced. */
  clone(): MemoryFiles {
    return this.afterPowerCut({ contentLeft: (_, content) => content, isEntryKept: () => true })
  }

  /** A copy in which unsynced data can still be lost to a later power cut. */
  afterKill(): MemoryFiles {
    const copy = new MemoryFiles(this.clock)
    copy.#root = copyFolder(this.#root, new Map())
    return copy
  }

  /** What the next process finds when the power fails now. */
  afterPowerCut(cut: PowerCut): MemoryFiles {
    const left = new MemoryFiles(this.clock)
    left.#root = cutFolder(this.#root, '/', cut)
    return left
  }

  /** Simulates background writeback of some files and their parent folders. */
  writeBack(isWritten: (file: string) => boolean): void {
    const write = (node: MemoryNode, at: string): boolean => {
      if (node instanceof MemoryFile) {
        if (!isWritten(at)) return false
        node.sync()
        return true
      }
      let isAnyWritten = false
      for (const [name, entry] of node.entries) {
        if (!write(entry, path.join(at, name))) continue
        node.syncedEntries.set(name, entry)
        isAnyWritten = true
      }
      return isAnyWritten
    }
    write(this.#root, '/')
  }

  /** Makes all names durable, as a commit of the file system's journal does. */
  commitJournal(): void {
    for (const node of nodesIn(this.#root)) {
      if (node instanceof MemoryFolder) node.syncedEntries = new Map(node.entries)
    }
  }

  /** The size of all files. */
  get usedBytes(): number {
    let bytes = 0
    for (const node of nodesIn(this.#root)) if (node instanceof MemoryFile) bytes += node.length
    return bytes
  }

  /** Sets a file's content from outside; it counts as synced. */
  put(file: string, content: Uint8Array): void {
    const made = new MemoryFile()
    made.append(content)
    made.sync()
    const folder = this.#folderOf(file)
    folder.entries.set(path.basename(file), made)
    folder.syncedEntries.set(path.basename(file), made)
  }

  /** Paths of all files, sorted. */
  allFiles(): string[] {
    const files: string[] = []
    const walk = (folder: MemoryFolder, at: string): void => {
      for (const [name, node] of folder.entries) {
        if (node instanceof MemoryFolder) walk(node, path.join(at, name))
        else files.push(path.join(at, name))
      }
    }
    walk(this.#root, '/')
    return files.toSorted()
  }

  get openCount(): number {
    return this.#open.size
  }

  // ---- LogFiles -------------------------------------------------------------------------------------------------

  makeFolder(folder: string): void {
    let at = this.#root
    for (const name of namesIn(folder)) {
      let next = at.entries.get(name)
      if (next === undefined) at.entries.set(name, (next = new MemoryFolder()))
      if (next instanceof MemoryFile) throw fileError('ENOTDIR', folder)
      at = next
    }
  }

  list(folder: string): string[] {
    const node = this.#find(folder)
    return node instanceof MemoryFolder ? [...node.entries.keys()] : []
  }

  open(file: string, mode: 'append' | 'read'): number {
    let node = this.#find(file)
    if (node === undefined) {
      if (mode === 'read') throw fileError('ENOENT', file)
      node = new MemoryFile()
      this.#folderOf(file).entries.set(path.basename(file), node)
    }
    if (node instanceof MemoryFolder) throw fileError('EISDIR', file)
    this.#descriptors += 1
    this.#open.set(this.#descriptors, node)
    return this.#descriptors
  }

  close(descriptor: number): void {
    if (!this.#open.delete(descriptor)) throw fileError('EBADF', String(descriptor))
  }

  size(descriptor: number): number {
    return this.#file(descriptor).length
  }

  sizeAt(file: string, descriptor: number): number | undefined {
    const open = this.#file(descriptor)
    return this.#find(file) === open ? open.length : undefined
  }

  writev(descriptor: number, buffers: readonly Uint8Array[]): number {
    const file = this.#file(descriptor)
    let bytes = 0
    for (const buffer of buffers) {
      file.append(buffer)
      bytes += buffer.length
    }
    return bytes
  }

  read(descriptor: number, target: Uint8Array, length: number, position: number): number {
    const part = this.#file(descriptor).content.subarray(position, position + length)
    target.set(part)
    return part.length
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
    const file = this.#file(descriptor)
    file.length = Math.min(file.length, bytes)
    file.syncedLength = Math.min(file.syncedLength, bytes)
  }

  sync(descriptor: number): void {
    const file = this.#file(descriptor)
    file.syncedLength = file.length
  }

  syncLater(descriptor: number, done: (error: Error | null) => void): void {
    const file = this.#file(descriptor)
    // Only what was written before the call must be synced.
    const { length } = file
    this.delay(() => {
      file.syncedLength = Math.max(file.syncedLength, Math.min(length, file.length))
      done(null)
    })
  }

  syncFolder(folder: string): void {
    const node = this.#find(folder)
    if (!(node instanceof MemoryFolder)) throw fileError('ENOENT', folder)
    node.syncedEntries = new Map(node.entries)
  }

  identify(folder: string): unknown {
    const node = this.#find(folder)
    if (node === undefined) throw fileError('ENOENT', folder)
    return node
  }

  readWhole(file: string): Buffer | undefined {
    const node = this.#find(file)
    if (node instanceof MemoryFolder) throw fileError('EISDIR', file)
    return node === undefined ? undefined : Buffer.from(node.content)
  }

  replace(file: string, content: Uint8Array, sync: boolean): void {
    doAll(this.replaceInSteps(file, [content], sync))
  }

  *replaceInSteps(file: string, parts: readonly Uint8Array[], sync: boolean): Steps<void> {
    const made = new MemoryFile()
    for (const part of parts) {
      made.append(part)
      yield
    }
    if (sync) made.sync()
    this.#folderOf(file).entries.set(path.basename(file), made)
    if (sync) this.syncFolder(path.dirname(file))
  }

  rename(from: string, to: string): void {
    const node = this.#find(from)
    if (node === undefined) throw fileError('ENOENT', from)
    const target = this.#find(to)
    if (target instanceof MemoryFolder && target.entries.size > 0) throw fileError('ENOTEMPTY', to)
    const folder = this.#folderOf(to)
    this.#folderOf(from).entries.delete(path.basename(from))
    folder.entries.set(path.basename(to), node)
  }

  remove(file: string): void {
    const folder = this.#find(path.dirname(file))
    if (folder instanceof MemoryFolder) folder.entries.delete(path.basename(file))
  }

  removeLater(file: string, done: (error: Error | null) => void): void {
    this.remove(file)
    done(null)
  }

  removeFolderLater(folder: string): void {
    this.removeFolder(folder)
  }

  removeFolder(folder: string): void {
    this.remove(folder)
  }

  // ---- Looking up -----------------------------------------------------------------------------------------------

  #find(file: string): MemoryNode | undefined {
    let at: MemoryNode | undefined = this.#root
    for (const name of namesIn(file)) {
      if (!(at instanceof MemoryFolder)) return undefined
      at = at.entries.get(name)
    }
    return at
  }

  #folderOf(file: string): MemoryFolder {
    const folder = this.#find(path.dirname(file))
    if (!(folder instanceof MemoryFolder)) throw fileError('ENOENT', file)
    return folder
  }

  #file(descriptor: number): MemoryFile {
    const file = this.#open.get(descriptor)
    if (file === undefined) throw fileError('EBADF', String(descriptor))
    return file
  }
}

/** The folder and everything in it. */
function nodesIn(folder: MemoryFolder): MemoryNode[] {
  const nodes: MemoryNode[] = [folder]
  for (const node of nodes) if (node instanceof MemoryFolder) nodes.push(...node.entries.values())
  return nodes
}

function namesIn(file: string): string[] {
  return file.split('/').filter((name) => name !== '')
}

/** @param copies the nodes copied so far. A file may be referenced by both a current and a synced entry. */
function copyFolder(folder: MemoryFolder, copies: Map<MemoryNode, MemoryNode>): MemoryFolder {
  const copy = new MemoryFolder()
  copies.set(folder, copy)
  for (const [name, node] of folder.entries) copy.entries.set(name, copyNode(node, copies))
  for (const [name, node] of folder.syncedEntries) {
    copy.syncedEntries.set(name, copyNode(node, copies))
  }
  return copy
}

function copyNode(node: MemoryNode, copies: Map<MemoryNode, MemoryNode>): MemoryNode {
  const known = copies.get(node)
  if (known !== undefined) return known
  if (node instanceof MemoryFolder) return copyFolder(node, copies)
  const copy = new MemoryFile()
  copy.append(node.content)
  copy.syncedLength = node.syncedLength
  copies.set(node, copy)
  return copy
}

function cutFolder(folder: MemoryFolder, at: string, cut: PowerCut): MemoryFolder {
  const left = new MemoryFolder()
  const names = new Set([...folder.syncedEntries.keys(), ...folder.entries.keys()])
  for (const name of names) {
    const file = path.join(at, name)
    const now = folder.entries.get(name)
    const synced = folder.syncedEntries.get(name)
    const node = now === synced || cut.isEntryKept(file) ? now : synced
    if (node === undefined) continue
    left.entries.set(name, cutNode(node, file, cut))
  }
  left.syncedEntries = new Map(left.entries)
  return left
}

function cutNode(node: MemoryNode, at: string, cut: PowerCut): MemoryNode {
  if (node instanceof MemoryFolder) return cutFolder(node, at, cut)
  const file = new MemoryFile()
  file.append(cut.contentLeft(at, Buffer.from(node.content), node.syncedLength))
  file.sync()
  return file
}
