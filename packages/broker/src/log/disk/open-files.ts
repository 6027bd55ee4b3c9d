import { guarded, type OnDefect, rethrow } from '../../base/assert.ts'
import type { Clock } from '../../time/clock.ts'
import type { LogFiles, OpenMode } from '../files.ts'
import { Limiter } from './limiter.ts'

/** Each read holds a descriptor and a chunk until it is done. After a restart, every topic may want one at once. */
const MAX_BLOCK_READS = 16

/** An open file. `descriptor` is valid while `isOpen`. Pin the file to use it beyond the current call. */
export interface OpenFile {
  readonly file: string
  readonly descriptor: number
  /** The file system that the descriptor belongs to. */
  readonly files: LogFiles
  isOpen: boolean
  pins: number
  lastUse: number
}

/**
 * Keeps the number of open segment files of the process under a limit. The least recently used ones are closed, and
 * opened again when they are needed.
 */
export class OpenFiles {
  readonly files: LogFiles
  blockReads = new Limiter(MAX_BLOCK_READS)
  /** One at a time, so that they leave threads for the syncs that publishers wait for. */
  backgroundSyncs = new Limiter(1)
  readonly #onDefect: OnDefect
  /** By mode and name. */
  readonly #open = new Map<string, OpenFile>()
  /** The open files of all views, and where each is listed. */
  #all = new Map<OpenFile, { readonly view: OpenFiles; readonly key: string }>()
  /** Also shared by all views. */
  #shared = { limit: 0, uses: 0 }
  /** The reads and syncs in progress on all views, oldest first. */
  #pending = new Set<{ readonly sinceMs: number }>()
  readonly #clock: Pick<Clock, 'now'> | undefined

  /** @param clock needed for {@link stalledMs}. */
  constructor(
    files: LogFiles,
    limit: number,
    onDefect: OnDefect = rethrow,
    clock?: Pick<Clock, 'now'>,
  ) {
    this.#clock = clock
    this.files = files
    this.#onDefect = onDefect
    this.setLimit(limit)
  }

  /** Closes the files above it, except pinned ones. */
  setLimit(limit: number): void {
    this.#shared.limit = Math.max(limit, 8)
    if (this.#all.size > this.#shared.limit) this.#closeOldest()
  }

  /** A view that opens files through `files`. It shares the limit, but no open file. */
  through(files: LogFiles): OpenFiles {
    const view = new OpenFiles(files, this.#shared.limit, this.#onDefect, this.#clock)
    view.#pending = this.#pending
    view.#all = this.#all
    view.#shared = this.#shared
    view.blockReads = this.blockReads
    view.backgroundSyncs = this.backgroundSyncs
    return view
  }

  /** For how long the oldest read or sync in progress has had no answer; 0 if there is none. */
  get stalledMs(): number {
    const [oldest] = this.#pending
    return oldest === undefined ? 0 : (this.#clock?.now() ?? 0) - oldest.sinceMs
  }

  get count(): number {
    return this.#all.size
  }

  /**
   * Opens a file, unless it is open. A file that is open for writing can also be read, but not the reverse: opening
   * for writing would create a file that was deleted.
   *
   * @param previous what the last call for this file returned. Saves the look-up.
   */
  use(file: string, mode: OpenMode, previous?: OpenFile): OpenFile {
    if (previous?.isOpen === true && previous.file === file) {
      previous.lastUse = ++this.#shared.uses
      return previous
    }
    const key = `${mode} ${file}`
    let open = this.#open.get(key)
    if (mode === 'read') open ??= this.#open.get(`append ${file}`)
    if (open === undefined) {
      if (this.#all.size >= this.#shared.limit) this.#closeOldest()
      const descriptor = this.files.open(file, mode)
      open = { file, descriptor, files: this.files, isOpen: true, pins: 0, lastUse: 0 }
      this.#open.set(key, open)
      this.#all.set(open, { view: this, key })
    }
    open.lastUse = ++this.#shared.uses
    return open
  }

  /** Closes a file in all modes, as soon as it is not pinned. */
  forget(file: string): void {
    for (const mode of ['append', 'read', 'update']) this.#forget(`${mode} ${file}`)
  }

  /** Like {@link forget}, for all files of this view. */
  forgetAll(): void {
    for (const key of this.#open.keys()) this.#forget(key)
  }

  #forget(key: string): void {
    const open = this.#open.get(key)
    if (open === undefined) return
    this.#open.delete(key)
    this.#all.delete(open)
    open.isOpen = false
    if (open.pins === 0) this.#close(open)
  }

  /** Pins the file until the returned callback is called. What `done` throws does not end the process. */
  pinUntil<Args extends unknown[]>(
    open: OpenFile,
    done: (...args: Args) => void,
  ): (...args: Args) => void {
    const call = { sinceMs: this.#clock?.now() ?? 0 }
    this.#pending.add(call)
    open.pins += 1
    return guarded((...args: Args) => {
      this.#pending.delete(call)
      open.pins -= 1
      if (open.pins === 0 && !open.isOpen) this.#close(open)
      done(...args)
    }, this.#onDefect)
  }

  #close(open: OpenFile): void {
    try {
      open.files.close(open.descriptor)
    } catch {
      // The descriptor is free in any case. Whether the content was written is found out by syncing.
    }
  }

  #closeOldest(): void {
    const idle = [...this.#all].filter(([open]) => open.pins === 0)
    idle.sort(([a], [b]) => a.lastUse - b.lastUse)
    const excess = this.#all.size - Math.floor((this.#shared.limit * 7) / 8)
    for (const [, { view, key }] of idle.slice(0, excess)) view.#forget(key)
  }
}
