import { isDefect } from '../base/assert.ts'
import type { ChannelLog } from '../channel/channel-log.ts'
import { LogReader } from '../log/reading/log-reader.ts'
import type { Clock } from '../time/clock.ts'
import type { PendingIds, TrackedPart } from './pending-ids.ts'

/** The most messages that one step reads. It takes a few milliseconds. */
export const STEP_MESSAGES = 8_192
/** The pause before the ids of an unreadable log are read again. */
export const REREAD_MS = 4_000

interface ReplayedPart extends TrackedPart {
  commit(): void
}

interface ReplayedIntake {
  readonly isDirty: boolean
  readonly tracked: { readonly pending: PendingIds } | undefined
}

/**
 * Gives replayed messages their ids back, in a topic with `track_ids`. It also removes the cancelled
 * and replaced ones that `Removals` does not list, so the moved channels wait until it has ended.
 *
 * A long replay is read in steps, since a partition's leader must keep sending heartbeats.
 */
export class ReplayReader {
  /** Resolves when the reading has ended or failed; undefined while there is none. */
  ended: Promise<void> | undefined
  readonly #part: ReplayedPart
  readonly #intake: ReplayedIntake
  readonly #clock: Clock
  /** The messages that remain to be read, end exclusive. */
  #next = Infinity
  #end = 0
  #onEnded: (() => void) | undefined
  #isScheduled = false
  #hasFailed = false

  constructor(part: ReplayedPart, intake: ReplayedIntake, clock: Clock) {
    this.#intake = intake
    this.#part = part
    this.#clock = clock
  }

  /** Starts to read for a channel that has just been moved. */
  add(channel: ChannelLog): void {
    this.#commit()
    this.#next = Math.min(this.#next, channel.cursor)
    this.#end = this.#part.log.committedSequence
    this.ended ??= new Promise((resolve) => (this.#onEnded = resolve))
    this.#part.gate.beginReplay(channel)
    this.#continue()
  }

  /** Reads the rest at once, for a lookup. @throws if a read fails. */
  complete(): void {
    while (this.#next < this.#end) {
      const error = this.#step()
      if (error !== undefined) throw error
    }
  }

  #continue(): void {
    const error = this.#step()
    if (this.#next >= this.#end || this.#isScheduled) return
    this.#isScheduled = true
    const resume = (): void => {
      this.#isScheduled = false
      this.#continue()
    }
    if (error === undefined) this.#clock.soon(resume)
    else this.#clock.after(REREAD_MS, resume)
  }

  /** Returns the error of a failed read. */
  #step(): Error | undefined {
    const { isExiting, logger, gate } = this.#part
    const pending = isExiting ? undefined : this.#intake.tracked?.pending
    const error = pending && this.#read(pending)
    if (pending === undefined || this.#next >= this.#end) this.#next = Infinity
    if (error !== undefined && !this.#hasFailed) {
      const text = `track_ids: failed to read the ids of a replay, will retry - ${error.message}`
      logger.error(text, { about: 'disk' })
    }
    this.#hasFailed = error !== undefined
    // After an error, the channels deliver what precedes the unreadable segment, as they always do.
    if (this.#hasFailed || this.#next === Infinity) {
      gate.endReplays()
      this.#onEnded?.()
      this.ended = undefined
    }
    return error
  }

  #read(pending: PendingIds): Error | undefined {
    const { log, channels } = this.#part
    if (this.#next >= this.#end) return undefined
    this.#commit()
    log.addGapsToHoles()
    const reader = new LogReader(log, Infinity)
    const superseded: number[] = []
    let next = Math.max(this.#next, log.firstSequence)
    let error: Error | undefined
    for (let i = 0; i < STEP_MESSAGES && next < this.#end && !reader.isPauseDue; i++) {
      const found = reader.find(next)
      if (found.kind === 'frame') {
        const earlier = pending.readReplayed(next, found)
        if (earlier > 0) superseded.push(earlier)
        next += 1
      } else if (found.error === undefined) {
        next = found.next
      } else {
        error = log.readFailure(next, found.error)
        break
      }
    }
    try {
      for (const orphan of pending.families.takeOrphans()) superseded.push(orphan)
      pending.families.linkReturned()
      this.#next = next
    } catch (cause) {
      if (isDefect(cause)) throw cause
      error ??= cause as Error
    }
    superseded.sort((a, b) => a - b)
    for (const { admin } of channels.values()) admin.cancelAgain(superseded)
    return error
  }

  /** The table must not be changed while a replacement is half done. */
  #commit(): void {
    if (this.#intake.isDirty) this.#part.commit()
  }
}
