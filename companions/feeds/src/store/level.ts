import { StartupError } from '@tsq/daemon'
import type { ClassicLevel } from 'classic-level'

import { hasReadableDatabase } from './level-folder.ts'
import type { Change, Entry, Range, Store } from './store.ts'

/**
 * Stored instead of an empty value. classic-level 3.0 leaks 32 bytes for each empty value, and most timeline entries
 * are empty.
 */
const EMPTY = '\0'
/** Fan-out writes all over the key space. With a smaller buffer, LevelDB compacts constantly. */
const WRITE_BUFFER_BYTES = 64 * 1_024 * 1_024
/** Bytes per call to LevelDB's thread. With the default of 16 KiB, a thousand entries take five calls. */
const READ_AT_ONCE_BYTES = 256 * 1_024

export interface LevelStoreOptions {
  /** The size of LevelDB's block cache. */
  readonly cacheBytes?: number
  /** Fails instead of creating an empty store. */
  readonly mustExist?: boolean
}

/** A store in a LevelDB directory. It must not be written after a failed write: see `RecoveringStore`. */
export class LevelStore implements Store {
  readonly #database: ClassicLevel

  /**
   * Opens the directory, and creates it if necessary.
   *
   * @throws {StartupError} also if another process has it open
   */
  static async open(folder: string, options: LevelStoreOptions = {}): Promise<LevelStore> {
    const Level = await loadLevel()
    try {
      const exists = await hasReadableDatabase(folder)
      const database = new Level(folder, {
        createIfMissing: !exists && options.mustExist !== true,
        writeBufferSize: WRITE_BUFFER_BYTES,
        cacheSize: options.cacheBytes ?? 64 * 1_024 * 1_024,
      })
      await database.open()
      return new LevelStore(database)
    } catch (error) {
      // The details are in the cause.
      const { cause = error } = error as Error
      const { code, message } = cause as { readonly code?: string; readonly message: string }
      const problem = code === 'LEVEL_LOCKED' ? 'it is in use by another process' : message
      throw new StartupError(`failed to open data-path: ${folder}: ${problem}`, { cause: error })
    }
  }

  private constructor(database: ClassicLevel) {
    this.#database = database
  }

  async get(keys: readonly string[]): Promise<(string | undefined)[]> {
    const values = await this.#database.getMany([...keys])
    return values.map((value) => (value === EMPTY ? '' : value))
  }

  async range({ after, before, limit, isBackward = false }: Range): Promise<Entry[]> {
    const range = {
      gt: after,
      lt: before,
      limit,
      reverse: isBackward,
      highWaterMarkBytes: READ_AT_ONCE_BYTES,
    }
    const entries = await this.#database.iterator(range).all()
    for (const entry of entries) if (entry[1] === EMPTY) entry[1] = ''
    return entries
  }

  async write(changes: readonly Change[]): Promise<void> {
    if (changes.length === 0) return
    // An array of operations costs four times as much.
    const batch = this.#database.batch()
    for (const [key, value] of changes) {
      if (value === undefined) batch.del(key)
      else batch.put(key, value === '' ? EMPTY : value)
    }
    await batch.write({ sync: true })
  }

  close(): Promise<void> {
    return this.#database.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/** Loaded on demand, because the native addon does not exist for every platform. */
async function loadLevel(): Promise<typeof ClassicLevel> {
  try {
    return (await import('classic-level')).ClassicLevel
  } catch (error) {
    throw new StartupError(
      `cannot load LevelDB on ${process.platform}-${process.arch}; use --postgres-url instead (${String(error)})`,
      { cause: error },
    )
  }
}
