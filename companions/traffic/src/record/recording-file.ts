import {
  closeSync,
  existsSync,
  fchownSync,
  fsyncSync,
  ftruncateSync,
  openSync,
  renameSync,
  rmSync,
  statSync,
  writeSync,
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { gzipSync } from 'node:zlib'

import { strftime } from '@tsq/daemon'
import { currentIo } from '@tsq/daemon/command'

import { encodeFileHeader, type RecordingHeader } from './format/format.ts'

export interface RecordingFileOptions {
  /** `%Y %m %d %H %M %S` are replaced by the file's start time. A name ending in `.gz` is compressed. */
  readonly path: string
  readonly source: string
  readonly protocol?: 'http'
  /** Set for another program's format, whose files begin without a header. */
  readonly isBare?: boolean
  readonly filter?: string | undefined
  readonly redacted?: readonly string[]
  /** The file is rotated at this size or age; 0 for never. */
  readonly maxBytes: number
  readonly maxAgeMs: number
  /** Called instead of throwing when nothing more can be written, such as on a full disk. */
  readonly onFailure?: (error: Error) => void
}

/**
 * Writes and rotates recording files. Writes are synchronous, so a kill can truncate only the last block. A
 * block that fails is removed, and nothing is written after it.
 */
export class RecordingFile {
  readonly paths: string[] = []
  /** The error that stopped the writing. */
  failure: Error | undefined
  /** The size of all its files, and of the header that each begins with. */
  totalBytes = 0
  headerBytes = 0
  readonly #options: RecordingFileOptions
  #file: number | undefined
  #bytes = 0
  #beganMs = 0
  #syncedCount = 0

  /** @throws if the file cannot be created, or already exists */
  constructor(options: RecordingFileOptions) {
    this.#options = options
    this.#open()
  }

  readonly write = (block: Buffer): void => {
    const { onFailure } = this.#options
    if (this.failure !== undefined) {
      if (onFailure === undefined) throw this.failure
      return
    }
    try {
      this.#write(block)
    } catch (error) {
      this.failure = error as Error
      if (onFailure === undefined) throw error
      onFailure(this.failure)
    }
  }

  #write(block: Buffer): void {
    const { maxBytes, maxAgeMs, isBare = false } = this.#options
    const isFull = maxBytes > 0 && this.#bytes + block.length > maxBytes
    const isOld = maxAgeMs > 0 && Date.now() - this.#beganMs >= maxAgeMs
    // Without a header, a file that is left empty would look damaged.
    const isEmpty = isBare && this.#bytes === this.headerBytes
    if ((isFull || isOld) && !isEmpty) this.#open()
    this.#append(block)
  }

  /**
   * Syncs all files. A rotation does not, since a live capture would drop packets meanwhile.
   *
   * @throws file system errors, unless a write has failed before.
   */
  close(): void {
    this.#closeFile()
    for (; this.#syncedCount < this.paths.length; this.#syncedCount++) {
      try {
        syncIfPresent(this.paths[this.#syncedCount]!)
      } catch (error) {
        if (this.failure === undefined) throw error
      }
    }
  }

  #closeFile(): void {
    if (this.#file !== undefined) closeSync(this.#file)
    this.#file = undefined
  }

  get isEmpty(): boolean {
    return this.totalBytes === this.headerBytes
  }

  /**
   * Gives one of its closed files another content. After a failure or a crash, the file has all of the old or of the new one.
   *
   * @throws file system errors, and those of `pieces`
   */
  async replace(path: string, pieces: AsyncIterable<Buffer>): Promise<void> {
    // Hidden, so that a pattern for the recordings does not match it.
    const temporary = join(dirname(path), `.${basename(path)}.${process.pid}.tmp`)
    let growth = -statSync(path).size
    const file = openSync(temporary, 'wx', 0o600)
    try {
      try {
        giveToInvoker(file)
        for await (const piece of pieces) if (piece.length > 0) growth += this.#writeTo(file, piece)
        fsyncSync(file)
      } finally {
        closeSync(file)
      }
      renameSync(temporary, path)
    } catch (error) {
      cleanUp(() => rmSync(temporary))
      throw error
    }
    this.totalBytes += growth
    // Otherwise a power cut could bring the old content back. Windows cannot sync a folder.
    if (process.platform !== 'win32') syncIfPresent(dirname(path))
  }

  /** After a failure, so that the command can be repeated with the same name. */
  removeIfEmpty(): void {
    this.#closeFile()
    if (this.isEmpty) rmSync(this.paths[0]!, { force: true })
  }

  #open(): void {
    this.#closeFile()
    const { path, source, protocol, isBare = false, filter, redacted = [] } = this.#options
    const started = new Date()
    const named = nameFor(path, started)
    const wanted = this.paths.length === 0 ? named : this.#freeName(named)
    // Owner only: the file contains message bodies.
    this.#file = openSync(wanted, 'wx', 0o600)
    giveToInvoker(this.#file)
    this.paths.push(wanted)
    this.#bytes = 0
    this.#beganMs = started.getTime()
    const header: RecordingHeader = {
      started: started.toISOString(),
      source,
      ...(protocol === undefined ? {} : { protocol }),
      ...(filter === undefined ? {} : { filter }),
      ...(redacted.length === 0 ? {} : { redacted }),
    }
    try {
      this.#append(isBare ? Buffer.alloc(0) : encodeFileHeader(header))
    } catch (error) {
      // Without its header it is not a recording, and it would block a second attempt.
      this.#closeFile()
      this.paths.pop()
      cleanUp(() => rmSync(wanted))
      throw error
    }
    this.headerBytes = this.#bytes
  }

  /** A time pattern can repeat, as one without a date does daily. */
  #freeName(named: string): string {
    const isTaken = (name: string): boolean => this.paths.includes(name) || existsSync(name)
    let name = named
    for (let number = this.paths.length + 1; isTaken(name); number++) name = numbered(named, number)
    return name
  }

  #append(bytes: Buffer): void {
    try {
      const written = this.#writeTo(this.#file!, bytes)
      this.#bytes += written
      this.totalBytes += written
    } catch (error) {
      cleanUp(() => ftruncateSync(this.#file!, this.#bytes))
      throw error
    }
  }

  /** Returns their size in the file. */
  #writeTo(file: number, bytes: Buffer): number {
    // Concatenated gzip members are a valid gzip file.
    const written = this.#options.path.endsWith('.gz') ? gzipSync(bytes) : bytes
    for (let at = 0; at < written.length;) at += writeSync(file, written, at)
    return written.length
  }
}

/** A rotated file may have been moved away. */
function syncIfPresent(path: string): void {
  let file: number
  try {
    file = openSync(path, 'r')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return
    throw error
  }
  try {
    fsyncSync(file)
  } finally {
    closeSync(file)
  }
}

/** Runs a step after a failed write, whose error is the one to report. */
function cleanUp(step: () => void): void {
  try {
    step()
  } catch {
    // The file stays as a kill would leave it, which readers report as truncated.
  }
}

/** Under sudo, the file belongs to the user who ran it, who could not read it otherwise. */
function giveToInvoker(file: number): void {
  const { SUDO_UID: user = '', SUDO_GID: group = '' } = currentIo().env
  if (process.geteuid?.() !== 0 || !/^\d+$/.test(user)) return
  try {
    fchownSync(file, Number(user), /^\d+$/.test(group) ? Number(group) : -1)
  } catch (error) {
    // Some file systems have no owners, and the recording is good without.
    currentIo().stderr.write(`the recording stays root's: ${(error as Error).message}\n`)
  }
}

function nameFor(path: string, date: Date): string {
  return strftime(path, date, 'local', 'YmdHMS')
}

/** `a.tsqrec` becomes `a-2.tsqrec`. */
function numbered(path: string, number: number): string {
  return path.replace(/(\.[^./]+(?:\.gz)?)?$/, (ending) => `-${number}${ending}`)
}
