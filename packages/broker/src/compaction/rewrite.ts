// Carries out the steps of compaction: a rewrite of adjacent sealed segments, and the cuts that
// shrink one segment on a full disk. docs/dev/storage.md lists what a crash leaves of each step.

import path from 'node:path'

import { assert } from '../base/assert.ts'
import { BATCH_HEADER_BYTES, type Batched, writeBatchHeader } from '../log/batch.ts'
import type { LogContext } from '../log/context.ts'
import type { LogFiles } from '../log/files.ts'
import { publishedMsAt } from '../log/reading/frame-time.ts'
import { BatchScanner } from '../log/reading/scan.ts'
import { Holes } from '../log/holes.ts'
import { isAbsent } from '../log/disk/absence.ts'
import { DRAFT_SUFFIX, Segment } from '../log/disk/segment.ts'
import type { Segments } from '../log/disk/segments.ts'
import { writeFully } from '../log/disk/write-batches.ts'
import type { CompactedPart } from './compacted-part.ts'
import { type Cut, shortenBatch } from './cut.ts'
import type { LiveMessages } from './live-messages.ts'
import { type RunVisitor, visitLiveRuns } from './live-runs.ts'
import type { SpareIndexes } from './spare-indexes.ts'
import type { Task } from './task.ts'
import { appendCopies, invalidateOriginals } from './via-end.ts'

/** A draft is written whenever this much is buffered. */
const WRITE_BYTES = 256 * 1024

/**
 * Both parts of each split whose outcome could not be read. Their files may overlap, so neither is
 * compacted until recovery has sorted them out at the next start.
 */
export const UNVERIFIED = new WeakSet<Segment>()

/** One step of compaction. An instance is used once. */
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
  #draft: string
  readonly #end: number
  readonly #deadDeferred = new Holes()
  readonly #pending: Buffer[] = []
  #writtenBytes = 0

  /**
   * @param isUrgent whether the space must be free when the task ends.
   * @param from where the result begins. For {@link split}, the sequence number of the cut.
   */
  constructor(
    topic: CompactedPart,
    context: LogContext,
    sources: readonly Segment[],
    live: LiveMessages,
    isUrgent: boolean,
    from = sources[0]!.firstSequence,
  ) {
    this.#topic = topic
    this.#context = context
    this.#files = context.openFiles.files
    this.#segments = topic.log.segments!
    this.#sources = sources
    this.#live = live
    this.#isUrgent = isUrgent
    this.#folder = path.dirname(sources[0]!.file)
    this.#result = new Segment(this.#folder, from)
    this.#draft = this.#result.file + DRAFT_SUFFIX
    this.#end = sources.at(-1)!.endSequence
  }

  /**
   * Replaces the sources by one segment with only their live messages. Changes nothing if a source
   * is deleted meanwhile, if more of its messages become live, or if a checkpoint must come first.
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

  /**
   * An empty result leaves no file to show that the sources were compacted. So, as for any deletion,
   * no checkpoint may list their messages, which recovery would report as lost.
   */
  #awaitsCheckpoints(): boolean {
    const { listed } = this.#topic.cleaner
    return !this.#isUrgent && this.#sources.filter((source) => listed.isListed(source)).length > 0
  }

  /**
   * Truncates the only source, after moving the live messages beyond the cut to a new segment. Must
   * run without pauses.
   *
   * @returns what is left of the source.
   * @throws file system errors.
   */
  *split(cut: Cut, spare: SpareIndexes): Task<Segment> {
    const { sequence, offset, liveBytes, batchOffset } = cut
    const { openFiles } = this.#context
    const files = this.#files
    const source = this.#sources[0]!
    const head = new Segment(this.#folder, source.firstSequence)
    const descriptor = files.open(source.file, 'append')
    try {
      // The log's next sync may skip the head, which ends earlier than the source did.
      files.sync(descriptor)
      this.#scanHead(head, descriptor, sequence, offset)
      const headerAtCut = (): Buffer => {
        const header = Buffer.alloc(BATCH_HEADER_BYTES)
        files.read(descriptor, header, header.length, batchOffset ?? offset)
        return header
      }
      const uncut = headerAtCut()
      try {
        if (liveBytes > 0) yield* this.#writeEnd(spare)
        // The source's index names its old length, which recovery would report as damage.
        spare.remove(source.indexFile)
        files.syncFolder(this.#folder)
      } catch (error) {
        this.#removeEnd()
        throw error
      }
      try {
        if (batchOffset === undefined) files.truncate(descriptor, offset)
        else shortenBatch(openFiles, source, batchOffset, sequence)
      } catch (error) {
        this.#afterFailedCut(head, cut, () => !headerAtCut().equals(uncut))
        throw error
      }
      this.#switchOver(head)
      if (batchOffset !== undefined) {
        files.sync(descriptor)
        files.truncate(descriptor, offset)
      }
      files.sync(descriptor)
      return head
    } finally {
      files.close(descriptor)
    }
  }

  /**
   * A cut that reports an error may have taken effect. The new segment is then the only copy of its
   * messages, so it is removed only if the source is known to be whole.
   */
  #afterFailedCut(head: Segment, { batchOffset }: Cut, isCut: () => boolean): void {
    let isWhole = false
    try {
      isWhole = !isCut()
    } catch {
      // The last batch may still have its full length, so readers must get all of its bytes.
      if (batchOffset !== undefined) head.bytes = this.#sources[0]!.bytes
      UNVERIFIED.add(head).add(this.#result)
    }
    if (isWhole) this.#removeEnd()
    else this.#switchOver(head)
  }

  /** Removes the new segment of a split that has failed, and its draft. */
  #removeEnd(): void {
    const { file } = this.#result
    for (const left of [file + DRAFT_SUFFIX, file])
      this.#context.retryQueue.attempt(left, () => this.#files.remove(left))
  }

  /**
   * Moves the live messages beyond a cut to the cut itself, and truncates the only source after
   * them. Each live message has a synced copy or its original at all times, so a crash damages only
   * finished messages. Must run without pauses.
   *
   * @param isViaEnd whether the messages are first copied to the end of the file (via-end.ts).
   * @returns the shortened source.
   * @throws file system errors.
   */
  *moveInPlace(cut: Cut, spare: SpareIndexes, isViaEnd = false): Task<Segment> {
    const { sequence, offset, liveBytes } = cut
    const files = this.#files
    const source = this.#sources[0]!
    const descriptor = files.open(source.file, 'update')
    try {
      this.#scanHead(this.#result, descriptor, sequence, offset)
      const whole = new Segment(this.#folder, source.firstSequence)
      this.#scanHead(whole, descriptor, sequence, offset)
      whole.deferredBatches = source.deferredBatches
      this.#writtenBytes = offset
      const visitor: RunVisitor = { live: (run, frames) => this.#add(run, frames) }
      yield* visitLiveRuns(this.#context.openFiles, source, this.#live, visitor, sequence)
      assert(this.#result.bytes === offset + liveBytes, 'the live messages fit as planned')
      spare.remove(source.indexFile)
      files.syncFolder(this.#folder)
      if (isViaEnd) appendCopies(files, descriptor, source, Buffer.concat(this.#pending))
      this.#overwrite(whole, descriptor, cut, isViaEnd)
      this.#switchOver()
      files.truncate(descriptor, this.#result.bytes)
      files.sync(descriptor)
      return this.#result
    } finally {
      files.close(descriptor)
    }
  }

  /** Copies the live messages to the cut. @param whole the source, as indexed up to the cut. */
  #overwrite(whole: Segment, descriptor: number, cut: Cut, isViaEnd: boolean): void {
    const files = this.#files
    const source = this.#sources[0]!
    let position = cut.offset
    try {
      if (isViaEnd)
        invalidateOriginals(this.#context.openFiles, descriptor, source, this.#live, cut)
      // A scan ignores every batch that follows one with a higher sequence number. So each copy
      // must be durable before the next is written, which hides the original of the previous one.
      for (const batch of this.#pending) {
        writeFully(files, descriptor, [batch], batch.length, position)
        files.sync(descriptor)
        position += batch.length
      }
    } catch (error) {
      // The old index could make a reader skip some copies, while later ones hide their originals.
      // With a single index block after the cut, readers scan that part as recovery would.
      const bytes = source.bytes + (isViaEnd ? cut.liveBytes : 0) - cut.offset
      const rest = { firstSequence: cut.sequence, count: this.#end - cut.sequence, dueMs: 0 }
      whole.addBatch(bytes, rest, cut.sequence - whole.endSequence)
      this.#segments.replace([source], whole)
      throw error
    }
  }

  /** Indexes the source up to a cut. It must precede the cut, after which no read may be needed. */
  #scanHead(head: Segment, descriptor: number, sequence: number, offset: number): void {
    head.isDoubtful = this.#sources[0]!.isDoubtful
    const scanner = new BatchScanner(this.#files, descriptor, { checkFrames: false })
    while (head.bytes < offset) {
      if (!scanner.next() || !scanner.isUnbroken)
        throw new Error(`corrupt data at byte ${head.bytes}`)
      const { firstSequence, dueMs, skipped } = scanner.header
      const count = Math.min(scanner.header.count, sequence - firstSequence)
      const bytes = Math.min(scanner.validEnd, offset) - scanner.offset
      head.addBatch(bytes, { firstSequence, count, dueMs }, skipped)
    }
  }

  *#writeEnd(spare: SpareIndexes): Task<void> {
    const { openFiles, retryQueue } = this.#context
    const { file, indexFile } = this.#result
    for (const left of [this.#draft, file, indexFile]) retryQueue.finish(left)
    const reused = spare.take()
    this.#draft = reused ?? this.#draft
    try {
      yield* this.#writeDraft()
      this.#files.rename(this.#draft, file)
    } catch (error) {
      if (reused !== undefined) spare.giveBack(reused)
      throw error
    } finally {
      openFiles.forget(this.#draft)
    }
  }

  *#writeDraft(): Task<void> {
    const { openFiles } = this.#context
    for (const source of this.#sources) {
      yield* visitLiveRuns(
        openFiles,
        source,
        this.#live,
        {
          live: (run, frames) => this.#add(run, frames),
          deadDeferred: (from, to) => {
            if (to > this.#live.cursor) this.#deadDeferred.add(from, to)
          },
        },
        this.#result.firstSequence,
      )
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
    // Recovery recognises a stale index only by the file length that it names. If the length stays
    // the same, the removal of the index must be durable before the rename.
    if (bytes === this.#result.bytes) files.syncFolder(this.#folder)
    this.#context.openFiles.forget(file)
    // While the old file is open, the rename does not have to free its blocks.
    const old = files.open(file, 'read')
    try {
      files.rename(this.#draft, file)
    } catch (error) {
      // A rename that reports an error may have taken effect, and the old index would then not fit.
      if (!isAbsent(files, this.#draft)) throw error
    } finally {
      this.#closeReplaced(old)
    }
  }

  #closeReplaced(descriptor: number): void {
    const files = this.#files
    try {
      if (this.#isUrgent || files.closeLater === undefined) files.close(descriptor)
      else files.closeLater(descriptor)
    } catch {
      // Nothing was written through this descriptor, and the log must switch to the new file.
    }
  }

  /**
   * Makes the log and its channels use the result.
   *
   * @param head what a split leaves of the source.
   */
  #switchOver(head?: Segment): void {
    const { log, channels, saver } = this.#topic
    const result = this.#result
    const { list } = this.#segments
    this.#segments.replace(this.#sources, head ?? (result.bytes > 0 ? result : undefined))
    if (head !== undefined && result.bytes > 0) list.splice(list.indexOf(head) + 1, 0, result)
    this.#deadDeferred.subtract(log.holes)
    log.holes.addSorted(result.gaps)
    log.holes.addSorted([[result.endSequence, this.#end]])
    const dropped = new Holes()
    for (const channel of channels.values()) {
      if (channel.cursor < this.#end) dropped.addSorted(channel.usage.compacted(this.#deadDeferred))
    }
    // Checkpoints stop listing the removed messages as dropped. A replica or a file left by a crash
    // may still hold those messages, so `topic.json` records them as holes.
    if (dropped.nextFrom(0) < Infinity) {
      log.holes.recorded.addSorted(dropped.ranges())
      saver.saveState()
    }
    const { metrics } = this.#context
    const sourceBytes = this.#sources.reduce((sum, { bytes }) => sum + bytes, 0)
    metrics.compactions += 1
    metrics.reclaimedBytes += Math.max(sourceBytes - result.bytes - (head?.bytes ?? 0), 0)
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
      // The sources are also removed if the task is cancelled, since their space is then needed.
      this.#removeSuperseded(isSynced)
    }
  }

  #removeSuperseded(isSynced: boolean): void {
    const result = this.#result
    this.#context.retryQueue.attempt(
      `finish compaction of ${result.file} up to ${this.#end}`,
      () => {
        if (!isSynced) this.#files.syncFolder(this.#folder)
        for (const source of this.#sources.slice(1)) {
          this.#segments.removeFiles(source, this.#isUrgent || !isSynced)
        }
        if (!result.isRemoved) result.writeIndex(this.#files, false)
      },
    )
  }
}
