// Checks of LevelDB's directory: for errors that LevelDB itself would handle by discarding data, and
// for a store that has moved to PostgreSQL.

import { statSync } from 'node:fs'
import { chmod, open, readdir, rm, stat, statfs } from 'node:fs/promises'
import path from 'node:path'

import { exists, type Logger, makeFolder, putFile, StartupError } from '@tsq/daemon'
import { formatSize } from '@tsq/protocol'

const LOG = /^\d+\.log$/
const CHUNK_BYTES = 1_024 * 1_024
/** For a new manifest and log, besides the table that the old logs become. */
const SPARE_BYTES = 1_024 * 1_024
const PROBE_FILE = 'tsq-probe'
const PROBE_BYTES = 65_536
/** LevelDB ignores files whose names it does not know. */
const MIGRATED_FILE = 'MIGRATED'
/** Only the owner may change a mode, and some file systems have none. The store works all the same. */
const CANNOT_CHANGE_MODE = new Set(['EPERM', 'ENOTSUP', 'ENOSYS'])

/**
 * Creates the directory for its owner alone, or takes it from everyone else. LevelDB creates its files
 * readable by all, so only the directory protects them.
 *
 * @throws {StartupError} if it cannot be created or examined.
 */
export async function makePrivate(folder: string, logger: Logger): Promise<void> {
  try {
    const mode = statSync(folder, { throwIfNoEntry: false })?.mode
    if (mode === undefined) makeFolder(folder)
    else if ((mode & 0o077) !== 0) await chmod(folder, mode & 0o7700)
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException
    if (!CANNOT_CHANGE_MODE.has(code))
      throw new StartupError(`failed to open data-path: ${folder}: ${message}`, { cause: error })
    logger.warn(`STORE: other users may be able to read ${folder}: ${message}`)
  }
}

/**
 * Whether the directory has a database. LevelDB starts an empty one if it cannot tell, and deletes a
 * log that it cannot open or read, with the latest writes.
 *
 * @throws unless the directory is missing, or it and all its logs can be read.
 */
export async function hasReadableDatabase(folder: string): Promise<boolean> {
  const names = await readdir(folder).catch((error: NodeJS.ErrnoException): string[] => {
    if (error.code === 'ENOENT') return []
    throw error
  })
  const chunk = Buffer.allocUnsafe(CHUNK_BYTES)
  for (const name of names.filter((one) => LOG.test(one))) {
    await using log = await open(path.join(folder, name))
    while ((await log.read(chunk, 0, chunk.length)).bytesRead > 0);
  }
  return names.includes('CURRENT')
}

/** @throws unless the disk takes a write, and has room for a table as large as the logs. */
export async function checkDisk(folder: string): Promise<void> {
  let neededBytes = SPARE_BYTES
  for (const name of await readdir(folder)) {
    if (LOG.test(name)) neededBytes += (await stat(path.join(folder, name))).size
  }
  const { blocks, bavail, bsize } = await statfs(folder)
  // Some network and FUSE file systems report no size.
  if (blocks > 0 && bavail * bsize < neededBytes) {
    throw new Error(
      `${folder} needs ${formatSize(neededBytes)} of free space, and has ${formatSize(bavail * bsize)}`,
    )
  }
  const probe = path.join(folder, PROBE_FILE)
  try {
    await using file = await open(probe, 'w', 0o600)
    await file.writeFile(Buffer.alloc(PROBE_BYTES))
    await file.datasync()
  } finally {
    await rm(probe, { force: true })
  }
}

/** Keeps feeds from starting on this store, where they would take commands that PostgreSQL then lacks. */
export function markMigrated(folder: string): void {
  const text =
    'This store was moved to PostgreSQL. tsq feeds does not open it while this file exists.\n'
  putFile(path.join(folder, MIGRATED_FILE), text)
}

/** @throws {StartupError} after {@link markMigrated} */
export function checkNotMigrated(folder: string): void {
  const file = path.join(folder, MIGRATED_FILE)
  let isMigrated: boolean
  try {
    isMigrated = exists(file)
  } catch (error) {
    const text = `failed to open data-path: ${folder}: ${(error as Error).message}`
    throw new StartupError(text, { cause: error })
  }
  if (!isMigrated) return
  throw new StartupError(
    `the store in ${folder} was moved to PostgreSQL; set --postgres-url. To go back to it, without the writes since the move, delete ${file}`,
  )
}
