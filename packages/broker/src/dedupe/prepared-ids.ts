import type { Clock } from '../time/clock.ts'
import type { Segment } from '../log/disk/segment.ts'
import { BATCH_SPAN_MS } from '../log/batch.ts'
import type { LogFiles } from '../log/files.ts'
import { BatchScanner } from '../log/reading/scan.ts'
import type { Steps } from '../base/steps.ts'
import { dedupesByDefault } from '../settings/table.ts'
import { type DedupeSettings, Duplicates } from './duplicates.ts'
import { restoreBatch } from './restore-ids.ts'

/** A larger step of the wall clock makes the ages of the ids wrong. */
const MAX_CLOCK_STEP_MS = 1_000

/** The deduplication window of a partition that is not open yet. It follows the log, so that opening it reads only the rest. */
export class PreparedIds {
  readonly duplicates: Duplicates
  /** The messages below have been added. */
  endSequence = 0
  readonly #settings: DedupeSettings
  readonly #clock: Clock
  /** The wall clock minus the monotonic one, by which publish times are converted to ages. */
  readonly #clockOffsetMs: number

  constructor(settings: DedupeSettings, clock: Clock, random: () => number) {
    const { dedupeBy, dedupeCount, dedupeForMs, dedupeWithin, trackIds, statesDedupe } = settings
    this.#settings = { dedupeBy, dedupeCount, dedupeForMs, dedupeWithin, trackIds, statesDedupe }
    this.#clock = clock
    this.#clockOffsetMs = clock.wallMs() - clock.now()
    this.duplicates = new Duplicates(this.#settings, clock, random, true)
  }

  /** Whether reading the log now, with these settings, would give the same ids. */
  isValidFor({
    dedupeBy,
    dedupeCount,
    dedupeForMs,
    dedupeWithin,
    trackIds,
    statesDedupe,
  }: DedupeSettings): boolean {
    const own = this.#settings
    const stepMs = this.#clock.wallMs() - this.#clock.now() - this.#clockOffsetMs
    return (
      Math.abs(stepMs) <= MAX_CLOCK_STEP_MS &&
      Boolean(own.trackIds) === Boolean(trackIds) &&
      dedupesByDefault({ trackIds, statesDedupe }) === this.duplicates.isDefault &&
      own.dedupeBy === dedupeBy &&
      own.dedupeWithin === dedupeWithin &&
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
