import path from 'node:path'

import { TimeSlicer } from '@tsq/broker'

import { LIMITS } from '../../replication/compaction/due.ts'
import type { StreamIndex } from '../../replication/stream/stream-index.ts'
import { DRAFT_FOLDER, type ReadLog } from '../../replication/reading/reader.ts'
import { StreamRestore } from '../../replication/term/stream-restore.ts'
import type { ShardContext } from './context.ts'
import { CHECK_FILES_MS } from './times.ts'
import type { Claim } from '../../replication/term/claim.ts'
import { StandbyFiles } from './standby/standby-files.ts'

/** Takes over the files of a former standby, whether or not they are complete. */
export interface CopyKeeper {
  add(folder: string): void
  addScratch(folder: string): void
}

/** Restores a shard's stream to a data path of its own: `<shard>-<key of the stream>-<random>`. */
export class LocalCopy extends StreamRestore {
  readonly shard: number
  /** Distinguishes the stream from a later one with the same name. */
  override readonly key: string
  /** The records below this number have been read, or are being read. */
  end = 0
  /**
   * Whether the copy's files are so much larger than the stream that it is better to read the
   * stream again.
   */
  isBloated = false
  readonly #context: ShardContext
  readonly #stopping: AbortController
  readonly #slicer: TimeSlicer
  readonly #standby: StandbyFiles | undefined
  #purged = 0
  #checkedMs: number

  /** @param followed for a standby, the random id of the term that the standby follows. */
  constructor(shard: number, key: string, context: ShardContext, followed?: string) {
    const suffix = Math.floor(context.broker.random() * 2 ** 32).toString(16)
    const folder = path.join(context.folder, `${shard}-${key}-${suffix}`)
    const stopping = new AbortController()
    super(context, String(shard), folder, stopping.signal)
    this.shard = shard
    this.key = key
    this.#context = context
    this.#stopping = stopping
    this.#slicer = new TimeSlicer(context.clock, stopping.signal)
    this.#checkedMs = context.clock.now()
    if (followed === undefined) return
    const standby = new StandbyFiles(context, this.stream, followed)
    this.#standby = standby
    this.onRead = (record) => standby.read(record)
  }

  /** The stream's name and key, as `Position.stream` stores them. */
  get stream(): string {
    return `${this.shard}-${this.key}`
  }

  override readTopics(claim: Claim): ReturnType<StreamRestore['readTopics']> {
    this.#standby?.close()
    this.onRead = undefined
    return super.readTopics(claim)
  }

  /**
   * Removes the scratch folder, once all topics have been moved out of it.
   *
   * @throws what the file system reports.
   */
  removeScratch(): void {
    // Remove the draft folder at once. After a restart, a scratch folder that still has a standby's
    // position would be mistaken for a copy.
    this.#context.files.removeFolder(path.join(this.draft.scratch!, DRAFT_FOLDER))
    super.close()
  }

  /**
   * Reads the records below `end` while another node leads the shard, and adds their ids to the
   * deduplication windows.
   *
   * @param purged the last record that the leader has purged. This must come from the leader,
   * because in NATS's own reports, records that a replica has lost can look purged.
   */
  readAhead(end: number, purged = 0): Promise<void> {
    const { broker, clock } = this.#context
    this.end = Math.max(this.end, end)
    return this.readThen(end, async (logs, streamIndex) => {
      this.#standby?.save(this.draft)
      if (purged > this.#purged) this.#dropPurged(purged, logs, streamIndex)
      if (clock.now() - this.#checkedMs >= CHECK_FILES_MS) {
        this.#checkedMs = clock.now()
        for (const { log } of logs) log.checkFiles()
      }
      for (const { name, log } of logs) {
        const settings = name === undefined ? undefined : broker.find(name)?.settings.forTopic()
        if (settings !== undefined) await this.#slicer.run(log.prepareIds(settings, broker.random))
      }
    })
  }

  /**
   * Like {@link readAhead}, for use shortly before a claim. The ids are left for later, since
   * reading them now would delay every topic.
   */
  readForClaim(end: number): void {
    this.end = end
    // A failure can be ignored here. The restore after the claim logs the failure, and reads the
    // whole stream again.
    this.readThen(end, async () => undefined).catch(() => undefined)
  }

  #dropPurged(purged: number, logs: readonly ReadLog[], streamIndex: StreamIndex): void {
    this.#purged = purged
    streamIndex.purged(purged)
    for (const { epoch, log } of logs) log.keepOnly(streamIndex.messagesOf(epoch))
    const { unneededBytes } = this.#context.limits ?? LIMITS
    this.isBloated = this.diskBytes > 2 * streamIndex.bytes + unneededBytes
  }

  /** Makes {@link readTopics} fail. */
  giveUp(reason: string): void {
    this.#stopping.abort(new Error(reason))
  }

  /**
   * Stops reading. A completed folder is not deleted, because `FormerFolders` must check it first.
   */
  override close(mayRemove?: () => boolean): void {
    this.#stopping.abort(new Error('the term has ended'))
    this.#standby?.close()
    super.close(mayRemove)
  }

  /**
   * Like {@link close}, but first completes the folder with the records that a standby has read,
   * since NATS may have lost those records.
   */
  retire(keeper: CopyKeeper): void {
    this.close(() => {
      try {
        if (this.#standby?.moveTo(this.folder, this.draft) === true) keeper.add(this.folder)
        return true
      } catch (error) {
        const { message } = error as Error
        const scratch = this.draft.scratch!
        this.#context.logger.error(`keeping ${scratch} until the disk works again - ${message}`, {
          about: 'disk',
        })
        keeper.addScratch(scratch)
        return false
      }
    })
  }
}
