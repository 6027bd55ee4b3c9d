import path from 'node:path'

import { errorCodeOf, isFull, isMissing, isShortage } from '@tsq/protocol/system-errors'

import type { Clock } from '../../time/clock.ts'
import { BATCH_HEADER_BYTES, MAX_SKIPPED } from '../batch.ts'
import type { LogContext } from '../context.ts'
import type { DiskRetryQueue } from './disk-retry-queue.ts'
import type { OpenFile, OpenFiles } from './open-files.ts'
import { isAbsent, listPresent } from './absence.ts'
import type { FrameDirectories } from '../memory/frame-directory.ts'
import { paddingOf } from './padding.ts'
import { publishedMsAt } from '../reading/frame-time.ts'
import { GONE_SUFFIX, Segment } from './segment.ts'
import { AT_END, writeBatches, writeFully, type WrittenRun } from './write-batches.ts'
import { putBack, SegmentGone } from '../removed/put-back.ts'

/**
 * How often a sync checks that the segment's file still exists. In a synced log every
 * publish may have its own sync, and a check for each would slow publishing.
 */
const CHECK_INTERVAL_MS = 100
/**
 * How often a segment without syncs is checked. The interval is longer, because that check lists
 * the segment's folder.
 */
const IDLE_CHECK_INTERVAL_MS = 10_000
const REMOVAL_ADVICE = 'Exclude the data path from jobs that remove or rotate *.log files'

/** A write failed, and the part that was written could not be removed from the file. */
export class TornWriteError extends Error {
  override readonly name = 'TornWriteError'
  /**
   * The error code of the write. The truncation's code would add nothing, since a quota, a
   * read-only volume or a failed device refuses both.
   */
  readonly code: string

  constructor(file: string, cause: Error) {
    super(`${cause.message}, and ${file} ends in an incomplete batch`, { cause })
    this.code = errorCodeOf(cause) ?? 'E_TORN_WRITE'
  }
}

/** The segment files of one topic. Segments are added at the end and deleted from the front. */
export class Segments {
  /** The segments, in ascending order. */
  readonly list: Segment[]
  /** Reports that another program has removed or changed a segment's file. */
  onInterference: (text: string) => void = () => undefined
  readonly #folder: string
  readonly #isOwnFolder: (() => boolean) | undefined
  readonly #open: OpenFiles
  readonly #directories: readonly FrameDirectories[]
  readonly #clock: Clock
  /** A segment that has reached this size is sealed, and a new one begun. */
  #maxBytes: number
  readonly #maxBytesPerFile: number
  /** Whether the name of a new file must be durable before its content counts as synced. */
  syncsNames: boolean
  readonly #syncFolderName: (() => void) | undefined
  readonly #retryQueue: DiskRetryQueue
  #active: Segment | undefined
  #activeFile: OpenFile | undefined
  #idleCheckMs = -Infinity
  /** The active segment, opened for overwriting its padding. */
  #paddedFile: OpenFile | undefined
  /** Segments whose padding is removed when the sync in progress ends; undefined between syncs. */
  #trimAfterSync: Segment[] | undefined
  /** Segments whose failed sync is not recorded in their index yet. */
  readonly #unrecorded = new Set<Segment>()

  /**
   * @param list what recovery found. The last segment is continued.
   * @param isReplicated whether the topic is replicated, in which case file names are synced too.
   */
  constructor(folder: string, list: Segment[], context: LogContext, isReplicated = false) {
    this.#folder = folder
    this.#isOwnFolder = context.isOwnFolder
    this.list = list
    this.#open = context.openFiles
    this.#directories = [context.pool.directories, context.pool.lookupDirectories]
    this.#retryQueue = context.retryQueue
    this.#clock = context.clock
    this.#maxBytesPerFile = context.options.maxBytesPerFile
    this.#maxBytes = this.#maxBytesPerFile
    this.syncsNames = isReplicated || context.options.ackAfter === 'fsync'
    this.#syncFolderName = context.syncFolderName
    this.#active = list.at(-1)
  }

  get endSequence(): number {
    return this.list.at(-1)?.endSequence ?? 0
  }

  /** The segment that is being written. */
  get active(): Segment | undefined {
    return this.#active
  }

  get bytes(): number {
    let bytes = 0
    for (const segment of this.list) bytes += segment.bytes
    return bytes
  }

  limitTo(bytes: number): void {
    this.#maxBytes = Math.min(bytes, this.#maxBytesPerFile)
  }

  /** When the oldest message of the active segment was published, in Unix ms; Infinity without one. */
  get activeSinceMs(): number {
    return this.#active === undefined || this.#active.bytes === 0 ? Infinity : this.#active.oldestMs
  }

  /** The segment whose range includes a message; undefined if the message lies between segments. */
  find(sequence: number): Segment | undefined {
    for (let i = this.list.length - 1; i >= 0; i--) {
      const segment = this.list[i]!
      if (segment.firstSequence <= sequence) {
        return sequence < segment.endSequence ? segment : undefined
      }
    }
    return undefined
  }

  /**
   * Writes each run as a batch; all of them or none.
   *
   * @throws file system errors, leaving the file unchanged. TornWriteError if the partial write could not be truncated;
   * the segment is then sealed before the torn bytes.
   */
  write(runs: readonly WrittenRun[], count: number): void {
    const segment = this.#segmentFor(runs[0]!.firstSequence)
    let descriptor = -1
    try {
      const isPadded = segment.paddedBytes > segment.bytes
      descriptor = isPadded ? this.#openPadded(segment) : this.#openActive(segment)
      const position = isPadded ? segment.bytes : AT_END
      writeBatches(this.#open.files, descriptor, runs, count, segment.endSequence, position)
    } catch (error) {
      this.#cutBack(segment, descriptor, error as Error)
      if (!(error instanceof SegmentGone)) throw error
      this.onInterference(`${error.message}. ${REMOVAL_ADVICE}`)
      // Never check this segment again. The next sync may include the segment, and must not fail
      // the new messages because the old file is gone.
      segment.checkedAtMs = Infinity
      // The segment is sealed now, so this write begins a new segment.
      this.write(runs, count)
      return
    }
    for (let i = 0; i < count; i++) {
      const run = runs[i]!
      const bytes = BATCH_HEADER_BYTES + run.end - run.start
      segment.addBatch(bytes, run, this.#skippedBefore(runs, i))
      segment.recordPublishTime(publishedMsAt(run.chunk.bytes, run.start))
    }
  }

  #openActive(segment: Segment): number {
    const file = this.#open.use(segment.file, 'append', this.#activeFile)
    const { descriptor } = file
    if (file === this.#activeFile) return descriptor
    const bytes = this.#checkedSize(segment, descriptor)
    // Remove the bytes that a failed write has left.
    if (bytes > segment.bytes) this.#open.files.truncate(descriptor, segment.bytes)
    this.#activeFile = file
    return descriptor
  }

  #openPadded(segment: Segment): number {
    const file = this.#open.use(segment.file, 'update', this.#paddedFile)
    if (file !== this.#paddedFile) this.#checkedSize(segment, file.descriptor)
    this.#paddedFile = file
    return file.descriptor
  }

  #checkedSize(segment: Segment, descriptor: number): number {
    const bytes = this.#open.files.size(descriptor)
    if (bytes >= segment.bytes) return bytes
    segment.isTruncated = true
    throw new SegmentGone(segment)
  }

  /** How much padding the active segment has left. */
  get paddingBytes(): number {
    const segment = this.#active
    return segment === undefined ? 0 : Math.max(segment.paddedBytes - segment.bytes, 0)
  }

  /**
   * Extends the padding of the active segment, but not beyond the size at which the segment is
   * sealed, so that a full segment has no padding left. Returns false if the write fails. That is
   * not an error, since batches can be appended instead.
   */
  pad(bytes: number): boolean {
    const segment = this.#active!
    const from = Math.max(segment.bytes, segment.paddedBytes)
    const length = Math.min(bytes, this.#maxBytes - from)
    if (length <= 0) return true
    try {
      const descriptor = this.#openPadded(segment)
      // Record the new size first, since a failed write may leave part of the padding.
      segment.paddedBytes = from + length
      writeFully(this.#open.files, descriptor, [paddingOf(length)], length, from)
      return true
    } catch {
      this.#trim(segment)
      return false
    }
  }

  /** Removes the padding of the active segment. */
  trim(): void {
    if (this.#active !== undefined) this.#trim(this.#active)
  }

  #trim(segment: Segment): void {
    if (segment.paddedBytes <= segment.bytes || segment.isRemoved) return
    // Postpone the truncation during a sync. Truncating waits for the pages that are being written,
    // so it would block for as long as the sync takes.
    if (this.#trimAfterSync !== undefined) {
      if (!this.#trimAfterSync.includes(segment)) this.#trimAfterSync.push(segment)
      return
    }
    try {
      this.#open.files.truncate(this.#open.use(segment.file, 'update').descriptor, segment.bytes)
      segment.paddedBytes = 0
    } catch {
      // The padding is harmless. Later batches overwrite it, or the next start removes it.
    }
  }

  /**
   * How many sequence numbers lie between a run and the previous run. Those numbers belonged to
   * writes that failed.
   */
  #skippedBefore(runs: readonly WrittenRun[], i: number): number {
    const { firstSequence } = runs[i]!
    if (i > 0) return firstSequence - runs[i - 1]!.firstSequence - runs[i - 1]!.count
    return firstSequence - this.#active!.endSequence
  }

  /**
   * Removes what a failed write left in the file. If only space or descriptors were missing, the segment is continued
   * later.
   */
  #cutBack(segment: Segment, descriptor: number, cause: Error): void {
    let canContinue = segment.bytes > 0 && (isFull(cause) || isShortage(cause))
    try {
      if (segment.bytes === 0) this.#dropEmpty(segment)
      else if (descriptor !== -1) {
        this.#open.files.truncate(descriptor, segment.bytes)
        segment.paddedBytes = 0
      }
    } catch {
      canContinue = false
      throw new TornWriteError(segment.file, cause)
    } finally {
      if (!canContinue) this.seal()
    }
  }

  /** Ends the active segment, so that the next write begins a new one. */
  seal(): void {
    const segment = this.#active
    if (segment === undefined) return
    const isIdle = this.#activeFile === undefined
    this.#active = undefined
    this.#activeFile = undefined
    if (segment.bytes === 0) return
    this.#trim(segment)
    try {
      // Skip an index that is current, because a shutdown may seal thousands of segments that have
      // not changed since the last shutdown.
      if (isIdle && segment.hasCurrentIndex(this.#open.files)) return
      segment.writeIndex(this.#open.files, false)
    } catch {
      // A missing index is rebuilt on demand. If the disk is full, the next write reports it.
    }
  }

  /** After a failed sync: marks the segments with messages from `sequence` on as doubtful, and seals the active one. */
  abandonFrom(sequence: number): void {
    for (const segment of this.#from(sequence)) {
      if (!segment.isDoubtful) this.#unrecorded.add(segment)
      segment.isDoubtful = true
    }
    this.seal()
    try {
      this.#recordDoubtful()
    } catch {
      // The next write tries again, and reports what is wrong with the disk.
    }
  }

  /**
   * Indexes are not synced and may be lost in a power cut, so recovery trusts a segment unless its index records a
   * failed sync. No new segment may be started until that index is written.
   *
   * @throws file system errors.
   */
  #recordDoubtful(): void {
    for (const segment of this.#unrecorded) {
      if (!segment.isRemoved) segment.writeIndex(this.#open.files, false)
      this.#unrecorded.delete(segment)
    }
  }

  /** The segments that hold messages from `sequence` on. */
  #from(sequence: number): Segment[] {
    let at = this.list.length
    while (at > 0 && this.list[at - 1]!.endSequence > sequence) at -= 1
    return this.list.slice(at)
  }

  #segmentFor(firstSequence: number): Segment {
    const active = this.#active
    if (active !== undefined) {
      const isSpent = firstSequence - active.endSequence > MAX_SKIPPED
      if (active.bytes < this.#maxBytes && !isSpent) return active
      this.seal()
    }
    const segment = new Segment(this.#folder, firstSequence)
    this.#makeFolder()
    this.#recordDoubtful()
    this.list.push(segment)
    this.#active = segment
    return segment
  }

  /**
   * Creates the topic's folder, also if it was removed. If the parent folder is empty too, this
   * fails, so that nothing is written beneath the mount point of a detached volume.
   */
  #makeFolder(): void {
    const { files } = this.#open
    if (this.#isOwnFolder !== undefined) {
      if (files.list(this.#folder).length > 0) return
      listPresent(files, path.dirname(this.#folder))
    }
    files.makeFolder(this.#folder)
  }

  /**
   * Opens a segment for a sync. Writes and syncs still succeed after another program has removed an
   * open file. So this checks that the next start would find the file, and writes the file again
   * otherwise.
   *
   * @throws file system errors, and {@link SegmentGone}.
   */
  #openChecked(segment: Segment): OpenFile {
    const file = this.#open.use(segment.file, 'append', this.#activeFile)
    const { files } = this.#open
    const nowMs = this.#clock.now()
    if (files.sizeAt === undefined || nowMs < segment.checkedAtMs + CHECK_INTERVAL_MS) return file
    let bytes: number | undefined
    try {
      bytes = files.sizeAt(segment.file, file.descriptor)
    } catch {
      // The error says nothing about the file, which must still be synced. The next sync checks
      // again.
      return file
    }
    if (bytes === undefined) return this.#putBack(segment, file)
    if (bytes < segment.bytes && !segment.hasUnreadable) {
      segment.isTruncated = true
      throw new SegmentGone(segment)
    }
    segment.checkedAtMs = nowMs
    return file
  }

  #putBack(segment: Segment, { descriptor }: OpenFile): OpenFile {
    const { files } = this.#open
    const { file, firstSequence, endSequence } = segment
    const what = `${file} was removed or replaced while it was open`
    try {
      if (files.list(this.#folder).length === 0) this.#makeFolder()
      else if (this.#isOwnFolder?.() === false) throw new Error(`${this.#folder} was replaced`)
      putBack(files, segment, descriptor)
    } catch (error) {
      segment.isTruncated = true
      const lost = `messages ${firstSequence}-${endSequence - 1} may be lost`
      this.onInterference(`${what}, so ${lost} - ${(error as Error).message}`)
      throw error
    }
    segment.isTruncated = false
    segment.paddedBytes = 0
    this.#open.forget(file)
    this.onInterference(`${what}. nsqd has written it again, and lost nothing. ${REMOVAL_ADVICE}`)
    return this.#open.use(file, 'append')
  }

  /**
   * Writes the active segment again if its file was removed. Call this before closing the file,
   * after which the content could not be recovered.
   */
  checkActive(): void {
    if (this.#active === undefined || this.#activeFile?.isOpen !== true) return
    try {
      this.#openChecked(this.#active)
    } catch {
      // The next start finds the segment's index, and reports what is gone.
    }
  }

  /**
   * Checks whether the active segment was removed. Syncs usually notice that, but a topic without
   * publishes has no syncs.
   */
  checkIdle(isRemoved: (segment: Segment) => boolean): void {
    const segment = this.#active
    const isSyncing = this.#trimAfterSync !== undefined
    if (segment === undefined || segment.bytes === 0 || segment.isTruncated || isSyncing) return
    const nowMs = this.#clock.now()
    if (nowMs < Math.max(segment.checkedAtMs, this.#idleCheckMs) + IDLE_CHECK_INTERVAL_MS) return
    this.#idleCheckMs = nowMs
    if (!isRemoved(segment)) return
    if (this.#activeFile?.isOpen === true) this.checkActive()
    else segment.isTruncated = true
  }

  /** Whether {@link syncActive} is enough to sync the messages from `sequence` on. */
  isActiveEnough(sequence: number): boolean {
    return this.#active?.isNameSynced === true && this.#active.firstSequence <= sequence
  }

  /** Blocks until the active segment is synced. Returns the error, like {@link syncLater}. */
  syncActive(): Error | null {
    try {
      const file = this.#openChecked(this.#active!)
      this.#open.files.sync(file.descriptor)
      return null
    } catch (error) {
      return error as Error
    }
  }

  /** Syncs the messages from `sequence` on. Only one call may be in progress; `done` gets the first error. */
  syncLater(sequence: number, done: (error: Error | null) => void): void {
    const segments = this.#from(sequence)
    let left = segments.length
    let failure: Error | null = null
    if (left === 0) {
      this.#clock.soon(() => done(null))
      return
    }
    const untrimmed: Segment[] = []
    this.#trimAfterSync = untrimmed
    for (const segment of segments) {
      this.#syncSegment(segment, (error) => {
        failure ??= error
        left -= 1
        if (left > 0) return
        this.#trimAfterSync = undefined
        for (const one of untrimmed) this.#trim(one)
        done(failure)
      })
    }
  }

  #syncSegment(segment: Segment, done: (error: Error | null) => void): void {
    let end = done
    try {
      const file = this.#openChecked(segment)
      if (this.syncsNames && !segment.isNameSynced) {
        this.#syncFolderName?.()
        this.#open.files.syncFolder(this.#folder)
        segment.isNameSynced = true
      }
      end = this.#open.pinUntil(file, done)
      this.#open.files.syncLater(file.descriptor, end)
    } catch (error) {
      this.#clock.soon(() => end(error as Error))
    }
  }

  /**
   * Deletes the segments that end at or below `sequence` and for which `isNeeded` returns false.
   *
   * @param isRoomWanted whether to delete synchronously, and to include the active segment, which is otherwise kept for
   * further writes.
   */
  deleteBelow(
    sequence: number,
    isRoomWanted: boolean,
    isNeeded: (segment: Segment) => boolean,
  ): void {
    for (const segment of this.list.slice()) {
      const isKept = segment === this.#active && !isRoomWanted
      if (segment.endSequence > sequence || isKept) break
      if (!isNeeded(segment)) this.#drop(segment, isRoomWanted)
    }
  }

  #drop(segment: Segment, isAtOnce: boolean): void {
    if (segment === this.#active) this.#active = undefined
    this.#forget(segment)
    this.removeFiles(segment, isAtOnce)
  }

  /** Replaces adjacent sealed segments with the result of their compaction, if any. Changes no file. */
  replace(sources: readonly Segment[], result: Segment | undefined): void {
    const at = this.list.indexOf(sources[0]!)
    for (const source of sources) this.#forget(source)
    if (result !== undefined) this.list.splice(at, 0, result)
  }

  /**
   * Removes the files of a segment that is no longer in the list. Retries until the disk allows the
   * removal.
   */
  removeFiles(segment: Segment, isAtOnce: boolean): void {
    const { files } = this.#open
    // Remove the index first, since an index without its segment would never be removed.
    this.#retryQueue.attempt(segment.indexFile, () => files.remove(segment.indexFile))
    this.#retryQueue.attempt(segment.file, () => {
      if (isAtOnce) files.remove(segment.file)
      else this.#removeLater(segment.file)
    })
  }

  /**
   * Removes a file in the background. The file is renamed first, because a removal in progress
   * cannot be revoked, and a topic that is created again may need the name.
   */
  #removeLater(file: string): void {
    const { files } = this.#open
    const gone = file + GONE_SUFFIX
    try {
      files.rename(file, gone)
    } catch (error) {
      if (isMissing(error) && isAbsent(files, file)) return
      throw error
    }
    files.removeLater(gone, (error) => {
      if (error !== null) this.#retryQueue.add(gone, () => files.remove(gone))
    })
  }

  /** Removes an empty segment at once, since the next write may create a file of the same name. */
  #dropEmpty(segment: Segment): void {
    this.#forget(segment)
    this.#open.files.remove(segment.file)
  }

  #forget(segment: Segment): void {
    segment.isRemoved = true
    const at = this.list.indexOf(segment)
    if (at !== -1) this.list.splice(at, 1)
    this.#release(segment)
  }

  #release(segment: Segment): void {
    this.#open.forget(segment.file)
    for (const directories of this.#directories) directories.forget(segment)
  }

  close(): void {
    for (const segment of this.list) this.#release(segment)
  }
}
