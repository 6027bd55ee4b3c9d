// Creates archive files and moves finished ones to the output directory. Never overwrites an existing file.

import { constants, type FileHandle, link, mkdir, open, stat, unlink } from 'node:fs/promises'
import path from 'node:path'

import type { Logger } from '@tsq/daemon'
import { named } from '@tsq/protocol/system-errors'

import { FatalError } from '../common/fatal-error.ts'
import { ArchiveFile } from './archive-file.ts'
import { type Compression } from './compression.ts'
import { withRevision } from './file-name.ts'

const FOLDER_MODE = 0o770
const FILE_MODE = 0o666
const PRIVATE_FILE_MODE = 0o600
/** Sticky and writable by all users, as the default `/tmp` is. */
const SHARED_FOLDER_BITS = 0o1002
const LF = 0x0a
/** Bounds the search for a free file name. */
const MAX_REVISIONS = 1_000_000

interface ArchiveFolderSettings {
  readonly workDir: string
  readonly outputDir: string
  /** Whether an existing file is skipped instead of appended to; always true with compression. */
  readonly isExclusive: boolean
  /** Files larger than this are skipped; 0 for no limit. */
  readonly rotateSize: number
  readonly compression: Compression
  readonly gzipLevel: number
  readonly logger: Logger
  /** `[topic/channel] `, the start of each log line. */
  readonly subject: string
}

/** An open file and its name. */
export interface OpenArchive {
  readonly file: ArchiveFile
  /** With `<REV>` in it if there can be several revisions. */
  readonly name: string
  readonly revision: number
}

export class ArchiveFolder {
  readonly #settings: ArchiveFolderSettings
  readonly #hasWorkDir: boolean
  #isOneFileSystem: Promise<void> | undefined

  constructor(settings: ArchiveFolderSettings) {
    this.#settings = settings
    this.#hasWorkDir = path.resolve(settings.workDir) !== path.resolve(settings.outputDir)
  }

  /**
   * Opens the first usable revision of a name, starting with the given one.
   *
   * @throws {FatalError} when finished files could not be moved.
   * @throws {Error} from the file system.
   */
  async open(name: string, firstRevision: number, nowMs: number): Promise<OpenArchive> {
    const { workDir, outputDir, logger, subject } = this.#settings
    if (this.#hasWorkDir) await (this.#isOneFileSystem ??= this.#checkFileSystems())
    for (let revision = firstRevision; revision < firstRevision + MAX_REVISIONS; revision++) {
      const target = path.join(workDir, withRevision(name, revision))
      if (this.#hasWorkDir && (await this.#isTaken(name, revision))) continue
      await makeFolder(path.dirname(target))
      const mode = await modeFor([target, path.join(outputDir, withRevision(name, revision))])
      const handle = await this.#openFile(target, mode)
      if (handle === undefined) continue
      const file = await this.#begin(handle, target, nowMs).catch(async (error: unknown) => {
        await handle.close()
        // It was just created, and an empty file is not a valid compressed one.
        if (this.#settings.compression !== 'none') await unlink(target).catch(() => undefined)
        throw error
      })
      if (file === undefined) continue
      logger.info(`${subject}opening ${target}`)
      return { file, name, revision }
    }
    throw new Error(`no free revision of ${path.join(workDir, name)}`)
  }

  /** Syncs and closes a file, and moves it to the output directory. */
  async finish(archive: OpenArchive): Promise<void> {
    await archive.file.close().catch(async (error: unknown) => {
      await this.abandon(archive)
      throw error
    })
    if (!this.#hasWorkDir) return
    await this.#move(archive).catch((error: Error) => {
      this.#reportLeft(archive, named(error).message)
      throw error
    })
  }

  /**
   * Closes a file after a failure. No later run moves it, and it may hold finished messages. So it
   * is moved now if it is known to be whole, and is named in the log otherwise. Never rejects.
   */
  async abandon(archive: OpenArchive): Promise<void> {
    const { file } = archive
    await file.abandon()
    if (!this.#hasWorkDir || file.remains === 'nothing') return
    if (file.remains === 'unknown') this.#reportLeft(archive, 'its end may be incomplete')
    else
      await this.#move(archive).catch((error: Error) =>
        this.#reportLeft(archive, named(error).message),
      )
  }

  #reportLeft({ file }: OpenArchive, reason: string): void {
    const { outputDir, logger, subject } = this.#settings
    logger.error(
      `${subject}${file.path} may hold finished messages, and no later run moves it to ${outputDir} - ${reason}`,
    )
  }

  async #move({ file, name, revision }: OpenArchive): Promise<void> {
    const { outputDir, logger, subject } = this.#settings
    const wanted = path.join(outputDir, withRevision(name, revision))
    logger.info(`${subject}moving finished file ${file.path} to ${wanted}`)
    for (let next = revision; next < revision + MAX_REVISIONS; next++) {
      const target = path.join(outputDir, withRevision(name, next))
      if (!(await linkNew(file.path, target))) {
        logger.warn(`${subject}destination file already exists: ${target}`)
        continue
      }
      // The new name must be durable before the old one is removed.
      await syncFolder(path.dirname(target))
      await unlink(file.path)
      if (next > revision) {
        logger.warn(`${subject}renamed finished file ${file.path} to ${target} to avoid overwrite`)
      }
      return
    }
    throw new Error(`no free revision of ${path.join(outputDir, name)}`)
  }

  /** A hard link can't cross file systems. Checked early, not when the first file is finished. */
  async #checkFileSystems(): Promise<void> {
    const devices: number[] = []
    for (const folder of [this.#settings.workDir, this.#settings.outputDir]) {
      await makeFolder(folder)
      devices.push((await stat(folder)).dev)
    }
    if (devices[0] === devices[1]) return
    throw new FatalError('--work-dir and --output-dir must be on one file system')
  }

  /**
   * Whether a finished file with this name exists already. Also creates its folder, so that finishing can't fail on
   * it.
   */
  async #isTaken(name: string, revision: number): Promise<boolean> {
    const { outputDir, logger, subject } = this.#settings
    const target = path.join(outputDir, withRevision(name, revision))
    await makeFolder(path.dirname(target))
    if (!(await exists(target))) return false
    logger.warn(`${subject}output file already exists: ${target}`)
    return true
  }

  async #openFile(target: string, mode: number): Promise<FileHandle | undefined> {
    const { isExclusive, logger, subject } = this.#settings
    const { O_APPEND, O_CREAT, O_EXCL, O_RDWR } = constants
    const flags = O_APPEND | O_CREAT | O_RDWR | (isExclusive ? O_EXCL : 0)
    try {
      return await open(target, flags, mode)
    } catch (error) {
      if (!isExclusive || codeOf(error) !== 'EEXIST') throw error
    }
    // Even an empty file is skipped: another process may just have created it.
    logger.warn(`${subject}working file already exists: ${target}`)
    return undefined
  }

  async #begin(
    handle: FileHandle,
    target: string,
    nowMs: number,
  ): Promise<ArchiveFile | undefined> {
    const { rotateSize, compression, gzipLevel, logger, subject } = this.#settings
    const { size } = await handle.stat()
    if (rotateSize > 0 && size > rotateSize) {
      await handle.close()
      return undefined
    }
    let bytes = size
    if (compression === 'none' && size > 0 && (await lastByte(handle, size)) !== LF) {
      // A killed process left a partial line. Its message was never finished, so it is redelivered.
      logger.warn(`${subject}${target} ends with an incomplete line; appending a newline`)
      await handle.write('\n')
      bytes += 1
    }
    await syncFolder(path.dirname(target))
    return new ArchiveFile(handle, {
      path: target,
      bytes,
      compression,
      gzipLevel,
      openedAtMs: nowMs,
    })
  }
}

/** A folder's owner decides who may read the files in it, but a folder that all users share protects nothing. */
async function modeFor(places: readonly string[]): Promise<number> {
  for (const place of places) {
    const { mode } = await stat(path.dirname(place))
    if ((mode & SHARED_FOLDER_BITS) === SHARED_FOLDER_BITS) return PRIVATE_FILE_MODE
  }
  return FILE_MODE
}

async function lastByte(handle: FileHandle, size: number): Promise<number | undefined> {
  const { buffer, bytesRead } = await handle.read(Buffer.alloc(1), 0, 1, size - 1)
  return bytesRead === 1 ? buffer[0] : undefined
}

/** Creates a folder and its parents durably. */
async function makeFolder(folder: string): Promise<void> {
  const missing: string[] = []
  for (let at = folder; !(await exists(at)); at = path.dirname(at)) missing.unshift(at)
  for (const one of missing) {
    await mkdir(one, FOLDER_MODE).catch((error: unknown) => {
      if (codeOf(error) !== 'EEXIST') throw error
    })
    await syncFolder(path.dirname(one))
  }
}

/** Syncs a folder's entries to disk, if the file system supports it. */
async function syncFolder(folder: string): Promise<void> {
  const handle = await open(folder, 'r')
  try {
    await handle.sync()
  } catch (error) {
    if (!['EINVAL', 'ENOTSUP', 'EISDIR'].includes(codeOf(error))) throw error
  } finally {
    await handle.close()
  }
}

/** Creates a hard link. @returns false if the target exists. */
async function linkNew(from: string, to: string): Promise<boolean> {
  try {
    await link(from, to)
    return true
  } catch (error) {
    if (codeOf(error) === 'EEXIST') return false
    throw error
  }
}

async function exists(file: string): Promise<boolean> {
  try {
    await stat(file)
    return true
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return false
    throw error
  }
}

function codeOf(error: unknown): string {
  return error instanceof Error && 'code' in error ? String(error.code) : ''
}
