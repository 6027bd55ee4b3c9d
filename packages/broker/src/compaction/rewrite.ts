// Replaces adjacent sealed segments by one that has only their live messages:
//
//   1. write <first>.log.compacting and sync it       after a crash: the draft is removed
//   2. remove <first>.index                           the index is rebuilt
//   3. rename the draft to <first>.log                either file has all live messages of the first segment
//   4. sync the folder, then delete the other files   they are recognised as superseded (log/disk/superseded.ts)
//
// Without room for that, it splits a segment at a cut (cut.ts) and rewrites only the end:
//
//   1. write <cut>.log.compacting and sync it         the draft is removed
//   2. rename it to <cut>.log, sync the folder        it is recognised as superseded
//   3. shorten the last batch, if the cut is in it    the next start completes the split
//   4. truncate the source and sync it                likewise

import path from 'node:path'

import { assert } from '../assert.ts'
import { BATCH_HEADER_BYTES, type Batched, writeBatchHeader } from '../log/batch.ts'
import type { LogContext } from '../log/context.ts'
import type { LogFiles } from '../log/files.ts'
import { publishedMsAt } from '../log/reading/frame-time.ts'
import { BatchScanner } from '../log/reading/scan.ts'
import { Holes } from '../log/holes.ts'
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
   * Truncates the only source, after moving the live messages beyond the cut to a new segment. Must run without pauses.
   *
   * @returns what is left of the source.
   * @throws file system errors.
   */
  *split({ sequence, offset, liveBytes, batchOffset }: Cut, spare: SpareIndexes): Task<Segment> {
    const { openFiles, retryQueue } = this.#context
    const files = this.#files
    const source = this.#sources[0]!
    const { file } = this.#result
    const head = new Segment(this.#folder, source.firstSequence)
    head.isDoubtful = source.isDoubtful
    const descriptor = files.open(source.file, 'append')
    try {
      // The head is no longer among the segments that await a sync.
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
        // An index that stays would name another length, which looks like damage.
        spare.remove(source.indexFile)
        files.syncFolder(this.#folder)
        if (batchOffset === undefined) files.truncate(descriptor, offset)
        else shortenBatch(openFiles, source, batchOffset, sequence)
      } catch (error) {
        // A cut that reports an error may have taken effect, and then the new segment is the only copy.
        if (headerAtCut().equals(uncut)) {
          for (const left of [file + DRAFT_SUFFIX, file])
            retryQueue.attempt(left, () => files.remove(left))
        } else {
          this.#switchOver(head)
        }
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
   * Like {@link split}, for a cut from `findCutInPlace`. The live messages stay where they were until their copies are synced,
   * so a crash damages only finished ones.
   *
   * @param isViaEnd for a cut from `findCutViaEnd` instead (via-end.ts).
   */
  *moveInPlace(cut: Cut, spare: SpareIndexes, isViaEnd = false): Task<Segment> {
    const { sequence, offset, liveBytes } = cut
    const files = this.#files
    const source = this.#sources[0]!
    const descriptor = files.open(source.file, 'update')
    try {
      this.#scanHead(this.#result, descriptor, sequence, offset)
      this.#result.isDoubtful = source.isDoubtful
      this.#writtenBytes = offset
      const visitor: RunVisitor = { live: (run, frames) => this.#add(run, frames) }
      yield* visitLiveRuns(this.#context.openFiles, source, this.#live, visitor, sequence)
      assert(this.#result.bytes === offset + liveBytes, 'the live messages fit as planned')
      spare.remove(source.indexFile)
      files.syncFolder(this.#folder)
      if (isViaEnd) appendCopies(files, descriptor, source, Buffer.concat(this.#pending))
      this.#overwrite(source, descriptor, cut, isViaEnd)
      this.#switchOver()
      files.truncate(descriptor, this.#result.bytes)
      files.sync(descriptor)
      return this.#result
    } finally {
      files.close(descriptor)
    }
  }

  #overwrite(source: Segment, descriptor: number, cut: Cut, isViaEnd: boolean): void {
    const files = this.#files
    let position = cut.offset
    try {
      if (isViaEnd)
        invalidateOriginals(this.#context.openFiles, descriptor, source, this.#live, cut)
      // One at a time: recovery ignores every original that a copy with a higher sequence number precedes.
      for (const batch of this.#pending) {
        writeFully(files, descriptor, [batch], batch.length, position)
        files.sync(descriptor)
        position += batch.length
      }
    } catch (error) {
      if (position === cut.offset && !isViaEnd) throw error
      // So does a reader, which an old index entry may send past the first copies.
      const rescanned = new Segment(this.#folder, source.firstSequence)
      rescanned.isDoubtful = source.isDoubtful
      rescanned.scan(files, descriptor, true)
      this.#segments.replace([source], rescanned)
      this.#topic.log.holes.addSorted(rescanned.gaps)
      throw error
    }
  }

  /** Indexes the source up to a cut. This comes first, so that nothing can fail between the cut and the switch. */
  #scanHead(head: Segment, descriptor: number, sequence: number, offset: number): void {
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

  /** Makes the log and its channels use the result. @param head what a split leaves of the source. */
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
    // Checkpoints no longer list these as dropped, but a replica or a file left by a crash may still hold them.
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
      // Also when the task is cancelled, which happens if the space is needed at once.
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
