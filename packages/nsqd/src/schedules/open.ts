// Starts the schedules of a node, with or without replication.

import { isDeepStrictEqual } from 'node:util'

import type { LogFiles } from '@tsq/broker'
import { type Coordinator, SCHEDULES_SHARD } from '@tsq/cluster'
import {
  advance,
  Catalog,
  type CatalogStore,
  changed,
  type Definition,
  pause,
  retryForever,
  type ScheduleEntry,
  SCHEDULES,
} from '@tsq/cluster/catalog'
import type { TopicName } from '@tsq/protocol'

import { DeclaredScheduleMigration } from './migrations/declared.ts'
import { DeclaredRecords, type RecordsContext } from './declared/records.ts'
import { ScheduleDirectory } from './directory.ts'
import { ScheduleError } from './error.ts'
import { FileStore } from './file-store.ts'
import { localLogs, type Logs, shardLogs } from './logs.ts'
import { Schedules, type SchedulesContext } from './schedules.ts'

/** Other nodes' notifications trigger a read, and this poll covers lost ones. */
const POLL_MS = 3_000
const SUBJECT = 'schedules'

export interface OpenContext
  extends RecordsContext, Pick<SchedulesContext, 'configured' | 'maxMsgSize' | 'maxSleepMs'> {
  readonly files: LogFiles
  readonly folder: string
}

export interface OpenSchedules {
  readonly schedules: ScheduleDirectory
  /** Resolves once nothing more is written to the data path. */
  close(): Promise<void>
}

/** @throws file system errors. */
export async function openLocal(context: OpenContext): Promise<OpenSchedules> {
  const { broker, configured } = context
  const { logger } = broker
  const { store, catalog } = await readFiles(context)
  const logs = localLogs(broker, context.address)
  const { schedules, directory, migration } = assemble(context, catalog, logs, false)
  const started = startAfter(context, schedules, async () => {
    await define(context, schedules)
    for (const { name } of unconfigured(catalog, configured)) {
      await schedules.delete({ name })
      logger.warn(`SCHEDULE(${name}): deleted, because the configuration no longer has it`)
    }
  })
  await started
  migration.request()
  for (const name of configured.keys()) {
    logger.info(`SCHEDULE(${name}): runs on this node, and on every other that is configured so`)
  }
  const close = async (): Promise<void> => {
    await Promise.all([schedules.stop(), migration.stopped()])
    await store.flushed()
  }
  return { schedules: directory, close }
}

export function openShared(context: OpenContext, coordinator: Coordinator): OpenSchedules {
  const { broker, configured, signal } = context
  const { clock, logger } = broker
  const { bus, schedules: bucket } = coordinator.transport
  const store: CatalogStore = {
    async firstFrom(revision) {
      const found = await bucket.firstFrom(revision)
      // Also for a tombstone: the shard may still have messages of a deleted schedule.
      if (found !== undefined) coordinator.useShard(SCHEDULES_SHARD)
      return found
    },
    put: (...write) => bucket.put(...write).finally(() => bus.publish(SUBJECT, Buffer.alloc(0))),
  }
  const catalog = new Catalog(store, clock, logger, SCHEDULES)
  catalog.onLoss = coordinator.catalog.onLoss
  const logs = shardLogs(broker, coordinator)
  const { schedules, directory, migration } = assemble(context, catalog, logs, true)
  // A failure is covered by the next poll, and a run or a request reports its own.
  const refresh = (): Promise<void> => catalog.refresh().catch(() => undefined)
  bus.subscribe(SUBJECT, () => void (signal.aborted || refresh()))
  void startAfter(context, schedules, async () => {
    await catalog.refresh()
    await moveToCluster(context, catalog)
    await define(context, schedules)
    for (const { name } of unconfigured(catalog, configured)) {
      logger.warn(
        `SCHEDULE(${name}): keeps running, although this node's configuration lacks it. If it is obsolete, run "tsq schedule delete ${name}"`,
      )
    }
  })
  void (async () => {
    for (;;) {
      await pause(clock, POLL_MS, signal).then(refresh)
      migration.request()
    }
  })().catch(() => undefined)
  return { schedules: directory, close: () => schedules.stop() }
}

function assemble(
  context: OpenContext,
  catalog: Catalog<ScheduleEntry>,
  logs: Logs,
  isShared: boolean,
): { schedules: Schedules; directory: ScheduleDirectory; migration: DeclaredScheduleMigration } {
  const { clock, random, logger } = context.broker
  const records = new DeclaredRecords(context)
  const migration = new DeclaredScheduleMigration(context, catalog, records)
  const isHandedOver = (entry: ScheduleEntry): boolean => {
    const mustMove = migration.mustMove(entry)
    if (mustMove) migration.request()
    return mustMove
  }
  const shared = { ...context, clock, random, logger, catalog }
  const schedules = new Schedules({ ...shared, logs, isShared, isHandedOver })
  const directory = new ScheduleDirectory({ ...shared, named: schedules, records, migration })
  return { schedules, directory, migration }
}

/** Repeats `prepare` until it succeeds, and then starts the schedules. Resolves after the first attempt. */
function startAfter(
  { broker, signal }: OpenContext,
  schedules: Schedules,
  prepare: () => Promise<void>,
): Promise<void> {
  return new Promise((resolve) => {
    const onFailure = ({ message }: Error): void => {
      broker.logger.warn(`cannot start the schedules yet - ${message}`, { about: 'cluster' })
      resolve()
    }
    void retryForever(broker.clock, signal, prepare, onFailure)
      .then(
        () => schedules.start(),
        () => undefined,
      )
      .finally(resolve)
  })
}

async function readFiles({
  files,
  folder,
  broker: { clock, logger },
}: OpenContext): Promise<{ store: FileStore; catalog: Catalog<ScheduleEntry> }> {
  const store = new FileStore(files, folder, logger)
  const catalog = new Catalog(store, clock, logger, SCHEDULES)
  await catalog.refresh()
  return { store, catalog }
}

async function define({ configured, broker }: OpenContext, schedules: Schedules): Promise<void> {
  for (const [name, definition] of configured) {
    await schedules.define({ name }, definition, true).catch((error: unknown) => {
      if (!(error instanceof ScheduleError)) throw error
      broker.logger.error(`SCHEDULE(${name}): not created - ${error.message}`)
    })
  }
}

function unconfigured(
  catalog: Catalog<ScheduleEntry>,
  configured: ReadonlyMap<string, Definition>,
): ScheduleEntry[] {
  return catalog.entries.filter(({ name, isConfigured }) => isConfigured && !configured.has(name))
}

/** Hands over the schedules that this node had before it ran with `--replicate-to`. */
async function moveToCluster(context: OpenContext, cluster: Catalog<ScheduleEntry>): Promise<void> {
  const { broker, folder } = context
  const { store, catalog } = await readFiles(context)
  for (const { run, ...local } of catalog.entries) {
    const { name } = local
    if (run && broker.find(run.topic)?.own.marks.has(name, run.id)) {
      advance(local, run, broker.clock.wallMs())
    }
    await cluster.update(
      name as TopicName,
      (entry) => entry.version === 0 && changed(Object.assign(entry, local), broker.clock.wallMs()),
    )
    if (local.isConfigured || isDeepStrictEqual(cluster.get(name)?.definition, local.definition)) {
      store.removeFile(name)
      broker.logger.info(`SCHEDULE(${name}): moved to the cluster`)
    } else {
      broker.logger.warn(
        `SCHEDULE(${name}): ignoring this node's definition in ${folder}, because the cluster has or had another`,
      )
    }
  }
}
