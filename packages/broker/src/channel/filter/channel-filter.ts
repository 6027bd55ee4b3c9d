// Hot: runs for every message of a topic, in each channel with a filter. See docs/dev/delivery.md#filters.

import { frameBytesAt } from '@tsq/protocol'

import type { Chunk } from '../../log/memory/chunk.ts'
import { LogReader } from '../../log/reading/log-reader.ts'
import { coversFilter, type Filter, formatFilter } from '../../settings/values/filter.ts'
import { DEAD_LETTERING, DUE, HELD, IN_FLIGHT, SETTLED, WAITING } from '../../window/cells.ts'
import { childCountOf } from '../../log/parents.ts'
import { waitsForChildren } from '../families/families.ts'
import type { MessageFilter } from '../messages.ts'
import { FrameFinder } from '../order/frame-finder.ts'
import type { ChannelState } from '../state.ts'
import { FOR_CURSOR, FOR_RECHECK } from '../wakeups.ts'
import { type FieldCounts, Matcher } from './matcher.ts'
import type { UnmatchedCounter } from './unmatched-counter.ts'
import { UnreleasedMatches } from './unreleased-matches.ts'
import { unsettledBelow } from './unsettled.ts'

/** The work of one turn, in bytes of messages: a millisecond or two. */
const BUDGET = 1024 * 1024
/** What a message costs apart from its bytes. */
const OVERHEAD = 128

interface FilterHost {
  readonly releasedSequence: number
  readonly unmatched: UnmatchedCounter
  filterHistoryChanged(): void
}

/**
 * Applies a channel's filter to one log.
 *
 * It moves the cursor to the end of the released messages without waiting for a consumer. A message
 * that matches is held, and any other is passed. So the window lists exactly the channel's messages,
 * and depth, limits, listings, ids, compaction and checkpoints need not know the filter.
 *
 * The messages that are already in the window may have entered under another filter, or none. They
 * are checked again after a change. A checkpoint does not say whether that was completed, so they are
 * also checked whenever the log is opened.
 */
export class ChannelFilter implements MessageFilter {
  readonly #state: ChannelState
  readonly #host: FilterHost
  readonly #onChanged: () => void
  readonly #unreadFrames: FrameFinder
  readonly #earlierFrames: FrameFinder
  #filter: Filter = []
  /** For the messages at the cursor. It sees each once, so its counts can be reported. */
  #matcher = new Matcher([])
  /** For all other checks. */
  #secondMatcher = this.#matcher
  /** The message that is checked again next; 0 before the first, and Infinity after the last. */
  #recheckAt = 0
  #toRecheck: Iterator<number, undefined> | undefined
  /** Messages below were released before the filter applied, and are in `message_count` already. */
  #countedEnd: number
  /** Whether the current recheck has removed a message. */
  #hasRemoved = false
  #unreleased: UnreleasedMatches | undefined

  /** @param onChanged called when the channel needs a new checkpoint. */
  constructor(state: ChannelState, host: FilterHost, onChanged: () => void) {
    this.#state = state
    this.#host = host
    this.#onChanged = onChanged
    this.#unreadFrames = new FrameFinder(state, FOR_CURSOR)
    this.#earlierFrames = new FrameFinder(state, FOR_RECHECK)
    this.#countedEnd = host.releasedSequence
  }

  /** Whether another filter may match messages that this one has skipped. */
  isWidenedBy(filter: Filter): boolean {
    return !coversFilter(this.#filter, filter)
  }

  apply(filter: Filter): void {
    if (formatFilter(filter) === formatFilter(this.#filter)) return
    if (!coversFilter(filter, this.#filter)) this.#beginRecheck()
    this.#filter = filter
    this.#matcher = new Matcher(filter, this.#state.log)
    this.#secondMatcher = new Matcher(filter)
    this.#unreleased = undefined
  }

  /** What the channel will get of the messages that its paused topic withholds; never too much. */
  countUnreleased(): { messages: number; bytes: number } {
    this.#unreleased ??= new UnreleasedMatches(this.#state.log, (frame) =>
      isAddressed(frame.dueMs) ? false : this.matches(frame.bytes, frame.start, frame.hasHeaders),
    )
    return this.#unreleased.count(this.#host.releasedSequence)
  }

  /** The counts since the filter was set or the log was opened. */
  get fields(): readonly FieldCounts[] {
    return this.#matcher.fields
  }

  get isCaughtUp(): boolean {
    return this.#recheckAt === Infinity && this.#state.window.cursor >= this.#host.releasedSequence
  }

  moved(): void {
    this.#countedEnd = 0
    this.#beginRecheck()
  }

  /** Does a turn's share of the work, and requests a turn for the rest. */
  run(): void {
    if (this.#recheckAt < Infinity) this.#recheck()
    this.#advance(BUDGET)
  }

  /**
   * Checks the messages that a commit has just released, unless earlier ones are still unread. No
   * request can then see them as waiting, and publishers cannot outrun the filter.
   */
  released(from: number): void {
    if (this.#state.window.cursor >= from) this.#advance(Infinity)
  }

  // ---- Single messages ------------------------------------------------------------------------------------------

  matches(bytes: Buffer, offset: number, hasHeaders: boolean): boolean {
    return this.#secondMatcher.matches(bytes, offset, hasHeaders)
  }

  rejects(
    sequence: number,
    bytes: Buffer,
    offset: number,
    hasHeaders: boolean,
    dueMs: number,
  ): boolean {
    // A message with cells may be ahead of the cursor, or may have been in flight at the last check.
    // A parent was kept whatever the last check said.
    const isChecked =
      sequence < this.#recheckAt &&
      this.#state.window.held.has(sequence) &&
      childCountOf(dueMs) === undefined
    return !isChecked && !isAddressed(dueMs) && !this.matches(bytes, offset, hasHeaders)
  }

  excludes(sequence: number): boolean {
    const { log, window } = this.#state
    const state = window.stateOf(sequence)
    if (isRunning(state) || (state !== SETTLED && this.isCaughtUp)) return false
    const found = new LogReader(log).find(sequence)
    if (found.kind !== 'frame') return false
    return this.rejects(sequence, found.bytes, found.start, found.hasHeaders, found.dueMs)
  }

  /** Removes a message from the window, unless it is too late for that. */
  #remove(sequence: number): void {
    const { window, messages, redelivery } = this.#state
    const state = window.stateOf(sequence)
    // A parent outlasts its children, which would otherwise pass for orphans. It is skipped once it is due.
    if (isRunning(state) || waitsForChildren(window, sequence)) return
    messages.settle(sequence, 'filtered')
    messages.filterHistory?.addRemoved(sequence)
    if (state === WAITING) redelivery.drop()
    this.#onChanged()
  }

  // ---- Unread messages ------------------------------------------------------------------------------------------

  #advance(budget: number): void {
    const { log, window, deferral, wakeups } = this.#state
    const frames = this.#unreadFrames
    const released = deferral.limit(this.#host.releasedSequence)
    for (
      let left = budget;
      window.cursor < released && !frames.isWaitingForDisk;
      left -= OVERHEAD
    ) {
      if (left <= 0) return wakeups.requestTurn()
      const { cursor } = window
      const next = Math.min(window.droppedAhead.skip(log.holes.skip(cursor)), released)
      if (next > cursor) {
        deferral.jumpTo(next)
      } else {
        const chunk = frames.find(cursor, false)
        if (chunk === undefined) return
        left -=
          chunk.nextDeferred(cursor) === cursor
            ? this.#checkDeferred(chunk, frames.offset)
            : this.#checkRun(chunk, frames.offset, released)
      }
      this.#onChanged()
    }
  }

  /** Checks the consecutive messages at the cursor, within one chunk. Returns the cost. */
  #checkRun(chunk: Chunk, offset: number, released: number): number {
    const { log, window, messages, counts } = this.#state
    const { bytes } = chunk
    const matcher = this.#matcher
    const { unmatched } = this.#host
    const first = window.cursor
    const hasHeaders = chunk.hasHeaders(first)
    const gap = Math.min(log.holes.nextFrom(first), window.droppedAhead.nextFrom(first))
    const end = Math.min(chunk.nextDeferred(first), chunk.alikeUntil(first), gap, released)
    let at = offset
    let skipped = 0
    for (let sequence = first; sequence < end; sequence++, at += frameBytesAt(bytes, at)) {
      if (!matcher.matches(bytes, at, hasHeaders, sequence)) {
        skipped += 1
        unmatched.skipped(this, sequence, bytes, at, hasHeaders)
        continue
      }
      messages.jumpTo(sequence)
      messages.holdNext(1)
      if (sequence >= this.#countedEnd) counts.received += 1
    }
    messages.jumpTo(end)
    unmatched.passed(end)
    messages.countSettled(skipped, 'filtered')
    return at - offset + (end - first) * OVERHEAD
  }

  /** Checks the deferred message at the cursor, which has cells unless it is settled. Returns the cost. */
  #checkDeferred(chunk: Chunk, offset: number): number {
    const { window, messages, deferral, counts } = this.#state
    const { cursor } = window
    const { unmatched } = this.#host
    const state = window.stateOf(cursor)
    if (state !== SETTLED) {
      const isWanted =
        isAddressed(chunk.dueMsOf(cursor)) ||
        this.#matcher.matches(chunk.bytes, offset, chunk.hasHeaders(cursor), cursor)
      if (!isWanted) {
        unmatched.skipped(this, cursor, chunk.bytes, offset, chunk.hasHeaders(cursor))
        this.#remove(cursor)
      } else if (state === DUE && messages.order === undefined) {
        // A replayed message keeps its place among the held ones. A key scheduler sees to that itself.
        messages.move(cursor, HELD)
      }
      if (isWanted && cursor >= this.#countedEnd) counts.received += 1
    }
    unmatched.passed(cursor + 1)
    deferral.pass()
    return frameBytesAt(chunk.bytes, offset)
  }

  // ---- Messages behind the cursor -------------------------------------------------------------------------------

  #beginRecheck(): void {
    this.#recheckAt = 0
    this.#toRecheck = undefined
    this.#state.wakeups.requestTurn()
  }

  #recheck(): void {
    const { log, window, wakeups } = this.#state
    const frames = this.#earlierFrames
    const rest = (this.#toRecheck ??= unsettledBelow(window, window.cursor))
    for (let left = BUDGET; this.#recheckAt < Infinity; left -= OVERHEAD) {
      if (left <= 0) return wakeups.requestTurn()
      const sequence = this.#recheckAt
      if (window.stateOf(sequence) !== SETTLED && log.exists(sequence)) {
        const chunk = frames.isWaitingForDisk ? undefined : frames.find(sequence, false)
        if (chunk === undefined) return
        const { bytes } = chunk
        const hasHeaders = chunk.hasHeaders(sequence)
        left -= frameBytesAt(bytes, frames.offset)
        if (this.rejects(sequence, bytes, frames.offset, hasHeaders, chunk.dueMsOf(sequence))) {
          this.#remove(sequence)
          this.#hasRemoved = true
        }
      }
      this.#recheckAt = rest.next().value ?? Infinity
    }
    if (this.#hasRemoved) this.#host.filterHistoryChanged()
    this.#hasRemoved = false
  }
}

/**
 * Whether a message with this due time is addressed to a single channel, as a returned dead letter
 * is. No filter applies to it: somebody has asked for exactly that delivery.
 */
export function isAddressed(dueMs: number): boolean {
  return dueMs < 0
}

function isRunning(state: number): boolean {
  return state === IN_FLIGHT || state === DEAD_LETTERING
}
