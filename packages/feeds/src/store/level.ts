import { StartupError } from '@tsq/daemon'
import type { ClassicLevel } from 'classic-level'

import type { Change, Entry, Range, Store } from './store.ts'

/**
 * Stands for an empty value. classic-level 3.0 never frees the 32 bytes that it takes for an empty one, and most entries of timelines are
 * empty.
 */
const EMPTY = '\0'
/** Timelines are written all over the store. With less, LevelDB rewrites its files all the time. */
const WRITE_BUFFER_BYTES = 64 * 1_024 * 1_024
/** What one trip to LevelDB's thread brings back. With its own 16 KiB, a thousand entries take five trips. */
const READ_AT_ONCE_BYTES = 256 * 1_024

export interface LevelStoreOptions {
  /** Blocks that LevelDB keeps in memory once they were read. */
  readonly cacheBytes?: number
}

/** A store in a folder, by LevelDB. */
export class LevelStore implements Store {
  readonly #database: ClassicLevel

  /**
   * Opens the folder, or makes it.
   *
   * @throws {StartupError} with a sentence for the operator, also where another process has it open
   */
  static async open(folder: string, options: LevelStoreOptions = {}): Promise<LevelStore> {
    const Level = await loadLevel()
    const database = new Level(folder, {
      writeBufferSize: WRITE_BUFFER_BYTES,
      cacheSize: options.cacheBytes ?? 64 * 1_024 * 1_024,
    })
    try {
      await database.open()
    } catch (error) {
      // Only the cause says what was wrong.
      const { cause = error } = error as Error
      const { code, message } = cause as { readonly code?: string; readonly message: string }
      const problem = code === 'LEVEL_LOCKED' ? 'it is in use by another process' : message
      throw new StartupError(`failed to open data-path: ${folder}: ${problem}`, { cause: error })
    }
    return new LevelStore(database)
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
