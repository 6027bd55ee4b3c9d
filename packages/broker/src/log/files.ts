import type { Steps } from '../base/steps.ts'

/** Only `append` creates a file, and it writes at the end. `update` is for {@link LogFiles.writevAt}. */
export type OpenMode = 'append' | 'read' | 'update'

/**
 * The file system interface of the log. Tests use in-memory and fault-injecting implementations. Paths are absolute,
 * and descriptors are opaque. Calls throw errors with a system `code`.
 */
export interface LogFiles {
  makeFolder(folder: string): void
  /** The names in a folder, in no order. Empty if there is no such folder. */
  list(folder: string): string[]
  open(file: string, mode: OpenMode): number
  close(descriptor: number): void
  size(descriptor: number): number
  /** Writes at the end of the file and returns how many bytes, which may be fewer than asked. */
  writev(descriptor: number, buffers: readonly Uint8Array[]): number
  /** Like `writev`, at a position in a file that is open for `update`. Optional: without it, logs are not padded. */
  writevAt?(descriptor: number, buffers: readonly Uint8Array[], position: number): number
  read(descriptor: number, target: Uint8Array, length: number, position: number): number
  /** Like `read`, without blocking the event loop. `target` is borrowed until `done`. */
  readLater(
    descriptor: number,
    target: Uint8Array,
    length: number,
    position: number,
    done: (error: Error | null, bytesRead: number) => void,
  ): void
  truncate(descriptor: number, bytes: number): void
  /** Flushes a file's content to the device. */
  sync(descriptor: number): void
  /** Like `sync`, without blocking the event loop. */
  syncLater(descriptor: number, done: (error: Error | null) => void): void
  /** Flushes a folder's entries, such as the names of new files, to the device. */
  syncFolder(folder: string): void
  readWhole(file: string): Buffer | undefined
  /** Replaces a file's content atomically: readers see the old or the new, never a mixture. */
  replace(file: string, content: Uint8Array, sync: boolean): void
  /** Like `replace`, in steps, for large content. If the generator is ended early, the old content stays. */
  replaceInSteps(file: string, parts: readonly Uint8Array[], sync: boolean): Steps<void>
  rename(from: string, to: string): void
  remove(file: string): void
  /** Removes a large file without blocking the event loop: freeing its blocks takes milliseconds. */
  removeLater(file: string, done: (error: Error | null) => void): void
  removeFolder(folder: string): void
  /** Like `removeLater`, for a folder and everything in it. */
  removeFolderLater(folder: string): void
  /** Like `syncFolder`, without blocking the event loop. Optional where nothing blocks. */
  syncFolderLater?(folder: string, done: (error: Error | null) => void): void
  /** Closes the last descriptor of a large removed file without blocking the event loop. Optional likewise. */
  closeLater?(descriptor: number): void
  /** A value that differs once another folder has this path. @throws if there is none. */
  identify?(folder: string): unknown
  /** The size of an open file, if `file` is still its name. Undefined if it was removed, renamed or replaced. */
  sizeAt?(file: string, descriptor: number): number | undefined
  /** The size of the volume that holds a folder; undefined if it is unknown. */
  space?(folder: string): DiskSpace | undefined
}

export interface DiskSpace {
  readonly freeBytes: number
  readonly totalBytes: number
  /** Set if this process may write more than `freeBytes`, as root may on ext4. */
  readonly writableBytes?: number
}

/** Infinity if it is unknown. */
export function writableBytesOf(space: DiskSpace | undefined): number {
  return space?.writableBytes ?? space?.freeBytes ?? Infinity
}

/** A system error in reading a file. Node's own message names the file only if it cannot be opened. */
export class UnreadableFile extends Error {
  override readonly name = 'UnreadableFile'
  readonly file: string
  readonly code: string

  constructor(file: string, code: string, cause: Error) {
    super(`cannot read ${file} - ${cause.message}`, { cause })
    this.file = file
    this.code = code
  }
}

/** Names the file in a system error. Any other error is returned as it is. */
export function unreadable(file: string, cause: NodeJS.ErrnoException): Error {
  if (cause.code === undefined || cause instanceof UnreadableFile) return cause
  return new UnreadableFile(file, cause.code, cause)
}
