// Due times are stored in Unix ms, and waited for on the broker's monotonic clock. This converts between the two.
//
// The wall clock may be wrong, so each due time is stored with the time at which it was written. If the wall clock shows
// an earlier time than that, the channel counts on from the written time until the wall clock catches up. No message then
// waits longer than it had left, and what the channel stores does not depend on the wrong clock.

import { isParentTime } from '../../log/parents.ts'
import type { Alarms, AlarmTarget } from '../../time/alarms.ts'
import type { Clock } from '../../time/clock.ts'
import type { ChannelTimes } from './channel-times.ts'
import type { Messages } from '../messages.ts'

/** The wall clock is trusted if it is behind by no more than this. */
const TOLERANCE_MS = 1_000
/** While it is further behind, it is checked and the channel is saved this often, so that a restart keeps the time waited. */
const CHECK_EVERY_MS = 10_000

export interface DueTimeEvents {
  /** The channel needs a checkpoint. */
  onChanged(): void
  warn(text: string): void
}

/** The state while the wall clock is behind. */
interface Correction {
  offsetMs: number
  /** The messages that were deferred by the written time, in triples: sequence number, due time, deadline. */
  readonly deferred: number[]
  lastDeadline: number
}

export class DueTimes implements AlarmTarget {
  alarmAt = Infinity
  alarmSlot = -1
  readonly #clock: Clock
  readonly #alarms: Alarms
  readonly #times: ChannelTimes
  readonly #messages: Messages
  readonly #events: DueTimeEvents
  #wallOffsetMs = 0
  #correction: Correction | undefined

  constructor(
    shared: { readonly clock: Clock; readonly alarms: Alarms },
    { times, messages }: { readonly times: ChannelTimes; readonly messages: Messages },
    events: DueTimeEvents,
  ) {
    this.#clock = shared.clock
    this.#alarms = shared.alarms
    this.#times = times
    this.#messages = messages
    this.#events = events
  }

  /** What to add to a deadline to get the due time to store. */
  offsetMs(): number {
    const wallOffsetMs = this.#readWallOffset()
    const correction = this.#correction
    if (correction === undefined) return wallOffsetMs
    const hasCaughtUp = correction.offsetMs - wallOffsetMs <= TOLERANCE_MS
    if (!hasCaughtUp && this.#clock.now() < correction.lastDeadline) return correction.offsetMs
    this.#correction = undefined
    if (!hasCaughtUp) return wallOffsetMs
    const { deferred } = correction
    for (let i = 0; i < deferred.length; i += 3) {
      this.#times.bringForward(deferred[i]!, deferred[i + 2]!, deferred[i + 1]! - wallOffsetMs)
    }
    return wallOffsetMs
  }

  /**
   * What to subtract from stored due times to get their deadlines. Pass it to {@link defer}.
   *
   * @param writtenMs when they were written, in Unix ms; 0 for just now.
   */
  offsetFor(writtenMs: number): number {
    const wallOffsetMs = this.#readWallOffset()
    if (writtenMs === 0) return wallOffsetMs
    const offsetMs = writtenMs - this.#clock.now()
    return offsetMs - wallOffsetMs > TOLERANCE_MS ? offsetMs : wallOffsetMs
  }

  /** Defers a message until its stored due time. */
  defer(sequence: number, dueMs: number, offsetMs: number): void {
    // It may be in the past. Messages that are overdue then still come due in the order of their due times.
    const deadline = dueMs - offsetMs
    this.#messages.defer(sequence, deadline)
    if (offsetMs === this.#wallOffsetMs || isParentTime(dueMs)) return
    const correction = (this.#correction ??= this.#beginCorrection(offsetMs))
    correction.offsetMs = Math.max(correction.offsetMs, offsetMs)
    correction.lastDeadline = Math.max(correction.lastDeadline, deadline)
    correction.deferred.push(sequence, dueMs, deadline)
  }

  /** For deferred messages that were copied from another channel. */
  correctLike(other: DueTimes): void {
    if (other.#correction === undefined || other === this) return
    this.#correction = structuredClone(other.#correction)
    this.#alarms.set(this, this.#clock.now() + CHECK_EVERY_MS)
  }

  #beginCorrection(offsetMs: number): Correction {
    const seconds = Math.round((offsetMs - this.#wallOffsetMs) / 1_000)
    this.#events.warn(
      `the system clock is ${seconds} s behind the time at which deferred messages were stored; they wait for the time that they had left then`,
    )
    this.#alarms.set(this, this.#clock.now() + CHECK_EVERY_MS)
    return { offsetMs, deferred: [], lastDeadline: 0 }
  }

  /** The wall clock counts whole milliseconds, so the last offset is kept while it fits. Due times would drift otherwise. */
  #readWallOffset(): number {
    const before = this.#clock.now()
    const wallMs = this.#clock.wallMs()
    const minMs = wallMs - this.#clock.now()
    const isStillValid = this.#wallOffsetMs > minMs - 1 && this.#wallOffsetMs < wallMs - before + 1
    if (!isStillValid) this.#wallOffsetMs = minMs
    return this.#wallOffsetMs
  }

  wake(now: number): number {
    this.offsetMs()
    this.#events.onChanged()
    return this.#correction === undefined ? Infinity : now + CHECK_EVERY_MS
  }

  stop(): void {
    this.#alarms.drop(this)
  }
}
