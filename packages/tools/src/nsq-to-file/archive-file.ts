// Hot: one file being written, from message bodies to synced bytes.

import { fdatasyncSync, fstatSync, ftruncateSync, unlinkSync, writeSync } from 'node:fs'
import type { FileHandle } from 'node:fs/promises'

import { compress, compressNow, type Compression } from './compression.ts'

const LF = 0x0a
const FIRST_BLOCK_BYTES = 65_536
/**
 * Blocks up to this size are compressed and written synchronously: handing them to another thread costs more than
 * the work.
 */
const SMALL_BLOCK_BYTES = 65_536
/** A block of this size is written without waiting for the next sync. */
const FULL_BLOCK_BYTES = 1_048_576

interface ArchiveFileSettings {
  readonly path: string
  /** Bytes already in the file, before compression. */
  readonly bytes: number
  readonly compression: Compression
  readonly gzipLevel: number
  readonly openedAtMs: number
}

/**
 * Writes message bodies, one per line. They are collected in a block; each block is compressed separately and written
 * in one call, so the file is valid between writes. Calls must not overlap. When a write or sync fails, the file is
 * cut back to its last sync and takes nothing more.
 */
export class ArchiveFile {
  readonly path: string
  readonly openedAtMs: number
  /** The uncompressed length, including the initial content and unwritten bytes. */
  bytes: number
  /** What a failed write or sync has left: nothing, exactly what was synced before, or maybe a torn end. */
  remains: 'nothing' | 'synced' | 'unknown' = 'unknown'
  readonly #handle: FileHandle
  readonly #compression: Compression
  readonly #gzipLevel: number
  #block = Buffer.allocUnsafeSlow(FIRST_BLOCK_BYTES)
  #used = 0
  /** Whether it has a compressed block: without one a compressed file is not valid. */
  #hasPiece: boolean
  #isSynced = false
  /** The size of the file at the last sync and now, unless another process has appended to it. */
  #syncedSize: number
  #size: number
  #failure: Error | undefined

  /** @param handle opened for appending; the file owns it from now on. */
  constructor(handle: FileHandle, settings: ArchiveFileSettings) {
    this.path = settings.path
    this.bytes = this.#size = this.#syncedSize = settings.bytes
    this.openedAtMs = settings.openedAtMs
    this.#handle = handle
    this.#compression = settings.compression
    this.#gzipLevel = settings.gzipLevel
    this.#hasPiece = settings.compression === 'none'
  }

  /** Whether {@link write} should be called before the next body. */
  get isFull(): boolean {
    return this.#used >= FULL_BLOCK_BYTES
  }

  /** @param body is copied. */
  append(body: Uint8Array): void {
    const end = this.#used + body.length + 1
    if (end > this.#block.length) this.#grow(end)
    this.#block.set(body, this.#used)
    this.#block[end - 1] = LF
    this.#used = end
    this.bytes += body.length + 1
  }

  /** Writes the collected bodies to the operating system. */
  async write(): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure
    if (this.#used === 0 && this.#hasPiece) return
    this.#isSynced = false
    const gathered = this.#block.subarray(0, this.#used)
    try {
      if (gathered.length <= SMALL_BLOCK_BYTES) {
        this.#writeAllNow(compressNow(gathered, this.#compression, this.#gzipLevel))
      } else {
        await this.#writeAll(await compress(gathered, this.#compression, this.#gzipLevel))
      }
    } catch (error) {
      this.#fail(error as Error)
    }
    this.#hasPiece = true
    this.#used = 0
    // A buffer that grew for a large message is replaced.
    if (this.#block.length > 2 * FULL_BLOCK_BYTES) {
      this.#block = Buffer.allocUnsafeSlow(FIRST_BLOCK_BYTES)
    }
  }

  /** When this resolves, everything appended so far survives a crash of the machine. */
  async sync(): Promise<void> {
    await this.write()
    if (this.#isSynced) return
    await this.#handle.datasync().catch((error: Error) => this.#fail(error))
    this.#syncedSize = this.#size
    this.#isSynced = true
  }

  async close(): Promise<void> {
    try {
      await this.sync()
    } finally {
      await this.#handle.close()
    }
  }

  /** Closes it without flushing, after a disk failure. None of the unsynced messages was finished. */
  async abandon(): Promise<void> {
    await this.#handle.close().catch(() => undefined)
  }

  /**
   * Removes what was written since the last sync, so that the next run does not append to a torn line
   * or to pages that the disk has dropped. Those messages are not finished, and are delivered again.
   */
  #fail(error: Error): never {
    this.#failure = error
    const { fd } = this.#handle
    try {
      // An empty file is not a valid compressed one. No other process shares a compressed file.
      if (this.#compression !== 'none' && this.#syncedSize === 0) {
        unlinkSync(this.path)
        this.remains = 'nothing'
      } else if (fstatSync(fd).size === this.#size) {
        // Another size means that the file has lines of another writer, which may have finished them.
        ftruncateSync(fd, this.#syncedSize)
        fdatasyncSync(fd)
        this.remains = this.#syncedSize === 0 ? 'nothing' : 'synced'
      }
    } catch {
      // The file stays as a kill would leave it, and the first error is the one to report.
    }
    throw error
  }

  #writeAllNow(bytes: Buffer): void {
    for (let at = 0; at < bytes.length;) {
      const count = writeSync(this.#handle.fd, bytes, at, bytes.length - at)
      at += count
      this.#size += count
    }
  }

  /**
   * One system call if the operating system takes everything at once, since another process may append to the same
   * file.
   */
  async #writeAll(bytes: Buffer): Promise<void> {
    for (let at = 0; at < bytes.length;) {
      const { bytesWritten } = await this.#handle.write(bytes, at, bytes.length - at)
      at += bytesWritten
      this.#size += bytesWritten
    }
  }

  #grow(bytes: number): void {
    const larger = Buffer.allocUnsafeSlow(Math.max(bytes, this.#block.length * 2))
    larger.set(this.#block.subarray(0, this.#used))
    this.#block = larger
  }
}
