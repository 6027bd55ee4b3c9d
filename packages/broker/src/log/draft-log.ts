import type { Clock } from '../time/clock.ts'
import { ChunkPool } from './memory/chunk-pool.ts'
import type { LogContext } from './context.ts'
import { DiskHealth } from './disk/disk-health.ts'
import { LogMetrics } from './metrics.ts'
import type { LogFiles } from './files.ts'
import { DiskRetryQueue } from './disk/disk-retry-queue.ts'
import { Limiter } from './disk/limiter.ts'
import {
  FILE_SYNCS_PER_SECOND,
  PacedSyncs,
  SUCCESSOR_SYNCS_PER_SECOND,
} from './sync/paced-syncs.ts'
import { OpenFiles } from './disk/open-files.ts'
import { TopicLog } from './topic-log.ts'
import { SILENT_LOGGER } from '../base/logger.ts'

const TAIL_BYTES = 4 * 1024 * 1024
const OPEN_FILES = 16

/**
 * Opens a log that does not belong to a broker yet. The caller must commit, and check `failure` after each commit.
 *
 * @param folder of the topic. It must exist.
 */
export function openDraftLog(
  folder: string,
  shared: { files: LogFiles; clock: Clock; maxBytesPerFile: number },
): TopicLog {
  const events = {
    onAcked: (): void => undefined,
    onFailed: (): void => undefined,
    onDiskRead: (): void => undefined,
    logger: SILENT_LOGGER,
  }
  return new TopicLog(folder, draftContext(shared), events)
}

/** The context for logs that do not belong to a broker yet. */
export function draftContext(shared: {
  files: LogFiles
  clock: Clock
  maxBytesPerFile: number
}): LogContext {
  const { files, clock, maxBytesPerFile } = shared
  return {
    pool: new ChunkPool(TAIL_BYTES),
    openFiles: new OpenFiles(files, OPEN_FILES),
    clock,
    metrics: new LogMetrics(),
    // The caller stops at the first failure, so the disk is never probed.
    disk: new DiskHealth(clock, () => undefined),
    retryQueue: new DiskRetryQueue(clock),
    fileSyncs: new PacedSyncs(clock, new Limiter(1), FILE_SYNCS_PER_SECOND),
    successorSyncs: new PacedSyncs(clock, new Limiter(1), SUCCESSOR_SYNCS_PER_SECOND),
    options: {
      ackAfter: 'write',
      maxBytesPerFile,
      syncEvery: Number.MAX_SAFE_INTEGER,
      syncTimeoutMs: 60_000,
      tailBytes: TAIL_BYTES,
    },
  }
}
