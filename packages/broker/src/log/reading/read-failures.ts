import path from 'node:path'

import { isMissing, isShortage } from '@tsq/protocol/system-errors'

import type { Clock } from '../../time/clock.ts'
import type { Logger } from '../../base/logger.ts'
import { isAbsent } from '../disk/absence.ts'
import type { DiskHealth } from '../disk/disk-health.ts'
import type { OpenFiles } from '../disk/open-files.ts'
import type { Segment } from '../disk/segment.ts'

/** The delay before each retry. The last one is repeated. */
const PAUSES_MS = [1_000, 2_000, 4_000]
/** A segment counts as readable again if no read has failed for this long after a retry. */
const QUIET_MS = 5_000

export interface ReadFailureEvents {
  readonly logger: Logger
  /** Whether the log is a copy that can be made again, so that giving up on a segment loses nothing. */
  readonly isCopy: boolean
  /** All segments of the log. */
  readonly segments: readonly Segment[]
  /** A read has failed for a reason that may make an operator replace or remove the file. */
  onSuspect(segment: Segment): void
  /** Segments that could not be read may be tried again. */
  onRetry(): void
}

/** A segment whose last read has failed. */
export interface UnreadableSegment {
  readonly file: string
  /** The message of the last error. */
  readonly error: string
}

interface Failure {
  tries: number
  error: Error
  isWaiting: boolean
  /** The segments whose files were gone when this one was first found to be. */
  goneWith?: readonly Segment[] | undefined
  cancelTimer: (() => void) | undefined
}

/**
 * Retries failed segment reads until they succeed. An error says nothing about a file's content, so
 * the readers wait. Only a file that is known not to exist is skipped.
 *
 * Even that is retried first, since an operator may be replacing it. Files that are gone at the
 * same time share this wait.
 */
export class ReadFailures {
  readonly #open: OpenFiles
  readonly #clock: Clock
  readonly #disk: DiskHealth
  readonly #isOwnFolder: (() => boolean) | undefined
  readonly #events: ReadFailureEvents
  readonly #failures = new Map<Segment, Failure>()
  /** Segments that were gone both before and after the retries of another. */
  readonly #waitedFor = new WeakSet<Segment>()

  constructor(
    shared: { openFiles: OpenFiles; clock: Clock; disk: DiskHealth; isOwnFolder?: () => boolean },
    events: ReadFailureEvents,
  ) {
    this.#open = shared.openFiles
    this.#clock = shared.clock
    this.#disk = shared.disk
    this.#isOwnFolder = shared.isOwnFolder
    this.#events = events
  }

  get unreadable(): UnreadableSegment[] {
    if (this.#failures.size === 0) return []
    return Array.from(this.#failures, ([{ file }, { error }]) => ({ file, error: error.message }))
  }

  /** Whether the segment should not be read before `onRetry`. */
  isWaiting(segment: Segment): boolean {
    return this.#failures.get(segment)?.isWaiting === true
  }

  /** The last error of a segment that has failed recently. */
  errorOf(segment: Segment): Error | undefined {
    return this.#failures.get(segment)?.error
  }

  failed(segment: Segment, error: Error): void {
    const failure = this.#failures.get(segment) ?? this.#firstFailure(segment, error)
    if (!isShortage(error)) this.#events.onSuspect(segment)
    if (failure.isWaiting) return
    failure.cancelTimer?.()
    failure.isWaiting = true
    failure.error = error
    // The whole disk may have failed, which only a probe can report.
    this.#disk.suspect()
    const pauseMs = PAUSES_MS[isShortage(error) ? 0 : failure.tries++]
    const hasWaited = pauseMs === undefined || this.#waitedFor.has(segment)
    if (hasWaited && (this.#events.isCopy || this.#isGone(segment, error))) {
      for (const other of this.#goneAmong(failure.goneWith ?? [])) this.#waitedFor.add(other)
      segment.unreadable.add(0, segment.bytes)
      this.#failures.delete(segment)
      this.#clock.after(0, () => this.#events.onRetry())
      return
    }
    if (failure.tries === 1 && isMissing(error))
      failure.goneWith = this.#goneAmong(this.#events.segments)
    failure.cancelTimer = this.#clock.after(pauseMs ?? PAUSES_MS.at(-1)!, () =>
      this.#retry(segment, failure),
    )
  }

  #isGone(segment: Segment, error: Error): boolean {
    return isMissing(error) && this.#isAbsent(segment)
  }

  #isAbsent({ file }: Segment): boolean {
    try {
      return this.#isOwnFolder?.() !== false && isAbsent(this.#open.files, file)
    } catch {
      // The next retry asks again.
      return false
    }
  }

  /** Those of the segments whose files are known not to exist. Lists their folder. */
  findRemoved(segments: readonly Segment[]): Segment[] {
    const gone = this.#goneAmong(segments)
    // One is enough to rule out a detached volume.
    return gone.length > 0 && this.#isAbsent(gone[0]!) ? gone : []
  }

  #goneAmong(segments: readonly Segment[]): Segment[] {
    if (segments.length === 0) return []
    try {
      const names = new Set(this.#open.files.list(path.dirname(segments[0]!.file)))
      return segments.filter(({ file }) => !names.has(path.basename(file)))
    } catch {
      // Each of them gets its own retries.
      return []
    }
  }

  #firstFailure(segment: Segment, error: Error): Failure {
    this.#events.logger.error(`cannot read ${segment.file}, will retry - ${error.message}`, {
      about: 'disk',
    })
    const failure = { tries: 0, error, isWaiting: false, cancelTimer: undefined }
    this.#failures.set(segment, failure)
    return failure
  }

  #retry(segment: Segment, failure: Failure): void {
    failure.isWaiting = false
    failure.cancelTimer = this.#clock.after(QUIET_MS, () => this.#failures.delete(segment))
    // An operator may have replaced the file with a repaired copy, or removed it.
    if (!segment.isRemoved) this.#open.forget(segment.file)
    this.#events.onRetry()
  }

  close(): void {
    for (const { cancelTimer } of this.#failures.values()) cancelTimer?.()
    this.#failures.clear()
  }
}
