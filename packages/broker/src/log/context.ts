import type { Clock } from '../time/clock.ts'
import type { ChunkPool } from './memory/chunk-pool.ts'
import type { BlockingSyncs } from './disk/blocking-syncs.ts'
import type { DiskHealth, FolderProbe } from './disk/disk-health.ts'
import type { LogMetrics } from './metrics.ts'
import type { DiskRetryQueue } from './disk/disk-retry-queue.ts'
import type { OpenFiles } from './disk/open-files.ts'
import type { PacedSyncs } from './sync/paced-syncs.ts'
import type { Logger } from '../base/logger.ts'

export type AckAfter = 'memory' | 'write' | 'fsync'

export interface LogOptions {
  /** For logs whose topic asks for no level of durability. */
  readonly ackAfter: AckAfter
  /** A segment that has reached this size is sealed. */
  readonly maxBytesPerFile: number
  /** How many messages are written before they are synced. */
  readonly syncEvery: number
  readonly syncTimeoutMs: number
  /** How much memory the tail of one topic may hold. */
  readonly tailBytes: number
  /** Whether the logs are copies that are rebuilt after a crash, so that nothing has to be synced. */
  readonly isRebuilt?: boolean
  /** Whether the files exist only in memory, so that no topic can be durable. */
  readonly isInMemory?: boolean
  readonly padding?: PaddingOptions | undefined
}

/** When and by how much a segment is padded; see `disk/padder.ts`. */
export interface PaddingOptions {
  /** How many writes in a row must have been small and synced one by one. */
  readonly afterWrites: number
  readonly stepBytes: number
}

/** What all logs of a broker share. */
export interface LogContext {
  /** Whether the folder at a topic's path is still that topic's. @throws file system errors. */
  readonly isOwnFolder?: () => boolean
  /** For a topic's folder. Pass it to `disk.failed`. */
  readonly probeFolder?: FolderProbe
  /** Makes the name of a topic's folder durable, unless it is. @throws file system errors. */
  readonly syncFolderName?: () => void
  readonly pool: ChunkPool
  readonly openFiles: OpenFiles
  readonly clock: Clock
  readonly metrics: LogMetrics
  readonly disk: DiskHealth
  readonly retryQueue: DiskRetryQueue
  /** Syncs checkpoints and other replaced files. */
  readonly fileSyncs: PacedSyncs
  /** Syncs the successors of moved messages. Checkpoints wait for these, so they have their own queue. */
  readonly successorSyncs: PacedSyncs
  /** Only with `--blocking-sync`. */
  readonly blockingSyncs?: BlockingSyncs | undefined
  readonly options: LogOptions
}

/**
 * The context for a log of records. No client waits for a record, and a checkpoint syncs those that
 * it depends on, so the level `synced` would only add a sync to every turn.
 */
export function withoutSyncedAcks(context: LogContext): LogContext {
  if (context.options.ackAfter !== 'fsync') return context
  return { ...context, options: { ...context.options, ackAfter: 'write' } }
}

export interface LogEvents {
  /** A sync has ended, so more publishes are acknowledged or have failed. Never called within a turn. */
  onAcked(): void
  /**
   * The publishes of the messages `from`…`to` (exclusive) have failed.
   *
   * @param syncError set if this process has written them, and only their sync has failed.
   */
  onFailed(from: number, to: number, syncError?: Error): void
  /** Requested messages have been read from disk, or turned out to be lost. */
  onDiskRead(): void
  /** Set if the log is a copy that can be made again. It is then called for damage, which loses nothing. */
  readonly onDamagedCopy?: ((file: string) => void) | undefined
  readonly logger: Logger
}
