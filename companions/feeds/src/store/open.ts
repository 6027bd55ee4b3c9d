import path from 'node:path'

import { ignoreInGit, type Logger, silentLogger, StartupError, withDefaults } from '@tsq/daemon'

import type { Coordinator } from '../cluster/coordinator.ts'
import { ElectedWriter } from '../cluster/elected-writer.ts'
import { SoleWriter } from '../cluster/sole-writer.ts'
import { type FeedsOptions, feedsOptions, STORE_FOLDER } from '../options.ts'
import { identify } from '../queue/ownership.ts'
import { upgrade } from './format.ts'
import { checkDisk, checkNotMigrated, makePrivate } from './level-folder.ts'
import { LevelStore } from './level.ts'
import { PostgresStore } from './postgres.ts'
import { RecoveringStore } from './recovering.ts'
import type { Store } from './store.ts'

/** Opens the store that the options ask for. @throws {StartupError} */
export async function openStore(
  given: Partial<FeedsOptions>,
  logger: Logger = silentLogger(),
): Promise<Store> {
  const options = withDefaults(feedsOptions, given)
  const { postgresUrl, dataPath } = options
  if (postgresUrl !== '') return PostgresStore.open(postgresUrl, logger)
  const folder = path.resolve(dataPath, STORE_FOLDER)
  checkNotMigrated(folder)
  await makePrivate(folder, logger)
  ignoreInGit(folder)
  const cacheBytes = readCacheBytes(options)
  const source = {
    checkDisk: () => checkDisk(folder),
    reopen: () => LevelStore.open(folder, { cacheBytes, mustExist: true }),
  }
  const store = await LevelStore.open(folder, { cacheBytes })
  return new RecoveringStore(store, source, logger)
}

export interface OpenedStore {
  readonly coordinator: Coordinator
  /** The id that its commands and jobs carry. */
  readonly workId: string
}

/** Opens the store, upgrades its format and prepares to write to it. @throws {StartupError} */
export async function openCoordinator(options: FeedsOptions, logger: Logger): Promise<OpenedStore> {
  const store = await openStore(options, logger)
  try {
    await upgrade(store, logger)
    const workId = await identify(store)
    if (!(store instanceof PostgresStore)) return { coordinator: new SoleWriter(store), workId }
    const { topicPrefix, realtimeAddress } = options
    const coordinator = await ElectedWriter.open(store, {
      topicPrefix,
      hasRealtime: realtimeAddress !== '',
      logger,
    })
    return { coordinator, workId }
  } catch (error) {
    await store.close()
    if (error instanceof StartupError) throw error
    throw new StartupError(`failed to open the feeds store: ${(error as Error).message}`, {
      cause: error,
    })
  }
}

/** Half of `--cache-size` is for LevelDB's block cache, and half for the read cache. */
export function readCacheBytes({ cacheMebibytes }: FeedsOptions): number {
  return (cacheMebibytes * 1_024 * 1_024) / 2
}
