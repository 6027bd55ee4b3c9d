// Hot: `expect` runs for every slice that is delivered, the rest for every message that times out or comes due.

import { type Alarms, RETRY_MS, type AlarmTarget } from '../../time/alarms.ts'
import { DEFERRED, IN_FLIGHT } from '../../window/cells.ts'
import type { Wakeups } from '../wakeups.ts'
import { DeadlineQueue, LargeTimeHeap, TimeHeap } from '../queues.ts'
import type { WindowView } from '../../window/window.ts'

/** The maximum number of timeouts and due messages handled per wake. A million may come due at the same moment. */
const MAX_AT_ONCE = 1_024

export interface TimeEvents {
  /** A message in flight got no response before its deadline. */
  timedOut(sequence: number): void
  /** A deferred message may be delivered. */
  cameDue(sequence: number): void
}

/** Tracks the in-flight deadlines and due times of the messages in a channel's window. */
export class ChannelTimes implements AlarmTarget {
  alarmAt = Infinity
  alarmSlot = -1
  readonly #wakeups: Wakeups
  readonly #window: WindowView
  readonly #alarms: Alarms
  readonly #events: TimeEvents
  /** The deadlines of deliveries, by the length of the timeout. */
  readonly #deadlines = new Map<number, DeadlineQueue>()
  /** Touched messages whose original deadline has passed, ordered by their extended deadline. */
  readonly #touched = new TimeHeap()
  /**
   * For each message whose deadline was set anew, the time of its valid entry in `#touched`. Its other
   * entries are dropped when they fire. A lease would otherwise gain one with every reconnect.
   */
  #latest: Map<number, number> | undefined
  #deferred = new LargeTimeHeap()
  /** An exception from one message's event, rethrown after the others are handled. That message is retried. */
  #defect: Error | undefined

  constructor(window: WindowView, alarms: Alarms, wakeups: Wakeups, events: TimeEvents) {
    this.#wakeups = wakeups
    this.#window = window
    this.#alarms = alarms
    this.#events = events
  }

  /** Registers the deadline of messages that have just been delivered; `to` is exclusive. */
  expect(timeoutMs: number, deadline: number, from: number, to: number): void {
    let queue = this.#deadlines.get(timeoutMs)
    if (queue === undefined) {
      queue = new DeadlineQueue()
      this.#deadlines.set(timeoutMs, queue)
    }
    queue.push(deadline, from, to)
    if (queue.wantsCompaction()) this.#compact(queue, timeoutMs)
    this.#alarms.set(this, queue.peekTime())
  }

  /** Inside {@link expect}, this closure would cost every call an allocation. */
  #compact(queue: DeadlineQueue, timeoutMs: number): void {
    queue.compact((fires, first, end) => this.#isLive(timeoutMs, fires, first, end))
  }

  /** Sets the deadline of a message in flight, and starts a timer for it. */
  expectDeadline(sequence: number, deadline: number): void {
    this.#window.setDeadline(sequence, deadline)
    this.#latest ??= new Map()
    this.#latest.set(sequence, deadline)
    this.#touched.push(deadline, sequence)
    this.#alarms.set(this, deadline)
  }

  /** Changes the deadline of a message in flight. A later one is found when its timer fires. */
  moveDeadline(sequence: number, deadline: number): void {
    if (deadline < this.#window.deadlineOf(sequence)) this.expectDeadline(sequence, deadline)
    else this.#window.setDeadline(sequence, deadline)
  }

  /** The earliest due time, or Infinity. Its message may have been removed. */
  get nextDue(): number {
    return this.#deferred.peekTime()
  }

  /** Registers a deferred message. @param due on the broker's clock. */
  expectDue(sequence: number, due: number): void {
    this.#deferred.push(due, sequence)
    this.#alarms.set(this, due)
  }

  /** Makes a message due at an earlier time, if it is still deferred until `from`. */
  bringForward(sequence: number, from: number, to: number): void {
    if (to >= from || this.#window.stateOf(sequence) !== DEFERRED) return
    if (this.#window.deadlineOf(sequence) !== from) return
    this.#window.setDeadline(sequence, to)
    this.#deferred.push(to, sequence)
    this.#alarms.set(this, to)
  }

  /** As `TimeHeap.search`. A message may have been removed, or deferred to another time. */
  searchDueTimes(visit: (due: number, sequence: number) => boolean): void {
    this.#deferred.search(visit)
  }

  /** For {@link resumeFrom}. */
  copyDueTimes(): LargeTimeHeap {
    return this.#deferred.copy()
  }

  /** For a window that was copied. @param dueTimes may include messages that it lacks. */
  resumeFrom(dueTimes: LargeTimeHeap): void {
    this.#deferred = dueTimes
    if (this.nextDue < Infinity) this.#alarms.set(this, dueTimes.peekTime())
  }

  /** Forgets all deadlines and due times. */
  clear(): void {
    this.#deferred.clear()
    this.#touched.clear()
    this.#latest = undefined
    this.#deadlines.clear()
  }

  stop(): void {
    this.#alarms.drop(this)
  }

  wake(now: number): number {
    let left = MAX_AT_ONCE
    for (const [timeoutMs, queue] of this.#deadlines) {
      while (left > 0 && queue.peekTime() <= now) {
        left -= this.#timeOutFirst(queue, timeoutMs, now, left)
      }
      if (queue.length === 0) this.#deadlines.delete(timeoutMs)
    }
    for (; left > 0 && this.#touched.peekTime() <= now; left--) {
      const time = this.#touched.peekTime()
      const sequence = this.#touched.pop()
      if ((this.#latest?.get(sequence) ?? time) !== time) continue
      if (this.#window.stateOf(sequence) === IN_FLIGHT) this.#timeOutOrWait(sequence, now)
      if (this.#latest?.get(sequence) === time) this.#latest.delete(sequence)
    }
    this.endDelays(now, left)
    this.#wakeups.onTimer()
    const defect = this.#defect
    this.#defect = undefined
    if (defect !== undefined) throw defect
    let next = Math.min(this.#touched.peekTime(), this.#deferred.peekTime())
    for (const queue of this.#deadlines.values()) next = Math.min(next, queue.peekTime())
    return next
  }

  /** Lets at most `max` messages come due, earliest first. Their alarm stays set, and starts their delivery. */
  endDelays(now: number, max = MAX_AT_ONCE): void {
    for (let left = max; left > 0 && this.#deferred.peekTime() <= now; left--) {
      const sequence = this.#deferred.pop()
      if (this.#isDue(sequence, now)) this.#comeDue(sequence, now)
    }
  }

  /** Times out at most `max` messages of the first record. Returns how many. */
  #timeOutFirst(queue: DeadlineQueue, timeoutMs: number, now: number, max: number): number {
    const fires = queue.peekTime()
    const to = queue.peekTo()
    let count = 0
    for (let sequence = this.#firstUnsettled(queue.peekFrom()); sequence < to; sequence++) {
      if (!this.#isOfRecord(sequence, timeoutMs, fires)) continue
      if (count === max) {
        queue.cutTo(sequence)
        return count
      }
      this.#timeOutOrWait(sequence, now)
      count += 1
    }
    queue.shift()
    return count
  }

  #checkAt(time: number, sequence: number): void {
    if (this.#latest?.has(sequence) === true) this.#latest.set(sequence, time)
    this.#touched.push(time, sequence)
  }

  #timeOutOrWait(sequence: number, now: number): void {
    const deadline = this.#window.deadlineOf(sequence)
    if (deadline > now) {
      this.#checkAt(deadline, sequence)
      return
    }
    try {
      this.#events.timedOut(sequence)
    } catch (error) {
      this.#defect = error as Error
      if (this.#window.stateOf(sequence) === IN_FLIGHT) {
        this.#checkAt(now + RETRY_MS, sequence)
      }
    }
  }

  /** The message may have been deferred again, to a later time, since it was queued. */
  #isDue(sequence: number, now: number): boolean {
    const isDeferred = this.#window.stateOf(sequence) === DEFERRED
    return isDeferred && this.#window.deadlineOf(sequence) <= now
  }

  #comeDue(sequence: number, now: number): void {
    try {
      this.#events.cameDue(sequence)
    } catch (error) {
      this.#defect = error as Error
      if (this.#window.stateOf(sequence) === DEFERRED) this.expectDue(sequence, now + RETRY_MS)
    }
  }

  #isLive(timeoutMs: number, fires: number, from: number, to: number): boolean {
    for (let sequence = this.#firstUnsettled(from); sequence < to; sequence++) {
      if (this.#isOfRecord(sequence, timeoutMs, fires)) return true
    }
    return false
  }

  /** Skips messages that were settled long ago. */
  #firstUnsettled(from: number): number {
    const { floor, stragglers } = this.#window
    return stragglers.count === 0 ? Math.max(from, floor) : from
  }

  /** Whether the message is still in flight from the delivery that this record covers. */
  #isOfRecord(sequence: number, timeoutMs: number, fires: number): boolean {
    const slot = this.#window.find(sequence)
    if (slot === -1) return false
    const { state, deliveredAt } = this.#window.cells
    return state[slot] === IN_FLIGHT && deliveredAt[slot]! + timeoutMs <= fires
  }
}
