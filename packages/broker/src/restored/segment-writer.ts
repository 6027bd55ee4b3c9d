import { MAX_SKIPPED } from '../log/batch.ts'
import type { LogContext } from '../log/context.ts'
import type { Segment } from '../log/disk/segment.ts'
import type { Holes } from '../log/holes.ts'
import { Segments } from '../log/disk/segments.ts'
import { TopicFiles } from '../log/topic-files.ts'
import type { WrittenRun } from '../log/disk/write-batches.ts'

/** Writes a series of batches with ascending sequence numbers to segments. */
export class SegmentWriter {
  endSequence: number
  readonly #files: TopicFiles
  readonly #segments: Segments
  readonly #runs: WrittenRun[] = []
  #pendingBytes = 0

  /** @param list the existing segments, ascending. */
  constructor(folder: string, context: LogContext, list: Segment[] = []) {
    this.#files = new TopicFiles(context)
    this.#segments = new Segments(folder, list, this.#files.context)
    this.endSequence = this.#segments.endSequence
  }

  /** Ascending. What was added since the last {@link write} is missing. */
  get segments(): Segment[] {
    return this.#segments.list
  }

  get pendingBytes(): number {
    return this.#pendingBytes
  }

  /** @param run must follow all earlier runs. Its bytes are borrowed until {@link write}. */
  add(run: WrittenRun): void {
    if (run.firstSequence - this.endSequence > MAX_SKIPPED) this.write()
    this.#runs.push(run)
    this.#pendingBytes += run.end - run.start
    this.endSequence = run.firstSequence + run.count
  }

  /** @throws file system errors. */
  write(): void {
    if (this.#runs.length === 0) return
    this.#segments.write(this.#runs, this.#runs.length)
    this.#runs.length = 0
    this.#pendingBytes = 0
  }

  /** Whether all messages of the range, end exclusive, have been written. */
  has(from: number, to: number): boolean {
    for (let at = from; at < to;) {
      const segment = this.#segments.find(at)
      if (segment === undefined) return false
      if (segment.gaps.some(([start, end]) => start < to && end > from)) return false
      at = segment.endSequence
    }
    return true
  }

  /** Deletes the segments without any of these messages. Everything must have been written. */
  keepOnly(needed: Holes): void {
    const { active } = this.#segments
    // Otherwise the segment of a slow topic would keep its first messages for a long time.
    if (active !== undefined && needed.skip(active.firstSequence) === active.firstSequence) {
      this.#segments.seal()
    }
    this.#segments.deleteBelow(
      Infinity,
      false,
      ({ firstSequence, endSequence }) => needed.countIn(firstSequence, endSequence) > 0,
    )
  }

  /** Writes everything, and closes the files. */
  close(): void {
    this.write()
    this.#segments.seal()
    this.#files.revoke()
  }

  /** Closes the files without flushing. */
  discard(): void {
    this.#files.revoke()
  }
}
