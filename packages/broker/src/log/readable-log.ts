// Hot: chunkAt runs for every slice. topic-log.ts explains the positions in a log.

import { isDeviceFailure, isShortage } from '@tsq/protocol/system-errors'

import { Blocks } from './reading/blocks.ts'
import type { Chunk } from './memory/chunk.ts'
import type { FrameCache } from './memory/frame-cache.ts'
import type { LogContext, LogEvents } from './context.ts'
import { unreadable } from './files.ts'
import { LogHoles, type Range } from './holes.ts'
import type { FoundFrame } from './reading/found-frame.ts'
import { LogTimes } from './reading/log-times.ts'
import { Lookups } from './reading/lookups.ts'
import { EXACT_TO_MS, publishedMsAt } from './reading/frame-time.ts'
import { readPublishedMs } from './reading/publish-time.ts'
import { RandomReads } from './reading/random-reads.ts'
import { ReadFailures, type UnreadableSegment } from './reading/read-failures.ts'
import { describeNote, type Recovered, recoverSegments } from './disk/recovery.ts'
import { RefusedRanges } from './disk/refused-ranges.ts'
import type { BatchScanner } from './reading/scan.ts'
import type { IndexBlock, Segment } from './disk/segment.ts'
import { SegmentReader } from './reading/segment-reader.ts'
import { Segments } from './disk/segments.ts'
import type { Steps } from '../base/steps.ts'
import { Tail } from './memory/tail.ts'

/** A read-only view of a segment, for retention and recovery. */
export interface SegmentView {
  readonly firstSequence: number
  readonly endSequence: number
  readonly bytes: number
  /** Whether a sync failed, so that a power cut may lose it. */
  readonly isDoubtful: boolean
  /** When its newest message was published, in Unix ms. May read from disk, and is Infinity if that fails. */
  newestMs(): number
}

/** How many messages that are only in memory one step of a scan covers. */
const STEP_IN_MEMORY = 16_384
const NOTHING: readonly undefined[] = []

/** The reading half of `TopicLog`: opens the files, and finds messages in memory or on disk. */
export abstract class ReadableLog {
  readonly holes = new LogHoles()
  /** Messages below may be delivered. */
  committedSequence: number
  /** Undefined for an ephemeral topic. */
  readonly segments: Segments | undefined
  /** The segments whose files were gone or truncated when the log was opened. */
  readonly missing: readonly Segment[] = []
  protected readonly tail: Tail
  protected readonly blocks: Blocks | undefined
  protected readonly readFailures: ReadFailures | undefined
  protected readonly refused: RefusedRanges | undefined
  protected readonly context: LogContext
  readonly #reader: SegmentReader | undefined
  readonly #lookups: Lookups | undefined
  readonly #times: LogTimes | undefined
  readonly #random: RandomReads | undefined
  /** Whether recovery has found damage in a copy, which is then made again and has lost nothing. */
  #isDamagedCopy = false
  /** Messages that could not be read. */
  lostCount = 0
  readonly #events: LogEvents

  constructor(
    folder: string | undefined,
    context: LogContext,
    events: LogEvents,
    isReplicated: boolean,
  ) {
    this.context = context
    this.#events = events
    let next = 1
    if (folder !== undefined) {
      const { openFiles } = context
      const recovered = this.#recover(folder)
      for (const note of recovered.notes) {
        this.#isDamagedCopy = events.onDamagedCopy !== undefined
        if (events.onDamagedCopy) events.onDamagedCopy(note.file)
        else events.logger[note.what === 'cut' ? 'warn' : 'error'](describeNote(note))
      }
      this.segments = new Segments(folder, recovered.segments, context, isReplicated)
      this.segments.onInterference = (text): void => events.logger.error(text)
      if (events.onDamagedCopy === undefined) this.missing = recovered.missing
      const refused = new RefusedRanges(openFiles.files, folder, recovered.names)
      this.refused = refused
      this.#times = new LogTimes(this.segments, openFiles)
      next = Math.max(next, this.segments.endSequence)
      const failures = new ReadFailures(context, {
        logger: events.logger,
        isCopy: events.onDamagedCopy !== undefined,
        segments: this.segments.list,
        onSuspect: (segment) => this.#stopAppending(segment),
        onRetry: () => events.onDiskRead(),
      })
      this.readFailures = failures
      this.#reader = new SegmentReader(this.segments, openFiles, failures)
      this.#lookups = new Lookups(this.segments, context, failures)
      this.blocks = new Blocks(this.segments, context, this.holes, this.#reader, failures, {
        onLoaded: () => events.onDiskRead(),
        onDamage: (segment, fromByte, toByte, from, to) => {
          if (events.onDamagedCopy) return events.onDamagedCopy(segment.file)
          const lost = to - from - refused.countIn(from, to)
          this.lostCount += lost
          context.metrics.lostMessages += lost
          if (lost === 0) events.logger.warn(describeRefused(segment, from, to))
          else
            events.logger.error(describeDamage(segment, fromByte, toByte, from, to), {
              about: 'loss',
            })
        },
      })
      this.#random = new RandomReads(this.segments, this.blocks, context, () => {
        if (!this.isClosed) events.onDiskRead()
      })
    }
    this.tail = new Tail(
      context.pool,
      next,
      context.options.tailBytes,
      folder !== undefined,
      context.metrics,
    )
    this.committedSequence = next
  }

  #recover(folder: string): Recovered {
    try {
      return recoverSegments(this.context.openFiles.files, folder, this.holes)
    } catch (error) {
      if (isDeviceFailure(error)) this.#events.onDamagedCopy?.(folder)
      throw error
    }
  }

  /**
   * An operator may replace or remove an unreadable file while nsqd runs. Whatever was appended to
   * it in the meantime would be lost.
   */
  #stopAppending(segment: Segment): void {
    if (segment === this.segments?.active) this.segments.seal()
  }

  /**
   * Counts the unfinished messages of a {@link missing} segment as lost, and removes its index so
   * that this happens once.
   *
   * @param hasCrashed if so, the loss is not certain. A power cut may keep nsqd's own removal of a
   * segment, and lose both the removal of its index and the last checkpoint.
   */
  reportMissing(
    { file, indexFile }: Segment,
    unfinished: readonly Range[],
    hasCrashed: boolean,
  ): void {
    const { metrics, openFiles, retryQueue } = this.context
    const { logger } = this.#events
    const lost = this.#countAccepted(unfinished)
    if (lost === 0) {
      logger.info(`${file} is gone or truncated, and had no unfinished message`)
    } else if (hasCrashed) {
      logger.info(
        `${file} is gone or truncated: unless they were finished just before the unclean shutdown, ${lost} messages are lost`,
      )
    } else {
      this.lostCount += lost
      metrics.lostMessages += lost
      logger.error(`${file} is gone or truncated: ${lost} unfinished messages are lost`, {
        about: 'loss',
      })
    }
    retryQueue.attempt(indexFile, () => openFiles.files.remove(indexFile))
  }

  /**
   * Reports the unfinished messages that checkpoints list past the end of the recovered log.
   *
   * @param hasCrashed if so, they are the unsynced tail that the log's level allows to be lost, and get
   * a warning like a torn write. A clean shutdown has synced every message, so their absence is damage.
   */
  reportLostTail(unfinished: readonly Range[], hasCrashed: boolean): void {
    const lost = this.#countAccepted(unfinished)
    if (lost === 0 || this.#isDamagedCopy) return
    const [from] = unfinished[0]!
    const last = unfinished.at(-1)![1] - 1
    const which = from === last ? `message ${from}` : `${lost} messages from ${from} to ${last}`
    const text = `the log ends before ${which}, which a checkpoint lists as unfinished`
    const { logger } = this.#events
    if (hasCrashed) {
      logger.warn(`${text}: the unclean shutdown has lost what was not yet synced`)
    } else {
      this.lostCount += lost
      this.context.metrics.lostMessages += lost
      logger.error(`${text}: synced data is lost`, { about: 'loss' })
    }
  }

  /** How many messages of the ranges were not refused to their publishers. */
  #countAccepted(ranges: readonly Range[]): number {
    let count = 0
    for (const [first, end] of ranges) count += end - first - this.refused!.countIn(first, end)
    return count
  }

  abstract get isClosed(): boolean

  /** The segments that readers are waiting for, because reading them has failed. */
  get unreadable(): UnreadableSegment[] {
    return this.readFailures?.unreadable ?? []
  }

  /** The files that another program has truncated or removed while they were being written. */
  get truncatedFiles(): string[] {
    return (this.segments?.list ?? []).filter((one) => one.isTruncated).map(({ file }) => file)
  }

  /**
   * The sealed segments that another program has removed, and that no reader has skipped yet. May list the folder.
   * A removed active segment is put back, or else joins {@link truncatedFiles}.
   */
  findRemovedFiles(): string[] {
    if (this.segments === undefined || this.isClosed || this.#events.onDamagedCopy) return []
    this.segments.checkIdle((one) => this.readFailures!.findRemoved([one]).length > 0)
    const { list, active } = this.segments
    const sealed = list.filter((one) => one !== active && !one.isLost && !one.isTruncated)
    return this.readFailures!.findRemoved(sealed).map(({ file }) => file)
  }

  get isEphemeral(): boolean {
    return this.segments === undefined
  }

  /** The next message's number. */
  get endSequence(): number {
    return this.tail.endSequence
  }

  /** The oldest message that has not been deleted. */
  get firstSequence(): number {
    const onDisk = this.segments?.list[0]?.firstSequence
    return onDisk ?? this.tail.firstSequence
  }

  /** The oldest message in memory. */
  get tailSequence(): number {
    return this.tail.firstSequence
  }

  get diskBytes(): number {
    return this.segments?.bytes ?? 0
  }

  /** The size of the messages that are appended but not written yet. */
  get unwrittenBytes(): number {
    return this.tail.pendingBytes
  }

  get segmentCount(): number {
    return this.segments?.list.length ?? 0
  }

  /** The sequence numbers in each segment, ends exclusive. */
  segmentRanges(): [number, number][] {
    const list = this.segments?.list ?? []
    return list.map(({ firstSequence, endSequence }) => [firstSequence, endSequence])
  }

  /** About how much the messages `from`…`to` (exclusive) take on disk. */
  diskBytesBetween(from: number, to: number): number {
    let sum = 0
    for (const segment of this.segments?.list ?? []) {
      sum += Math.max(segment.bytesBelow(to) - segment.bytesBelow(from), 0)
    }
    // Never 0 where there may be a message.
    return Math.ceil(sum)
  }

  /** Memory that the newest messages take. */
  get tailBytes(): number {
    return this.tail.heldBytes
  }

  /** The chunk with a message; undefined if it must be read back first, by {@link request}. */
  chunkAt(sequence: number): Chunk | undefined {
    return this.tail.chunkAt(sequence) ?? this.blocks?.chunkAt(sequence)
  }

  /** Enlarges the read cache for out-of-order delivery, which would otherwise need one disk read per message. */
  expectRandomReads(): void {
    this.blocks?.expectRandomReads()
  }

  /** Shared by all logs of the process. */
  get frameCache(): FrameCache {
    return this.context.pool.frameCache
  }

  /** Starts to read a message back. When `onDiskRead` is called it may be there, or it may be in a hole. */
  request(sequence: number): void {
    if (this.blocks === undefined) {
      this.holes.add(sequence, Math.max(sequence + 1, this.tail.firstSequence))
      this.#events.onDiskRead()
    } else {
      this.blocks.request(sequence)
    }
  }

  /**
   * For a message that is needed out of log order and that {@link chunkAt} lacks: reads it at once, if that is the cheaper way. The
   * chunk is valid until the next call for any log. Otherwise call {@link requestRandom}.
   */
  readRandom(sequence: number): Chunk | undefined {
    return this.isClosed ? undefined : this.#random?.read(sequence)
  }

  /** Like {@link request}, after {@link readRandom}. */
  requestRandom(sequence: number): void {
    if (this.#random === undefined) this.request(sequence)
    else this.#random.request(sequence)
  }

  /** Call it for each message that is used out of log order. It lets the log read more. */
  noteRandomUse(frameBytes: number): void {
    this.#random?.noteUse(frameBytes)
  }

  prefetch(sequence: number): void {
    const next = this.holes.skip(sequence)
    if (next < this.tail.firstSequence) this.blocks?.prefetch(next)
  }

  /**
   * The id prefixes of all messages on disk. Reads the whole log, for a topic whose state is lost.
   *
   * @throws file system errors.
   */
  readIdPrefixes(): number[] {
    return this.#reader?.readIdPrefixes() ?? []
  }

  /** Whether a message exists: its number is in no hole. */
  exists(sequence: number): boolean {
    return this.holes.skip(sequence) === sequence
  }

  /** How many messages there are from `from` up to `to`, exclusive. */
  countBetween(from: number, to: number): number {
    if (to <= from) return 0
    return to - from - this.holes.countIn(from, to)
  }

  /** Where to begin in order to get the `count` newest messages below `end`. */
  countBack(end: number, count: number): number {
    return this.holes.countBack(end, count)
  }

  /** The index block with the first message from `sequence` on; undefined if that is not on disk. */
  indexBlockOf(sequence: number): IndexBlock | undefined {
    const first = this.holes.skip(Math.max(sequence, this.firstSequence))
    return this.segments?.find(first)?.blockOf(first)
  }

  /**
   * Visits the deferred messages from `from` to `to`, exclusive, in order. Returns false if some are missing because a
   * segment cannot be read now. `onDiskRead` signals when to retry.
   */
  forEachDeferred(
    from: number,
    visit: (sequence: number, dueMs: number, publishedMs: number) => void,
    to = Infinity,
  ): boolean {
    if (this.holes.skip(from) >= to) return true
    // One message that is still in memory needs no scan of its segment.
    if (to === from + 1 && from >= this.tail.firstSequence && this.tail.chunkAt(from)) {
      this.tail.forEachDeferred(from, visit, to)
      return true
    }
    const reached =
      this.#reader === undefined ? from : this.#reader.forEachDeferred(from, to, visit)
    if (reached === undefined) return false
    if (reached < to) this.tail.forEachDeferred(reached, visit, to)
    return true
  }

  /**
   * One message's due time as it is stored: Unix ms, the marker of a single channel, or 0. May block
   * on a read.
   *
   * @throws if its segment cannot be read now.
   */
  dueMsOf(sequence: number): number {
    const isOnlyOnDisk = sequence < this.tail.firstSequence && this.exists(sequence)
    const listed = isOnlyOnDisk && !this.isClosed ? this.#lookups?.dueMsOf(sequence) : undefined
    if (listed !== undefined) return listed
    let found = 0
    if (this.forEachDeferred(sequence, (_, dueMs) => (found = dueMs), sequence + 1)) return found
    const segment = this.segments!.find(sequence)!
    throw unreadable(segment.file, this.readFailures!.errorOf(segment)!)
  }

  /** Reads one message from disk without a scan. If that returns undefined, {@link scanFrom} must decide. */
  lookUp(sequence: number): FoundFrame | undefined {
    return this.isClosed ? undefined : this.#lookups?.frameOf(sequence)
  }

  /** Where a call of {@link forEachDeferred} should end in order to take a few milliseconds. */
  endOfDeferredStep(from: number): number {
    const inMemory = Math.max(from, this.segments?.endSequence ?? 0, this.tail.firstSequence)
    return Math.min(this.#reader?.endOfDeferredStep(from) ?? Infinity, inMemory + STEP_IN_MEMORY)
  }

  /**
   * Scans a segment from the batch with a message on. Returns undefined if the message is not on disk.
   *
   * @throws file system errors.
   */
  scanFrom(sequence: number, end = Infinity): BatchScanner | undefined {
    // After closing, its files may belong to another topic.
    return this.isClosed ? undefined : this.#reader?.scanFrom(sequence, end)
  }

  /** Names the segment in the error of a scan, and has a copy made again if its device fails. */
  readFailure(sequence: number, cause: NodeJS.ErrnoException): Error {
    const segment = this.segments?.find(sequence)
    if (segment === undefined || cause.code === undefined) return cause
    const { file } = segment
    if (!isShortage(cause)) this.#stopAppending(segment)
    if (isDeviceFailure(cause)) this.#events.onDamagedCopy?.(file)
    return unreadable(file, cause)
  }

  /** The end of the segment that contains a message, for skipping a partly unreadable segment. */
  nextSegmentAfter(sequence: number): number {
    return this.segments?.find(sequence)?.endSequence ?? sequence + 1
  }

  /** When a message was published, in Unix ms; undefined if it is only on disk. */
  publishedMs(sequence: number): number | undefined {
    const chunk = this.chunkAt(sequence)
    return chunk && publishedMsAt(chunk.bytes, chunk.offsetOf(sequence))
  }

  /**
   * Reads when a message on disk was published, and passes the Unix ms to `done`. It needs one
   * small read, and does not block. Returns false if the message cannot be read.
   */
  readPublishedMs(sequence: number, done: (publishedMs: number | undefined) => void): boolean {
    const segment = this.isClosed ? undefined : this.segments?.find(sequence)
    if (segment === undefined) return false
    return readPublishedMs(this.context.openFiles, segment, sequence, done)
  }

  /** The first message, in the order of the log, that was published at `publishedMs` or later. */
  *findPublished(publishedMs: number): Steps<number> {
    // Rounding may make a message published in this exact millisecond appear slightly earlier.
    const fromMs = publishedMs - EXACT_TO_MS
    const onDisk = this.isClosed ? undefined : yield* this.#times?.find(fromMs) ?? NOTHING
    if (onDisk !== undefined) return onDisk
    // With `--ack-after=memory`, and for an ephemeral topic, the newest messages are only in memory.
    const from = Math.max(this.segments?.endSequence ?? 0, this.tail.firstSequence)
    for (let sequence = from; sequence < this.committedSequence; sequence++) {
      const publishedAt = this.publishedMs(sequence)
      if (publishedAt !== undefined && publishedAt >= fromMs) return sequence
    }
    return this.committedSequence
  }

  /** The segments whose messages are all below `sequence`, oldest first. */
  *segmentsBelow(sequence: number): Iterable<SegmentView> {
    const times = this.#times
    for (const segment of this.segments?.list.slice() ?? []) {
      if (segment.endSequence > sequence) return
      const { firstSequence, endSequence, bytes, isDoubtful } = segment
      const newestMs = (): number => times!.newestMs(segment)
      yield { firstSequence, endSequence, bytes, isDoubtful, newestMs }
    }
  }

  /** When the oldest message of the segment that is being written was published, in Unix ms; Infinity without one. */
  get activeSinceMs(): number {
    return this.segments?.activeSinceMs ?? Infinity
  }

  /** Adds the deleted ranges between segments to the holes, so that counts include only existing messages. */
  addGapsToHoles(): void {
    let end = this.firstSequence
    for (const segment of this.segments?.list ?? []) {
      this.holes.add(end, segment.firstSequence)
      end = segment.endSequence
    }
  }
}

function describeRefused({ file }: Segment, from: number, to: number): string {
  return `skipped messages ${from}-${to - 1} of ${file}, whose publishes were refused after a failed sync`
}

function describeDamage(
  segment: Segment,
  fromByte: number,
  toByte: number,
  from: number,
  to: number,
): string {
  return `skipped damaged data: bytes ${fromByte}-${toByte} of ${segment.file} cannot be read, messages ${from}-${to - 1} are lost`
}
