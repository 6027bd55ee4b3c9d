// Replaces adjacent sealed segments by one that has only their live messages:
//
//   1. write <first>.log.compacting and sync it       after a crash: the draft is removed
//   2. remove <first>.index                           the index is rebuilt
//   3. rename the draft to <first>.log                either file has all live messages of the first segment
//   4. sync the folder, then delete the other files   they are recognised as superseded (log/disk/superseded.ts)

import path from 'node:path'

import { BATCH_HEADER_BYTES, type Batched, writeBatchHeader } from '../log/batch.ts'
import type { LogContext } from '../log/context.ts'
import type { LogFiles } from '../log/files.ts'
import { publishedMsAt } from '../log/reading/frame-time.ts'
import { Holes } from '../log/holes.ts'
import { DRAFT_SUFFIX, Segment } from '../log/disk/segment.ts'
import type { Segments } from '../log/disk/segments.ts'
import { writeFully } from '../log/disk/write-batches.ts'
import type { CompactedPart } from './compacted-part.ts'
import type { LiveMessages } from './live-messages.ts'
import { visitLiveRuns } from './live-runs.ts'
import type { Task } from './task.ts'

/** How much is buffered per write. */
const WRITE_BYTES = 256 * 1024

export class Rewrite {
  readonly #topic: CompactedPart
  readonly #context: LogContext
  readonly #files: LogFiles
  readonly #segments: Segments
  readonly #sources: readonly Segment[]
  readonly #live: LiveMessages
  readonly #isUrgent: boolean
  readonly #folder: string
  readonly #result: Segment
  readonly #draft: string
  readonly #end: number
  readonly #deadDeferred = new Holes()
  readonly #pending: Buffer[] = []
  #writtenBytes = 0

  /** @param isUrgent whether the space must be free when the task ends. */
  constructor(
    topic: CompactedPart,
    context: LogContext,
    sources: readonly Segment[],
    live: LiveMessages,
    isUrgent: boolean,
  ) {
    this.#topic = topic
    this.#context = context
    this.#files = context.openFiles.files
    this.#segments = topic.log.segments!
    this.#sources = sources
    this.#live = live
    this.#isUrgent = isUrgent
    this.#folder = path.dirname(sources[0]!.file)
    this.#result = new Segment(this.#folder, sources[0]!.firstSequence)
    this.#draft = this.#result.file + DRAFT_SUFFIX
    this.#end = sources.at(-1)!.endSequence
  }

  /**
   * Changes nothing if a source is deleted meanwhile, if more of its messages become live, or if a checkpoint must come first.
   *
   * @throws file system errors.
   */
  *run(): Task<void> {
    const { retryQueue, openFiles } = this.#context
    retryQueue.drop(this.#draft)
    this.#files.remove(this.#draft)
    try {
      yield* this.#writeDraft()
      if (this.#sources.some(({ isRemoved }) => isRemoved)) return
      if (!this.#live.isValidFor(this.#result.firstSequence, this.#end)) return
      if (this.#result.bytes > 0) this.#renameDraft()
      else if (this.#awaitsCheckpoints()) return
    } finally {
      openFiles.forget(this.#draft)
      retryQueue.attempt(this.#draft, () => this.#files.remove(this.#draft))
    }
    this.#switchOver()
    if (this.#result.bytes > 0) yield* this.#cleanUp()
    else for (const source of this.#sources) this.#segments.removeFiles(source, this.#isUrgent)
  }

  /** An empty result leaves no file to show that the sources were compacted, so they go by the rule for deletions. */
  #awaitsCheckpoints(): boolean {
    const { listed } = this.#topic.cleaner
    return !this.#isUrgent && this.#sources.filter((source) => listed.isListed(source)).length > 0
  }

  /**
   * For a disk without room for a draft: truncates the only source after its last index block with a live message.
   *
   * @throws file system errors.
   */
  truncate(): void {
    const source = this.#sources[0]!
    // Channels count the deferred messages ahead of them, which this does not read.
    if (source.isRemoved || (this.#end > this.#live.cursor && source.deferredBatches > 0)) return
    let kept = source.indexEntryCount
    while (kept > 1 && this.#live.next(source.blockAt(kept - 1).firstSequence) >= this.#end)
      kept -= 1
    if (kept === source.indexEntryCount) return
    this.#files.remove(source.indexFile)
    this.#files.syncFolder(this.#folder)
    const { descriptor } = this.#context.openFiles.use(source.file, 'append')
    // The result is no longer among the segments that await a sync.
    this.#files.sync(descriptor)
    this.#files.truncate(descriptor, source.indexOffsetAt(kept))
    this.#result.scan(this.#files, descriptor, false)
    this.#result.isDoubtful = source.isDoubtful
    this.#switchOver()
  }

  *#writeDraft(): Task<void> {
    const { openFiles } = this.#context
    for (const source of this.#sources) {
      yield* visitLiveRuns(openFiles, source, this.#live, {
        live: (run, frames) => this.#add(run, frames),
        deadDeferred: (from, to) => {
          if (to > this.#live.cursor) this.#deadDeferred.add(from, to)
        },
      })
    }
    if (this.#result.bytes === 0) return
    this.#flush()
    const file = openFiles.use(this.#draft, 'append')
    if (this.#files.size(file.descriptor) !== this.#result.bytes) {
      throw new Error(`${this.#draft} was changed by another program`)
    }
    yield {
      now: () => this.#files.sync(file.descriptor),
      later: (done) => this.#files.syncLater(file.descriptor, openFiles.pinUntil(file, done)),
    }
  }

  #add(run: Batched, frames: Buffer): void {
    const result = this.#result
    const skipped = run.firstSequence - result.endSequence
    const batch = Buffer.allocUnsafe(BATCH_HEADER_BYTES + frames.length)
    writeBatchHeader(batch, 0, frames, run, skipped, true)
    frames.copy(batch, BATCH_HEADER_BYTES)
    this.#pending.push(batch)
    result.addBatch(batch.length, run, skipped)
    result.recordPublishTime(publishedMsAt(frames, 0))
    if (result.bytes - this.#writtenBytes >= WRITE_BYTES) this.#flush()
  }

  #flush(): void {
    if (this.#pending.length === 0) return
    const bytes = Buffer.concat(this.#pending.splice(0))
    const { descriptor } = this.#context.openFiles.use(this.#draft, 'append')
    writeFully(this.#files, descriptor, [bytes], bytes.length)
    this.#writtenBytes += bytes.length
  }

  #renameDraft(): void {
    const files = this.#files
    const { file, indexFile, bytes } = this.#sources[0]!
    files.remove(indexFile)
    // A stale index is recognised only by the file length that it names.
    if (bytes === this.#result.bytes) files.syncFolder(this.#folder)
    this.#context.openFiles.forget(file)
    // While the old file is open, the rename does not have to free its blocks.
    const old = files.open(file, 'read')
    try {
      files.rename(this.#draft, file)
    } finally {
      if (this.#isUrgent || files.closeLater === undefined) files.close(old)
      else files.closeLater(old)
    }
  }

  /** Makes the log and its channels use the result. */
  #switchOver(): void {
    const { log, channels, saver } = this.#topic
    const result = this.#result
    this.#segments.replace(this.#sources, result.bytes > 0 ? result : undefined)
    this.#deadDeferred.subtract(log.holes)
    log.holes.addSorted(result.gaps)
    log.holes.addSorted([[result.endSequence, this.#end]])
    const dropped = new Holes()
    for (const channel of channels.values()) {
      if (channel.cursor < this.#end) dropped.addSorted(channel.usage.compacted(this.#deadDeferred))
    }
    // Checkpoints no longer list these as dropped, but a replica or a file left by a crash may still hold them.
    if (dropped.nextFrom(0) < Infinity) {
      log.holes.recorded.addSorted(dropped.ranges())
      saver.saveState()
    }
    const { metrics } = this.#context
    const sourceBytes = this.#sources.reduce((sum, { bytes }) => sum + bytes, 0)
    metrics.compactions += 1
    metrics.reclaimedBytes += Math.max(sourceBytes - result.bytes, 0)
  }

  *#cleanUp(): Task<void> {
    const files = this.#files
    const folder = this.#folder
    let isSynced = false
    try {
      if (files.syncFolderLater !== undefined) {
        yield {
          now: () => files.syncFolder(folder),
          later: (done) => files.syncFolderLater!(folder, done),
        }
        isSynced = true
      }
    } finally {
      // Also when the task is cancelled, which happens if the space is needed at once.
      this.#removeSuperseded(isSynced)
    }
  }

  #removeSuperseded(isSynced: boolean): void {
    const result = this.#result
    this.#context.retryQueue.attempt(
      `finish compaction of ${result.file} up to ${this.#end}`,
      () => {
        // The folder may belong to another topic by now. Otherwise the next start cleans up.
        if (this.#topic.log.isClosed) return
        if (!isSynced) this.#files.syncFolder(this.#folder)
        for (const source of this.#sources.slice(1)) {
          this.#segments.removeFiles(source, this.#isUrgent || !isSynced)
        }
        if (!result.isRemoved) result.writeIndex(this.#files, false)
      },
    )
  }
}
