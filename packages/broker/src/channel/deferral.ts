// Hot: runs for every slice that is delivered.

import type { Clock } from '../clock.ts'
import { isForAnother } from '../log/single-channel.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { DueTimes } from './due-times.ts'
import { DEFERRED, DUE, WAITING } from './window/cells.ts'
import type { Window } from './window/window.ts'

/**
 * Tracks the deferred messages ahead of a channel's cursor. In the log they are interleaved with other messages, but
 * they are added to the window ("absorbed") at commit time, so that they come due on time however far the cursor lags.
 * The cursor later skips them.
 */
export class Deferral {
  /** Deferred messages below are in the window, or settled. */
  absorbedSequence: number
  /** How many of them are still ahead of the cursor. */
  aheadCount = 0
  /** How many of those are already due, and are delivered when the cursor reaches them. */
  dueCount = 0
  /** Set if part of the log could not be read. Nothing from `absorbedSequence` on may be delivered until it has been. */
  #isIncomplete = false
  readonly #log: TopicLog
  readonly #window: Window
  readonly #dueTimes: DueTimes
  readonly #clock: Clock
  readonly #onAbsorbed: () => void
  readonly #onDue: (sequence: number) => void
  /** The pseudo due time that marks messages addressed to this channel only. */
  readonly #singleChannelMarker: number
  /** After a seek, messages below are delivered in log order if they came due before `#inPlaceMs` or are for this channel only. */
  #inPlaceEnd = 0
  /** Unix ms. */
  #inPlaceMs = 0

  constructor(
    log: TopicLog,
    window: Window,
    dueTimes: DueTimes,
    shared: {
      clock: Clock
      singleChannelMarker: number
      onAbsorbed: () => void
      onDue: (sequence: number) => void
    },
  ) {
    this.#log = log
    this.#window = window
    this.#dueTimes = dueTimes
    this.#clock = shared.clock
    this.#singleChannelMarker = shared.singleChannelMarker
    this.#onAbsorbed = shared.onAbsorbed
    this.#onDue = shared.onDue
    this.absorbedSequence = window.cursor
  }

  /** The exclusive end of the deliverable messages; at most `released`. */
  limit(released: number): number {
    return this.#isIncomplete ? Math.min(released, this.absorbedSequence) : released
  }

  /** Adds a message that has just been committed. */
  absorb(sequence: number, dueMs: number): void {
    // Earlier messages must be absorbed first.
    if (!this.#isIncomplete) this.#takeOn(sequence, dueMs, 0)
  }

  /** Adds the deferred messages in the log from the cursor up to `released`, as far as they can be read now. */
  absorbFromLog(released: number): void {
    this.aheadCount = 0
    const isWhole = this.#log.forEachDeferred(
      this.#window.cursor,
      (sequence, dueMs, publishedMs) => {
        if (sequence >= released || !this.#log.isThere(sequence)) return
        if (sequence < this.absorbedSequence) this.aheadCount += 1
        else this.#takeOn(sequence, dueMs, publishedMs)
      },
    )
    this.#isIncomplete = !isWhole
    if (isWhole) this.absorbedSequence = Math.max(this.absorbedSequence, released)
  }

  /** Retries after a failed read. */
  resume(released: number): void {
    if (this.#isIncomplete) this.absorbFromLog(released)
  }

  /** @param publishedMs 0 for just now. */
  #takeOn(sequence: number, dueMs: number, publishedMs: number): void {
    if (sequence < this.absorbedSequence) return
    this.absorbedSequence = sequence + 1
    this.aheadCount += 1
    // The cursor skips it, like a deferred message that has been finished.
    if (isForAnother(dueMs, this.#singleChannelMarker)) return
    if (sequence < this.#inPlaceEnd && dueMs <= this.#inPlaceMs) {
      this.#window.addStraggler(sequence, DUE, 0)
      this.dueCount += 1
    } else if (dueMs < 0) {
      this.#window.addStraggler(sequence, WAITING, 0)
      this.#onDue(sequence)
    } else {
      this.#window.addStraggler(sequence, DEFERRED, 0)
      this.#dueTimes.defer(sequence, dueMs, this.#dueTimes.offsetFor(publishedMs))
    }
    this.#onAbsorbed()
  }

  /** How many messages of the range, end exclusive, are addressed to another channel. */
  countForOthers(from: number, to: number): number {
    let count = 0
    const visit = (sequence: number, dueMs: number): void => {
      if (isForAnother(dueMs, this.#singleChannelMarker) && this.#log.isThere(sequence)) count += 1
    }
    this.#log.forEachDeferred(from, visit, to)
    return count
  }

  /** Whether the message at the cursor is known to be deferred. Does not read the log. */
  isAtCursor(): boolean {
    return this.aheadCount > 0 && this.#window.stragglers.find(this.#window.cursor) !== -1
  }

  /** Moves the cursor past a deferred message. Returns whether that made the message deliverable. */
  pass(): boolean {
    const { cursor } = this.#window
    this.#window.pass(1)
    if (this.aheadCount > 0) this.aheadCount -= 1
    return this.#release(cursor)
  }

  #release(sequence: number): boolean {
    if (this.dueCount === 0 || this.#window.stateOf(sequence) !== DUE) return false
    this.dueCount -= 1
    this.#onDue(sequence)
    return true
  }

  /** Moves the cursor far ahead. */
  jumpTo(sequence: number): void {
    const from = this.#window.cursor
    this.#window.jumpTo(sequence)
    if (this.aheadCount === 0) return
    if (this.dueCount > 0) this.#releaseBetween(from, sequence)
    // The skipped messages can be counted only if they have not been deleted.
    const isThere = from >= this.#log.firstSequence
    const [first, end] = isThere ? [from, sequence] : [sequence, Infinity]
    let count = 0
    const visit = (deferred: number): void => {
      if (deferred < this.absorbedSequence && this.#log.isThere(deferred)) count += 1
    }
    if (!this.#log.forEachDeferred(first, visit, end)) this.#isIncomplete = true
    this.aheadCount = isThere ? this.aheadCount - count : count
  }

  #releaseBetween(from: number, end: number): void {
    // A replay of a compacted segment crosses many short gaps.
    if (end - from < this.#window.stragglers.count) {
      for (let sequence = from; sequence < end; sequence++) this.#release(sequence)
      return
    }
    const passed: number[] = []
    this.#window.stragglers.forEach((sequence) => {
      if (sequence < end) passed.push(sequence)
    })
    for (const sequence of passed.toSorted((a, b) => a - b)) this.#release(sequence)
  }

  /** Restarts after a seek. Messages that are already due are delivered in log order. */
  restart(released: number): void {
    this.clear(0)
    this.absorbedSequence = this.#window.cursor
    this.#inPlaceMs = this.#clock.wallMs()
    this.#inPlaceEnd = released
    this.absorbFromLog(released)
  }

  /** Forgets all deferred messages below `released`. */
  clear(released: number): void {
    this.aheadCount = 0
    this.dueCount = 0
    this.#isIncomplete = false
    this.absorbedSequence = Math.max(this.absorbedSequence, released)
  }
}
