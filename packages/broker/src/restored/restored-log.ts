import path from 'node:path'

import type { DedupeSettings } from '../dedupe/duplicates.ts'
import { dedupesByDefault } from '../settings/table.ts'
import { PreparedIds } from '../dedupe/prepared-ids.ts'
import { BATCH_HEADER_BYTES, type BatchHeader } from '../log/batch.ts'
import type { LogContext } from '../log/context.ts'
import type { LogFiles } from '../log/files.ts'
import { Holes } from '../log/holes.ts'
import { describeNote, recoverSegments } from '../log/disk/recovery.ts'
import type { Segment } from '../log/disk/segment.ts'
import { Backfill } from './backfill.ts'
import type { Steps } from '../base/steps.ts'
import type { TimeSlicer } from '../time/time-slicer.ts'
import { SegmentWriter } from './segment-writer.ts'

/** How much is buffered per write. */
const WRITE_BYTES = 512 * 1024
/** Beyond this many series, they must be merged before more batches are added. */
const MAX_SERIES = 16

/**
 * Assembles a log from batches that may arrive out of order, duplicated and with different boundaries.
 *
 * Almost all arrive in order. An out-of-order batch, such as old messages that compaction copied forward in the replica
 * stream, starts another ascending series. The series are merged at the end, which costs I/O only where they overlap.
 */
export class RestoredLog {
  readonly folder: string
  readonly #context: LogContext
  readonly #files: LogFiles
  /** The first is the log itself. */
  #series: SegmentWriter[]
  #pendingBytes = 0
  #ids: PreparedIds | undefined
  /** Whether a message with headers was added. No other has an id by default. */
  #hasHeaders = false

  /** @param folder that does not exist yet. */
  constructor(folder: string, context: LogContext) {
    this.folder = folder
    this.#context = context
    this.#files = context.openFiles.files
    this.#files.makeFolder(folder)
    this.#series = [new SegmentWriter(folder, context)]
  }

  /** Whether {@link join} must be called before anything is added. */
  get isScattered(): boolean {
    return this.#series.length > MAX_SERIES
  }

  /** The size of what has been written. */
  get bytes(): number {
    return this.#segments.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  get #segments(): Segment[] {
    return this.#series.flatMap(({ segments }) => segments)
  }

  /** The result of {@link prepareIds}. */
  get ids(): PreparedIds | undefined {
    return this.#ids
  }

  /**
   * @param batch complete and verified. Borrowed until {@link write}.
   * @throws file system errors.
   */
  add(batch: Buffer, header: BatchHeader): void {
    const { firstSequence, count, dueMs, hasHeaders } = header
    if (this.#series[0]!.has(firstSequence, firstSequence + count)) return
    // Ids must be added in order.
    if (firstSequence < (this.#ids?.endSequence ?? 0)) this.#ids = undefined
    this.#hasHeaders ||= hasHeaders
    const run = {
      chunk: { bytes: batch },
      start: BATCH_HEADER_BYTES,
      end: batch.length,
      firstSequence,
      count,
      dueMs,
      hasHeaders,
    }
    this.#seriesFor(firstSequence).add(run)
    this.#pendingBytes += batch.length
    if (this.#pendingBytes >= WRITE_BYTES) this.write()
  }

  /** The series that ends closest before the message, or a new one. */
  #seriesFor(sequence: number): SegmentWriter {
    let nearest: SegmentWriter | undefined
    for (const series of this.#series) {
      if (series.endSequence > sequence) continue
      if (nearest === undefined || series.endSequence > nearest.endSequence) nearest = series
    }
    if (nearest !== undefined) return nearest
    const series = new SegmentWriter(this.#folderOf(this.#series.length), this.#context)
    this.#series.push(series)
    return series
  }

  /** For incomplete files. */
  get #scratch(): string {
    return path.join(this.folder, 'scratch')
  }

  #folderOf(series: number): string {
    return path.join(this.folder, `series-${series}`)
  }

  /** Writes what was added. @throws file system errors. */
  write(): void {
    for (const series of this.#series) series.write()
    this.#pendingBytes = 0
  }

  /**
   * Makes one log of everything added so far. More can be added afterwards.
   *
   * @throws file system errors, or the slicer's stop reason.
   */
  async join(slicer: TimeSlicer): Promise<void> {
    for (const series of this.#series) series.close()
    const [{ segments }, ...others] = this.#series as [SegmentWriter, ...SegmentWriter[]]
    const backfill = this.#backfill(this.folder, segments, false, slicer)
    for (const [i, series] of others.entries()) {
      for (const segment of series.segments) await backfill.add(segment)
      this.#files.removeFolder(this.#folderOf(i + 1))
    }
    if (others.length > 0) this.#files.removeFolder(this.#scratch)
    this.#series = [new SegmentWriter(this.folder, this.#context, segments)]
  }

  /** Writes what was added as one series, which {@link keepOnly} and {@link prepareIds} need. @throws like {@link join}. */
  async settle(slicer: TimeSlicer): Promise<void> {
    if (this.#series.length > 1) await this.join(slicer)
    else this.write()
  }

  /** Deletes the segments without any of these messages. */
  keepOnly(needed: Holes): void {
    this.#series[0]!.keepOnly(needed)
  }

  /** Adds the ids of the messages since the last call to {@link ids}. @throws if the files are unreadable or damaged. */
  *prepareIds(settings: DedupeSettings, random: () => number): Steps<void> {
    if (this.#ids?.isValidFor(settings) !== true) this.#ids = undefined
    if (settings.dedupeBy === 'off' || (dedupesByDefault(settings) && !this.#hasHeaders)) return
    this.#ids ??= new PreparedIds(settings, this.#context.clock, random)
    yield* this.#ids.addFrom(this.#series[0]!.segments, this.#files)
  }

  /** @throws if a file is missing, or has another size than was written. */
  checkFiles(): void {
    for (const { file, bytes } of this.#segments) {
      const descriptor = this.#files.open(file, 'read')
      try {
        if (this.#files.size(descriptor) !== bytes) throw new Error(`${file} has changed its size`)
      } finally {
        this.#files.close(descriptor)
      }
    }
  }

  /**
   * Merges everything into another log, which must be closed but may have been left by a crash or a power cut. The
   * added messages are durable afterwards.
   *
   * @param folder of the other log.
   * @returns descriptions of the damage found in the other log.
   * @throws file system errors, or the slicer's stop reason.
   */
  async moveInto(folder: string, slicer: TimeSlicer): Promise<readonly string[]> {
    await this.join(slicer)
    const { segments, notes } = recoverSegments(this.#files, folder, new Holes())
    const backfill = this.#backfill(folder, segments, true, slicer)
    for (const segment of this.#series[0]!.segments) await backfill.add(segment)
    return notes.map((note) => describeNote(note))
  }

  #backfill(folder: string, segments: Segment[], sync: boolean, slicer: TimeSlicer): Backfill {
    return new Backfill(segments, { folder, scratch: this.#scratch, sync }, this.#context, slicer)
  }

  /** Closes the files without flushing. */
  discard(): void {
    for (const series of this.#series) series.discard()
  }
}
