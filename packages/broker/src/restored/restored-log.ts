import path from 'node:path'

import { BATCH_HEADER_BYTES, type BatchHeader } from '../log/batch.ts'
import type { LogContext } from '../log/context.ts'
import type { LogFiles } from '../log/files.ts'
import { Holes } from '../log/holes.ts'
import { describeNote, recoverSegments } from '../log/disk/recovery.ts'
import type { Segment } from '../log/disk/segment.ts'
import { Backfill } from './backfill.ts'
import type { TimeSlicer } from '../time-slicer.ts'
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

  /**
   * @param batch complete and verified. Borrowed until {@link write}.
   * @throws file system errors.
   */
  add(batch: Buffer, header: BatchHeader): void {
    const { firstSequence, count, dueMs, hasHeaders } = header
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
    this.#files.removeFolder(this.#scratch)
    this.#series = [new SegmentWriter(this.folder, this.#context, segments)]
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
    const { clock } = this.#context
    const { segments, notes } = recoverSegments(this.#files, clock, folder, new Holes())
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
