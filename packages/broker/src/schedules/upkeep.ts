// Lets a log drop the records that its schedules no longer need. See docs/dev/schedules.md#what-the-log-keeps.

import { PublishFailure } from '../log/outcomes.ts'
import type { Clock } from '../time/clock.ts'
import type { KeptRecords, Release } from './kept-records.ts'
import { mayWrite, type ScheduledPart } from './scheduled-part.ts'

const INTERVAL_MS = 1_000
/** The interval while records are being copied. */
const BUSY_INTERVAL_MS = 20
const COPIED_AT_ONCE = 256
/** Fewer removals than this are not worth a write. */
export const MIN_REMOVALS = 1_024

/** Each method but `count` may throw a {@link PublishFailure}. */
interface Writer {
  count(): number
  saveProgress(): void
  copyForward(record: number): void
  raiseFloor(): void
}

export class Upkeep {
  readonly #part: ScheduledPart
  readonly #clock: Clock
  readonly #kept: KeptRecords
  readonly #writer: Writer
  /** Set until its sync has succeeded. */
  #release: Release | undefined
  #cancel: (() => void) | undefined
  #isSyncing = false
  #isStopped = false

  constructor(part: ScheduledPart, clock: Clock, kept: KeptRecords, writer: Writer) {
    this.#part = part
    this.#clock = clock
    this.#kept = kept
    this.#writer = writer
  }

  request(afterMs = INTERVAL_MS): void {
    if (this.#cancel !== undefined || this.#isStopped || this.#part.kind === 'restored') return
    this.#cancel = this.#clock.after(afterMs, () => {
      this.#cancel = undefined
      this.#sync()
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#cancel?.()
  }

  #sync(): void {
    const part = this.#part
    if (this.#isSyncing || !mayWrite(part)) return this.request()
    if (part.intake.isDirty) part.commit()
    const release = (this.#release ??= this.#kept.takeRelease())
    const synced = (error: Error | null): void => {
      this.#isSyncing = false
      if (this.#isStopped) return
      if (error !== null) return this.request()
      this.#release = undefined
      if (release === undefined) return this.#write()
      this.#kept.release(release)
      part.deleteUnneeded()
      this.#write()
      // More may have been written since this release was taken.
      this.request()
    }
    if (release === undefined || part.log.isSynced(release.written)) return synced(null)
    this.#isSyncing = true
    part.log.syncRangeLater(release.written, synced)
  }

  #write(): void {
    if (!mayWrite(this.#part)) return this.request()
    const { definitions, removals } = this.#kept
    const count = this.#writer.count()
    const oldest = definitions.next(0)
    const obsolete = removals.countIn(0, oldest)
    try {
      // A schedule that seldom runs holds the floor back. Copying only when there are more removals than
      // schedules costs at most one copy for each removal.
      if (removals.count - obsolete > Math.max(count, MIN_REMOVALS)) {
        this.request(BUSY_INTERVAL_MS)
        const end = this.#part.log.committedSequence
        for (let i = 0, at = oldest; i < COPIED_AT_ONCE && at < end; i++) {
          this.#writer.copyForward(at)
          at = definitions.next(at + 1)
        }
      } else if (obsolete > (count === 0 ? 1 : MIN_REMOVALS)) {
        this.#writer.raiseFloor()
      }
      this.#writer.saveProgress()
    } catch (error) {
      if (!(error instanceof PublishFailure)) throw error
      this.request()
    }
  }
}
