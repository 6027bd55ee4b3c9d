import path from 'node:path'

import type { Steps } from '../base/steps.ts'
import type { LogContext } from './context.ts'
import { isAbsent } from './disk/absence.ts'
import { DRAFT_SUFFIX } from './disk/segment.ts'
import type { DiskSpace, LogFiles, OpenMode } from './files.ts'

/** Named like a draft, so that a start removes it and a backup omits it. */
const PROBE_FILE = `probe${DRAFT_SUFFIX}`
const PROBE = Buffer.alloc(1)

type Done = (error: Error | null) => void
type ReadDone = (error: Error | null, bytesRead: number) => void

/**
 * The handle through which one incarnation of a topic reaches its files. A topic that is created again has the same file names, so
 * a revoked handle behaves as if the folder were gone for good: a late callback cannot touch the files of a successor.
 */
export class TopicFiles implements LogFiles {
  /** The shared context, with open files and retries that belong to this handle. */
  readonly context: LogContext
  /** These exist if the file system has them. */
  readonly sizeAt?: NonNullable<LogFiles['sizeAt']>
  readonly writevAt?: NonNullable<LogFiles['writevAt']>
  readonly syncFolderLater?: NonNullable<LogFiles['syncFolderLater']>
  /** Cancels other work that is pending for this handle. */
  onRevoked: () => void = () => undefined
  readonly #files: LogFiles
  readonly #replacements = new Set<Steps<void>>()
  #isRevoked = false

  constructor(shared: LogContext) {
    const { files } = shared.openFiles
    this.#files = files
    this.context = {
      ...shared,
      openFiles: shared.openFiles.through(this),
      retryQueue: shared.retryQueue.scope(),
    }
    if (files.sizeAt !== undefined) this.sizeAt = files.sizeAt.bind(files)
    if (files.writevAt !== undefined) {
      this.writevAt = (descriptor, buffers, position): number =>
        files.writevAt!(descriptor, buffers, position)
    }
    if (files.syncFolderLater !== undefined) {
      this.syncFolderLater = (folder, done): void => {
        if (this.#isRevoked) done(revokedError(folder))
        else files.syncFolderLater!(folder, done)
      }
    }
  }

  /** Closes the open files, and cancels retries and unfinished replacements. */
  revoke(): void {
    this.#isRevoked = true
    this.onRevoked()
    this.context.retryQueue.revoke()
    this.context.openFiles.forgetAll()
    for (const steps of this.#replacements) {
      try {
        steps.return()
      } catch {
        // Its temporary file is removed with the folder, or overwritten by the next replacement.
      }
    }
  }

  /** Writes and removes a file in the topic's folder, unless the topic is gone. @throws file system errors. */
  probe(folder: string): void {
    if (this.#isRevoked) return
    const files = this.#files
    const file = path.join(folder, PROBE_FILE)
    // The next segment brings a removed folder back.
    if (files.list(folder).length === 0 && isAbsent(files, file)) return
    const descriptor = files.open(file, 'append')
    try {
      files.writev(descriptor, [PROBE])
    } finally {
      files.close(descriptor)
      files.remove(file)
    }
  }

  #check(file: string): void {
    if (this.#isRevoked) throw revokedError(file)
  }

  // ---- By name --------------------------------------------------------------------------------------------------

  makeFolder(folder: string): void {
    this.#check(folder)
    this.#files.makeFolder(folder)
  }

  list(folder: string): string[] {
    this.#check(folder)
    return this.#files.list(folder)
  }

  open(file: string, mode: OpenMode): number {
    this.#check(file)
    return this.#files.open(file, mode)
  }

  syncFolder(folder: string): void {
    this.#check(folder)
    this.#files.syncFolder(folder)
  }

  readWhole(file: string): Buffer | undefined {
    this.#check(file)
    return this.#files.readWhole(file)
  }

  replace(file: string, content: Uint8Array, sync: boolean): void {
    this.#check(file)
    this.#files.replace(file, content, sync)
  }

  rename(from: string, to: string): void {
    this.#check(from)
    this.#files.rename(from, to)
  }

  remove(file: string): void {
    this.#check(file)
    this.#files.remove(file)
  }

  removeFolder(folder: string): void {
    this.#check(folder)
    this.#files.removeFolder(folder)
  }

  *replaceInSteps(file: string, parts: readonly Uint8Array[], sync: boolean): Steps<void> {
    this.#check(file)
    const steps = this.#files.replaceInSteps(file, parts, sync)
    this.#replacements.add(steps)
    try {
      yield* steps
    } finally {
      this.#replacements.delete(steps)
    }
    this.#check(file)
  }

  removeLater(file: string, done: Done): void {
    if (this.#isRevoked) done(revokedError(file))
    else this.#files.removeLater(file, done)
  }

  removeFolderLater(folder: string): void {
    if (!this.#isRevoked) this.#files.removeFolderLater(folder)
  }

  space(folder: string): DiskSpace | undefined {
    return this.#files.space?.(folder)
  }

  // ---- By descriptor, which cannot refer to a successor's file --------------------------------------------------

  close(descriptor: number): void {
    this.#files.close(descriptor)
  }

  size(descriptor: number): number {
    return this.#files.size(descriptor)
  }

  writev(descriptor: number, buffers: readonly Uint8Array[]): number {
    return this.#files.writev(descriptor, buffers)
  }

  read(descriptor: number, target: Uint8Array, length: number, position: number): number {
    return this.#files.read(descriptor, target, length, position)
  }

  readLater(
    descriptor: number,
    target: Uint8Array,
    length: number,
    position: number,
    done: ReadDone,
  ): void {
    this.#files.readLater(descriptor, target, length, position, done)
  }

  truncate(descriptor: number, bytes: number): void {
    this.#files.truncate(descriptor, bytes)
  }

  sync(descriptor: number): void {
    this.#files.sync(descriptor)
  }

  syncLater(descriptor: number, done: Done): void {
    this.#files.syncLater(descriptor, done)
  }

  closeLater(descriptor: number): void {
    if (this.#files.closeLater === undefined) this.#files.close(descriptor)
    else this.#files.closeLater(descriptor)
  }
}

function revokedError(file: string): Error {
  const message = `ENOENT: the topic of ${file} is closed or deleted`
  return Object.assign(new Error(message), { code: 'ENOENT' })
}
