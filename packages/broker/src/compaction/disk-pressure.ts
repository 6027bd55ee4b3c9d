import { isFromNewName, isFromSync, isOverQuota } from '@tsq/protocol/system-errors'

import type { Logger } from '../base/logger.ts'
import type { LogContext } from '../log/context.ts'
import type { RefusedWrite } from '../log/disk/disk-health.ts'
import { writableBytesOf } from '../log/files.ts'
import type { CompactedPart } from './compacted-part.ts'
import type { Compactor } from './compactor.ts'
import type { DiskReserve } from './disk-reserve.ts'

/** Free space is checked after a quarter of it has been written, within these limits. */
const MIN_CHECK_BYTES = 64 * 1024
const MAX_CHECK_BYTES = 16 * 1024 * 1024
/** After an attempt that freed nothing, the next waits this multiple of that attempt's time. */
const BACKOFF_FACTOR = 20
/** A file system may refuse writes with this much free space. XFS keeps a few hundred KiB. */
const UNUSABLE_BYTES = 1024 * 1024
const WARN_INTERVAL_MS = 60_000
const LOST_IDS =
  'A restart will forget the ids of these messages, although dedupe_for has not passed'

interface PressureHost {
  readonly logContext: LogContext
  readonly compactor: Compactor
  readonly reserve: DiskReserve
  readonly logger: Logger
}

/** Discards the oldest segment of finished records in these logs. Returns whether there was one. */
export function discardOldestRecords(parts: readonly CompactedPart[], cause: string): boolean {
  let oldest: CompactedPart['kept']
  for (const { kept } of parts) {
    if (kept !== undefined && kept.expendableMs < (oldest?.expendableMs ?? Infinity)) oldest = kept
  }
  oldest?.discardOldest(cause)
  return oldest !== undefined
}

/** Frees space on a disk that is nearly or completely full. */
export class DiskPressure {
  readonly #dataPath: string
  readonly #context: LogContext
  readonly #compactor: Compactor
  readonly #reserve: DiskReserve
  readonly #logger: Logger
  #bytesUntilCheck = 0
  #nextAttemptMs = 0
  /** When each topic may be named in the log again. */
  readonly #nextWarningMs = new WeakMap<CompactedPart, number>()

  constructor(dataPath: string, { logContext, compactor, reserve, logger }: PressureHost) {
    this.#dataPath = dataPath
    this.#context = logContext
    this.#reserve = reserve
    this.#compactor = compactor
    this.#logger = logger
  }

  /** Compacts before the disk is full, since a rewrite needs room itself. Hot: runs for every commit. */
  beforeWrite(bytes: number): void {
    this.#bytesUntilCheck -= bytes
    if (this.#bytesUntilCheck > 0) return
    const { clock, openFiles, options } = this.#context
    const space = openFiles.files.space?.(this.#dataPath)
    const freeBytes = writableBytesOf(space) - bytes
    this.#bytesUntilCheck = Math.min(Math.max(freeBytes / 4, MIN_CHECK_BYTES), MAX_CHECK_BYTES)
    if (space === undefined) return
    const wantedBytes = Math.min(options.maxBytesPerFile * 0.75, space.totalBytes / 3) - freeBytes
    const startMs = clock.now()
    if (wantedBytes > 0 && startMs >= this.#nextAttemptMs && !this.#reclaim(wantedBytes)) {
      this.#nextAttemptMs = clock.now() + (clock.now() - startMs) * BACKOFF_FACTOR
    }
    if (freeBytes < this.#reserve.bytes) this.#reserve.check()
  }

  /** Frees space for a write, and returns whether it did. Finished records, and then history, are deleted as a last resort. */
  makeRoom(refused?: RefusedWrite): boolean {
    if (refused !== undefined && this.#isPoolFull(refused)) return false
    const hadDraft = this.#compactor.hasTask
    return (
      this.#reclaim(this.#context.options.maxBytesPerFile) ||
      hadDraft ||
      ((refused === undefined || this.#lacksBlocks(refused)) &&
        (discardOldestRecords(this.#compactor.topics, 'the disk is full') ||
          this.#deleteOldestHistory()))
    )
  }

  /**
   * `ENOSPC` alone does not show that blocks are short: a volume without inodes and a thin volume
   * whose pool is full report it too. Root's reserved blocks do not count, since they may be what
   * was refused.
   *
   * A quota does not appear in the free space. If it has refused a new name, it may be a quota of
   * inodes, so only a refused write to an existing file counts.
   */
  #lacksBlocks({ error, bytes }: RefusedWrite): boolean {
    if (isOverQuota(error))
      return !isFromNewName(error) || this.#compactor.ballast?.isOverQuota() === true
    const space = this.#context.openFiles.files.space?.(this.#dataPath)
    return space !== undefined && space.freeBytes < bytes + UNUSABLE_BYTES
  }

  /**
   * Whether a sync has failed although the volume has free blocks, as when the pool beneath a thin
   * volume is full. Compaction would copy segments in every attempt, and fail to sync them too.
   */
  #isPoolFull(refused: RefusedWrite): boolean {
    if (!isFromSync(refused.error)) return false
    const isMeasured = this.#context.openFiles.files.space?.(this.#dataPath) !== undefined
    return isMeasured && !this.#lacksBlocks(refused)
  }

  #reclaim(wantedBytes: number): boolean {
    const { topics } = this.#compactor
    const usedBytes = (): number => topics.reduce((sum, { log }) => sum + log.diskBytes, 0)
    const before = usedBytes()
    for (const topic of topics) topic.deleteUnneeded()
    const leftBytes = wantedBytes - (before - usedBytes())
    if (leftBytes > 0) this.#compactor.reclaim(leftBytes)
    return usedBytes() < before
  }

  /** Deletes one segment of history, the oldest of all topics. Returns whether there was one. */
  #deleteOldestHistory(): boolean {
    let oldest: CompactedPart | undefined
    let oldestMs = Infinity
    let kept: CompactedPart | undefined
    for (const topic of this.#compactor.topics) {
      // A topic with damaged settings keeps everything, since its retention is unknown.
      if (topic.settings.isDamaged) continue
      if (topic.cleaner.isNeededForDedupe) {
        kept = topic
        continue
      }
      const { sinceMs } = topic.cleaner
      if (sinceMs >= oldestMs || !topic.cleaner.hasFinishedHistory) continue
      oldest = topic
      oldestMs = sinceMs
    }
    if (oldest === undefined) {
      if (kept === undefined) return false
      this.#warn(
        kept,
        `DISK: full, but partitioned topic ${kept.name} keeps its finished messages for dedupe_for. Add space or lower that setting`,
      )
      return false
    }
    const { cleaner, retention, saver } = oldest
    // The record of the loss precedes the deletion if it fits, so that a crash does not hide it.
    retention.recordEarlyDeletion(oldestMs)
    const isSaved = saver.trySaveState()
    cleaner.discardOldest()
    if (!isSaved) saver.trySaveState()
    const until = new Date(oldestMs).toISOString()
    const effect = retention.earlyDeletion?.losesIds === true ? `. ${LOST_IDS}` : ''
    this.#warn(
      oldest,
      `DISK: full, deleting the history of topic ${oldest.name} up to ${until}${effect}`,
    )
    return true
  }

  #warn(topic: CompactedPart, text: string): void {
    const now = this.#context.clock.now()
    if (now < (this.#nextWarningMs.get(topic) ?? 0)) return
    this.#nextWarningMs.set(topic, now + WARN_INTERVAL_MS)
    this.#logger.warn(text, { about: 'disk' })
  }
}
