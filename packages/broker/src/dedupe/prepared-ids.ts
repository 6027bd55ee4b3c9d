import type { Clock } from '../clock.ts'
import type { Segment } from '../log/disk/segment.ts'
import { BATCH_SPAN_MS } from '../log/batch.ts'
import type { LogFiles } from '../log/files.ts'
import { BatchScanner } from '../log/reading/scan.ts'
import type { Steps } from '../steps.ts'
import { type DedupeSettings, Duplicates } from './duplicates.ts'
import { restoreBatch } from './restore-ids.ts'

/** The deduplication window of a log that is not open yet. It follows the log, so that opening it reads only the rest. */
export class PreparedIds {
  readonly duplicates: Duplicates
  /** The messages below have been added. */
  endSequence = 0
  readonly #settings: DedupeSettings
  readonly #clock: Clock

  constructor(settings: DedupeSettings, clock: Clock, random: () => number) {
    const { dedupeBy, dedupeCount, dedupeForMs } = settings
    this.#settings = { dedupeBy, dedupeCount, dedupeForMs }
    this.#clock = clock
    this.duplicates = new Duplicates(this.#settings, clock, random)
  }

  isFor({ dedupeBy, dedupeCount, dedupeForMs }: DedupeSettings): boolean {
    const own = this.#settings
    return (
      own.dedupeBy === dedupeBy &&
      own.dedupeCount === dedupeCount &&
      own.dedupeForMs === dedupeForMs
    )
  }

  /** Adds the messages from {@link endSequence} on. @throws if a segment is unreadable or damaged. */
  *addFrom(segments: readonly Segment[], files: LogFiles): Steps<void> {
    const sinceMs = this.#clock.wallMs() - this.#settings.dedupeForMs
    for (const segment of segments) {
      if (segment.endSequence <= this.endSequence) continue
      const isExpired = segment.newestMs > 0 && segment.newestMs + BATCH_SPAN_MS < sinceMs
      if (!isExpired) yield* this.#add(segment, files, sinceMs)
      this.endSequence = segment.endSequence
    }
  }

  *#add(segment: Segment, files: LogFiles, sinceMs: number): Steps<void> {
    const descriptor = files.open(segment.file, 'read')
    try {
      const range = segment.rangeFrom(this.endSequence)
      const scanner = new BatchScanner(files, descriptor, { checkFrames: true, ...range })
      while (scanner.next()) {
        restoreBatch(this.duplicates, scanner, { sinceMs, from: this.endSequence })
        yield
      }
      if (scanner.damages.length > 0) throw new Error(`${segment.file} is damaged`)
    } finally {
      files.close(descriptor)
    }
  }
}
