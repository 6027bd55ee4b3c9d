import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import type { DiskSpace, OpenMode } from '../../src/log/files.ts'
import { noSpace } from '../support/faulty-files.ts'
import { DATA_PATH } from '../support/manual-broker.ts'
import { RecordingFiles } from '../support/recording-files.ts'
import { StoredFile, StoredFolder, type StoredNode } from '../support/stored-nodes.ts'

export const BLOCK_BYTES = 4_096

/** A disk of a given size that allocates whole blocks, and can show what a crash would leave. */
export class FiniteDisk extends RecordingFiles {
  readonly totalBytes: number
  /** Taken by another program. */
  foreignBytes = 0
  /** How many writes did not fit. */
  refusals = 0
  /** With less free space no file can be renamed, as on XFS. */
  bytesToRename = 0
  /** With less free space no file can be created, as on XFS. */
  bytesToCreate = 0
  /** What a write that needs a new block must leave free, as on XFS. */
  unusableBytes = 0
  readonly #root: StoredFolder

  constructor(totalBytes: number) {
    const root = new StoredFolder()
    super(new ManualClock(), { writesBeforeReplacing: true, blockBytes: BLOCK_BYTES }, root)
    this.#root = root
    this.totalBytes = totalBytes
    this.makeFolder(DATA_PATH)
    this.syncFolder('/')
  }

  space(): DiskSpace {
    const { totalBytes, foreignBytes } = this
    return { freeBytes: totalBytes - foreignBytes - usedBytes(this.#root), totalBytes }
  }

  /** Another program takes every free byte. */
  fillUp(): void {
    this.foreignBytes += this.space().freeBytes
  }

  override open(file: string, mode: OpenMode): number {
    if (this.bytesToCreate > 0 && mode === 'append' && this.readWhole(file) === undefined)
      this.#create()
    return super.open(file, mode)
  }

  #create(): void {
    if (this.bytesToCreate > 0 && this.space().freeBytes < this.bytesToCreate) throw noSpace('open')
  }

  override rename(from: string, to: string): void {
    if (this.space().freeBytes < this.bytesToRename) throw noSpace('rename')
    super.rename(from, to)
  }

  override writev(descriptor: number, buffers: readonly Uint8Array[]): number {
    this.#allocate(descriptor, buffers, this.size(descriptor))
    return super.writev(descriptor, buffers)
  }

  override writevAt(descriptor: number, buffers: readonly Uint8Array[], position: number): number {
    this.#allocate(descriptor, buffers, position)
    return super.writevAt(descriptor, buffers, position)
  }

  #allocate(descriptor: number, buffers: readonly Uint8Array[], position: number): void {
    const end = buffers.reduce((sum, { length }) => sum + length, position)
    const needed = roundUp(end) - roundUp(this.size(descriptor))
    if (needed <= this.space().freeBytes - (needed > 0 ? this.unusableBytes : 0)) return
    this.refusals += 1
    throw noSpace()
  }
}

function roundUp(bytes: number): number {
  return Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES
}

function usedBytes(node: StoredNode): number {
  if (node instanceof StoredFile) return roundUp(node.content.length)
  return [...node.entries.values()].reduce((sum, entry) => sum + usedBytes(entry), 0)
}
