// Hot: reads every message of a channel with `order_by` or `fair_by`.

import { frameBytesAt } from '@tsq/protocol'

import type { Steps } from '../../steps.ts'
import type { Expiry } from '../delivery/expiry.ts'
import type { ChannelLimits } from '../host.ts'
import type { ChannelParts } from '../parts.ts'
import { NumberQueue } from '../queues.ts'
import { DEFERRED, DUE, HELD, IN_FLIGHT, SETTLED, WAITING } from '../window/cells.ts'
import { FOR_INDEX } from '../wakeups.ts'
import { ABSENT } from './index/entries.ts'
import { FrameFinder } from './frame-finder.ts'
import type { KeyIndex } from './index/key-index.ts'

/** The maximum number of waiting messages in the index of one log. The cursor stops there. */
export const MAX_HELD = 20_000_000
/** The same for their keys. */
export const MAX_KEYS = 5_000_000
/** The cursor also stops while this many keys only wait for a consumer: a further key would wait for all of them anyway. */
export const MAX_READY_KEYS = 100_000
/** The share of the node's memory at which all indexes stop growing. */
export const INDEX_SHARE = 1 / 8
/** An index may hold this many waiting messages even then, so that one channel cannot stop the keys of the others. */
export const MIN_HELD = 100_000
/** About how much memory an entry, an ordering key and a lane take. */
const [ENTRY_BYTES, KEY_BYTES, LANE_BYTES] = [24, 56, 136]

/** The work of one turn, in bytes of messages: about 3 ms. It is more than a publisher can add in a turn. */
const BUDGET = 2 * 1024 * 1024
/** What a message costs apart from its bytes. */
const OVERHEAD = 192
/** How many sequence numbers are searched for messages with cells in a turn. */
const STEP = 16_384

export interface IndexerContext {
  readonly limits: Pick<ChannelLimits, 'maxHeld' | 'indexMemory'>
  readonly expiry: Expiry
  /** Requeues failed messages whose dead letters are not written yet. Returns whether no dead letter is still pending. */
  cancelDeadLetters(): boolean
}

/**
 * Adds a channel's messages to its index, a few milliseconds per turn. It does not wait for consumers, so the cursor stays at
 * the end of the log, and a new key is seen at once however many messages wait.
 *
 * The index is never stored. It is rebuilt in log order, so that every key's queue is correct as far as it goes, and delivery
 * need not wait for the rest.
 */
export class Indexer {
  readonly frames: FrameFinder
  readonly #index: KeyIndex
  readonly #parts: ChannelParts
  readonly #context: IndexerContext
  /** Messages that were in flight when the rebuild began. Only without `order_by`. */
  readonly #inFlight = new NumberQueue()
  /** The other messages with cells from that time, ascending. */
  readonly #earlier = new NumberQueue()
  /** Deferred messages that have come due, in that order. */
  readonly #due = new NumberQueue()
  /** The messages of `Window.held` below are indexed. */
  #indexedEnd = 0
  #collecting: Steps<void> | undefined
  #hasCollected = false
  #budget = 0
  /** Its part of `indexMemory.bytes`. */
  #countedBytes = 0

  constructor(index: KeyIndex, parts: ChannelParts, context: IndexerContext) {
    this.#index = index
    this.#parts = parts
    this.#context = context
    this.frames = new FrameFinder(parts, FOR_INDEX)
  }

  /** False while a delivery could break the order or exceed `max_per_key`. */
  get allowsDelivery(): boolean {
    return this.#hasCollected && this.#inFlight.length === 0
  }

  /** Whether all waiting messages behind the cursor are indexed. */
  get isComplete(): boolean {
    const { window, redelivery } = this.#parts
    const pending = this.#earlier.length + this.#due.length
    const hasAllHeld = window.held.count === this.#index.freshCount
    return this.allowsDelivery && pending === 0 && hasAllHeld && !redelivery.hasRegular
  }

  /** Whether the index is at a limit that only settling messages can lift. */
  get isFull(): boolean {
    const { keys, lanes, blocked, entries } = this.#index
    const waiting = keys.behindCount + lanes.queuedCount + blocked.count
    const { maxHeld, indexMemory } = this.#context.limits
    if (waiting >= maxHeld) return true
    if (waiting >= MIN_HELD && indexMemory.bytes >= indexMemory.maxBytes) return true
    if (entries.removedCount >= MAX_HELD) return true
    return keys.records.count + lanes.records.count >= MAX_KEYS
  }

  get isPaused(): boolean {
    return this.isFull || this.#index.readyKeys >= MAX_READY_KEYS
  }

  /** Starts a rebuild. The index must be empty. */
  restart(): void {
    this.#inFlight.clear()
    this.#earlier.clear()
    this.#due.clear()
    this.#indexedEnd = 0
    this.#collecting = undefined
    this.#hasCollected = false
    this.#countMemory()
  }

  /** Updates this index's part of the memory of all indexes. Once per turn is precise enough. */
  #countMemory(): void {
    const { entries, keys, lanes } = this.#index
    const keyBytes = keys.records.count * KEY_BYTES + lanes.records.count * LANE_BYTES
    const bytes = entries.count === 0 ? 0 : entries.count * ENTRY_BYTES + keyBytes
    this.#context.limits.indexMemory.bytes += bytes - this.#countedBytes
    this.#countedBytes = bytes
  }

  /** Indexes messages below `released`, and asks for another turn if it runs out of time. */
  run(released: number): void {
    const { wakeups, redelivery } = this.#parts
    this.#budget = BUDGET
    this.#countMemory()
    if (!this.#hasCollected && !this.#collect()) return
    while (this.#budget > 0) {
      if (redelivery.hasRegular) this.#takeRedelivery()
      else if (this.frames.isWaitingForDisk || !this.#addNext(released)) break
    }
    this.#countMemory()
    if (this.#budget <= 0) wakeups.requestTurn()
  }

  /** Lists the messages with cells, one step per call. Returns whether it is done. */
  #collect(): boolean {
    const { messages, wakeups } = this.#parts
    const isOrdered = this.#index.orderKey !== undefined
    if (isOrdered && (messages.inFlightCount > 0 || !this.#context.cancelDeadLetters()))
      return false
    this.#collecting ??= this.#collectInSteps(isOrdered)
    this.#hasCollected = this.#collecting.next().done === true
    if (this.#hasCollected) this.#collecting = undefined
    else wakeups.requestTurn()
    return this.#hasCollected
  }

  *#collectInSteps(isOrdered: boolean): Steps<void> {
    const { window, redelivery } = this.#parts
    redelivery.returnSuspects()
    const end = Math.max(window.cursor, window.stragglers.end)
    for (let from = window.skipSettled(0); from < end;) {
      this.#collectFrom(window.unsettledSequences(from, from + STEP), isOrdered)
      from = window.skipSettled(from + STEP)
      if (from < end) yield
    }
  }

  #collectFrom(sequences: Float64Array, isOrdered: boolean): void {
    const { window } = this.#parts
    for (const sequence of sequences) {
      const isAhead = sequence >= window.cursor
      const state = window.stateOf(sequence)
      if (isOrdered && isAhead && window.wasDelivered(sequence)) window.forgetDelivery(sequence)
      // A requeued message keeps its position, but a delayed publish has none until it is due.
      const hasPosition = isOrdered && state === DEFERRED && window.wasDelivered(sequence)
      if (state === IN_FLIGHT) this.#inFlight.push(sequence)
      else if (state === HELD || state === WAITING || hasPosition) this.#earlier.push(sequence)
    }
  }

  /** Moves a requeued or due message from the redelivery queue to its key's. */
  #takeRedelivery(): void {
    const { window, redelivery, messages } = this.#parts
    this.#budget -= OVERHEAD
    const position = redelivery.hasFirst ? 'first' : 'retry'
    const sequence = redelivery.peek()
    if (window.stateOf(sequence) !== WAITING) {
      redelivery.skip()
      return
    }
    messages.move(sequence, HELD)
    redelivery.shift()
    if (!this.#index.requeue(sequence, position)) this.#due.push(sequence)
  }

  /** Returns false if nothing can be indexed now. */
  #addNext(released: number): boolean {
    if (this.#inFlight.length > 0) return this.#addFrom(this.#inFlight)
    if (this.isPaused) return false
    const { held } = this.#parts.window
    const fresh = held.count === this.#index.freshCount ? Infinity : held.next(this.#indexedEnd)
    const earlier = this.#earlier
    if (earlier.length > 0 && earlier.peek() < fresh) return this.#addFrom(earlier)
    if (fresh < Infinity) return this.#addFresh(fresh)
    return this.#due.length > 0 ? this.#addFrom(this.#due) : this.#moveCursor(released)
  }

  #addFresh(sequence: number): boolean {
    const { frames } = this
    const chunk = frames.find(sequence)
    if (chunk === undefined && this.#parts.log.isThere(sequence)) return false
    this.#budget -= OVERHEAD + (chunk === undefined ? 0 : frameBytesAt(chunk.bytes, frames.offset))
    this.#indexedEnd = sequence + 1
    if (!this.#index.add(sequence, chunk, frames.offset, true, 'last')) {
      this.#parts.counts.missingKey += 1
    }
    frames.prefetch()
    return true
  }

  /** Indexes the first message of a queue of messages with cells. */
  #addFrom(queue: NumberQueue): boolean {
    const { window, log, messages, counts } = this.#parts
    const { frames } = this
    const index = this.#index
    const sequence = queue.peek()
    const state = window.stateOf(sequence)
    this.#budget -= 2 * OVERHEAD
    if (state === SETTLED || state === DUE || index.entries.stateOf(sequence) !== ABSENT) {
      queue.shift()
      return true
    }
    const chunk = frames.find(sequence)
    if (chunk === undefined && log.isThere(sequence)) return false
    queue.shift()
    if (chunk !== undefined) this.#budget -= frameBytesAt(chunk.bytes, frames.offset)
    const isDue = queue === this.#due
    const isDelayed = chunk?.nextDeferred(sequence) === sequence && !window.wasDelivered(sequence)
    if (isDelayed && !isDue) {
      // It joins its key's queue after the messages that were there before it came due.
      this.#due.push(sequence)
    } else if (
      sequence >= window.cursor &&
      chunk !== undefined &&
      index.orderKey?.read(chunk.bytes, frames.offset, chunk.hasHeaders(sequence)) === true
    ) {
      // It must not overtake the messages that the cursor has yet to reach.
      messages.move(sequence, DUE)
    } else {
      const isNew = window.attemptsOf(sequence) === 0
      const position = !isDue ? 'last' : isNew ? 'first' : 'retry'
      const hasKeys = index.add(sequence, chunk, frames.offset, false, position)
      if (!hasKeys && isNew) counts.missingKey += 1
    }
    return true
  }

  /** Holds the next run of new messages. */
  #moveCursor(released: number): boolean {
    const { window, messages, wakeups, fresh, redelivery } = this.#parts
    if (window.cursor >= released || !wakeups.mayMoveCursor) return false
    const found = fresh.seek(released)
    const end = found === 0 ? 0 : this.#context.expiry.passFresh(found, released)
    // Due messages that the cursor has passed go first.
    if (redelivery.hasRegular) return true
    if (end === 0) return false
    messages.holdNext(end - window.cursor)
    return true
  }
}
