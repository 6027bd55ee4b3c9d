// Hot: reads every message that has to wait in a channel with `order_by` or `fair_by`.

import { frameBytesAt } from '@tsq/protocol'

import type { Clock } from '../../time/clock.ts'
import type { Chunk } from '../../log/memory/chunk.ts'
import { publishedMsAt } from '../../log/reading/frame-time.ts'
import type { Steps } from '../../base/steps.ts'
import type { Screening } from '../delivery/screening.ts'
import type { ChannelLimits } from '../host.ts'
import type { ChannelState } from '../state.ts'
import { NumberQueue } from '../queues.ts'
import { FOR_INDEX } from '../wakeups.ts'
import { DUE, HELD, IN_FLIGHT, SETTLED, WAITING } from '../../window/cells.ts'
import { SequenceSet } from '../../window/sequence-set.ts'
import { DueOrder } from './due-order.ts'
import { FrameFinder } from './frame-finder.ts'
import { MemoryAccount } from './index-memory.ts'
import { ABSENT } from './index/states.ts'
import type { KeyIndex } from './index/key-index.ts'
import type { Position } from './index/lanes.ts'
import { MAX_READY_KEYS } from './lookahead.ts'

/** The maximum number of waiting messages in the index of one log. The cursor stops there. */
export const MAX_HELD = 20_000_000
/** The maximum number of keys in the index of one log. */
export const MAX_KEYS = 5_000_000
/**
 * A channel with a consumer may index this many waiting messages even when the memory for indexes is used up. It could deliver
 * nothing otherwise.
 */
export const MIN_HELD = 256

/**
 * The work of one turn, in bytes of messages: about 3 ms. It is more than a publisher can add in a
 * turn.
 */
const BUDGET = 2 * 1024 * 1024
/** What a message costs apart from its bytes. */
const OVERHEAD = 192
/** How many sequence numbers are searched for messages with cells in a turn. */
const STEP = 16_384

export interface IndexerContext {
  readonly limits: Pick<ChannelLimits, 'maxHeld' | 'indexMemory'>
  readonly clock: Clock
  readonly screening: Screening
  hasConsumers(): boolean
  /** See `ChannelHost.isWithholding`. */
  isWithholding(): boolean
}

/**
 * Adds a channel's messages to its index, a few milliseconds per turn.
 *
 * The index is never stored, and is rebuilt after a restart, a failover or a change of key. Messages always enter it in log
 * order, into which `DueOrder` merges the delayed publishes. Each key's queue is therefore the same however often it is built,
 * and is correct as far as it goes, so delivery need not wait for the rest.
 */
export class Indexer {
  readonly dueOrder: DueOrder
  /** Infinity with `drop_largest` or `priorities`, which must know every message. */
  readonly maxReadyKeys: number
  /** If a delayed publish has joined its key while the topic withheld messages, the first of those. */
  joinedEarlyAt: number | undefined
  readonly #frames: FrameFinder
  readonly #index: KeyIndex
  readonly #state: ChannelState
  readonly #context: IndexerContext
  readonly #memory: MemoryAccount
  /** The messages that were in flight when the rebuild began. */
  readonly #inFlight = new NumberQueue()
  /** The messages with cells that are indexed at their place in the log. */
  readonly #earlier = new SequenceSet()
  /**
   * Messages with cells that have been held since the rebuild began, and have no entry. Most are
   * delayed publishes that came due.
   */
  readonly #arrivals = new NumberQueue()
  /** Every message of `Window.held` with a lower sequence number is indexed. */
  #indexedEnd = 0
  #collecting: Steps<void> | undefined
  #hasCollected = false
  #budget = 0
  /** How many messages can be added before the limits must be checked again. */
  #allowance = 0

  constructor(index: KeyIndex, state: ChannelState, context: IndexerContext) {
    this.#index = index
    this.#state = state
    this.#context = context
    this.maxReadyKeys =
      index.usage === undefined && !index.entries.hasPriority ? MAX_READY_KEYS : Infinity
    this.#frames = new FrameFinder(state, FOR_INDEX)
    this.#memory = new MemoryAccount(context.limits.indexMemory, index)
    this.dueOrder = new DueOrder(index, state, context.clock)
  }

  /** False while a delivery could break the order or exceed `max_per_key`. */
  get allowsDelivery(): boolean {
    return this.#hasCollected && this.#inFlight.length === 0
  }

  /** Whether all waiting messages behind the cursor are indexed. */
  get isComplete(): boolean {
    const { window, redelivery } = this.#state
    const hasAllCells = this.#arrivals.length === 0 && this.#earlier.next() >= window.cursor
    const hasAllHeld = window.held.count === this.#index.freshCount
    return this.allowsDelivery && hasAllCells && hasAllHeld && !redelivery.hasRegular
  }

  /** Whether the index is at a limit on its size. */
  get isFull(): boolean {
    return this.#room() <= 0
  }

  get isPaused(): boolean {
    return this.isFull || this.#index.readyKeys >= this.maxReadyKeys
  }

  /** Whether another message can be indexed in this turn. */
  canAdd(): boolean {
    if (this.#allowance <= 0) this.#allowance = this.#room()
    return this.#budget > 0 && this.#allowance > 0 && this.#index.readyKeys < this.maxReadyKeys
  }

  #room(): number {
    const { keys, lanes, entries, waitingCount } = this.#index
    this.#memory.update()
    const guaranteed = this.#context.hasConsumers() ? MIN_HELD - waitingCount : 0
    return Math.min(
      this.#context.limits.maxHeld - waitingCount,
      Math.max(this.#memory.room, guaranteed),
      MAX_HELD - entries.removedCount,
      MAX_KEYS - keys.records.count - lanes.records.count,
    )
  }

  /** Starts a rebuild. The index must be empty. */
  restart(): void {
    this.#inFlight.clear()
    this.#earlier.clear()
    this.#arrivals.clear()
    this.dueOrder.clear()
    this.joinedEarlyAt = undefined
    this.#indexedEnd = 0
    this.#collecting = undefined
    this.#hasCollected = false
    this.#memory.update()
  }

  stop(): void {
    this.#memory.close()
  }

  beginTurn(): void {
    this.#budget = BUDGET
    this.#allowance = 0
    this.dueOrder.readTimer()
    if (!this.#hasCollected) this.#collect()
  }

  endTurn(): void {
    this.#memory.update()
    if (this.#budget <= 0) this.#state.wakeups.requestTurn()
  }

  /**
   * Indexes the messages behind the cursor. Then moves the cursor towards `released` until
   * `readyKeys` keys are ready.
   */
  run(released: number, readyKeys: number): void {
    while (this.#hasCollected && this.#budget > 0) {
      if (this.#state.redelivery.hasRegular) this.#takeRedelivery()
      else if (this.#frames.isWaitingForDisk || !this.#addNext(released, readyKeys)) break
    }
  }

  // ---- Starting a rebuild ---------------------------------------------------------------------------------------

  /** Lists the messages with cells, one step per call. */
  #collect(): void {
    this.#collecting ??= this.#collectInSteps()
    this.#hasCollected = this.#collecting.next().done === true
    if (this.#hasCollected) this.#collecting = undefined
    else this.#state.wakeups.requestTurn()
  }

  *#collectInSteps(): Steps<void> {
    const { window, redelivery } = this.#state
    redelivery.returnSuspects()
    const end = Math.max(window.cursor, window.stragglers.end)
    for (let from = window.skipSettled(0); from < end;) {
      for (const sequence of window.unsettledSequences(from, from + STEP)) this.#list(sequence)
      from = window.skipSettled(from + STEP)
      if (from < end) yield
    }
  }

  #list(sequence: number): void {
    const { window } = this.#state
    const state = window.stateOf(sequence)
    if (state === IN_FLIGHT) this.#inFlight.push(sequence)
    // Once it has been delivered, a message keeps its place in its key's queue whatever it waits for.
    const hasPlace = this.#index.orderKey !== undefined && window.wasDelivered(sequence)
    const isWaiting = state === HELD || state === WAITING
    if (hasPlace || (isWaiting && sequence < window.cursor)) this.#earlier.add(sequence)
    else if (state === HELD) this.#arrivals.push(sequence)
  }

  // ---- Steps: each returns false if nothing more can be done now ------------------------------------------------

  /** Moves a requeued or due message from the redelivery queue to its key's. */
  #takeRedelivery(): void {
    const { window, redelivery, messages } = this.#state
    this.#budget -= OVERHEAD
    const position = redelivery.hasFirst ? 'first' : 'retry'
    const sequence = redelivery.peek()
    if (window.stateOf(sequence) !== WAITING) {
      redelivery.skip()
      return
    }
    messages.move(sequence, HELD)
    redelivery.shift()
    if (!this.#index.requeue(sequence, position) && !this.#earlier.has(sequence))
      this.#arrivals.push(sequence)
  }

  #addNext(released: number, readyKeys: number): boolean {
    if (this.#inFlight.length > 0) return this.#inheritNext()
    if (!this.canAdd()) return false
    if (this.#arrivals.length > 0) return this.#addArrival()
    const { window, deferral } = this.#state
    const { held, cursor } = window
    const fresh = held.count === this.#index.freshCount ? Infinity : held.next(this.#indexedEnd)
    const earlier = this.#earlier.next()
    if (earlier < Math.min(fresh, cursor)) return this.#addEarlier(earlier)
    if (fresh < Infinity) return this.#addFresh(fresh)
    if (cursor < released) return this.#moveCursor(released, readyKeys - this.#index.readyKeys)
    this.#budget -= OVERHEAD
    return this.dueOrder.count > 0 && deferral.isComplete && this.#joinAtEnd(released)
  }

  /**
   * Lets a delayed publish join its key once all released messages are indexed.
   *
   * Messages that are not released yet may have been published before its due time, and then go first. If they only wait for
   * replication, it waits too. A pause may last for days, so then it joins, and the index is built again after the pause.
   */
  #joinAtEnd(released: number): boolean {
    const { log } = this.#state
    const hasUnreleased = log.countBetween(released, log.committedSequence) > 0
    if (hasUnreleased && !this.#context.isWithholding()) return false
    const hasJoined = this.dueOrder.stepBefore(Infinity, Infinity) === 'joined'
    if (hasJoined && hasUnreleased) this.joinedEarlyAt = released
    return hasJoined
  }

  #inheritNext(): boolean {
    const sequence = this.#inFlight.peek()
    if (this.#state.window.stateOf(sequence) === IN_FLIGHT) {
      const chunk = this.#find(sequence, true)
      if (chunk === null) return false
      this.#index.inherit(sequence, chunk, this.#frames.offset)
    }
    this.#inFlight.shift()
    return true
  }

  #addFresh(sequence: number): boolean {
    const chunk = this.#find(sequence, false)
    const step = chunk === null ? 'wait' : this.#stepBefore(sequence, chunk)
    if (chunk === null || step !== 'clear') return step === 'joined'
    this.#indexedEnd = sequence + 1
    this.#add(sequence, chunk, true)
    this.#index.join(sequence, 'last')
    this.#frames.prefetch()
    return true
  }

  #addEarlier(sequence: number): boolean {
    const isSettled = this.#state.window.stateOf(sequence) === SETTLED
    const step = isSettled ? 'clear' : this.#addWithCells(sequence, 'last')
    if (step === 'clear') this.#earlier.delete(sequence)
    this.#budget -= OVERHEAD
    return step !== 'wait'
  }

  #addArrival(): boolean {
    const { window } = this.#state
    const sequence = this.#arrivals.peek()
    const isGone =
      window.stateOf(sequence) !== HELD || this.#index.entries.stateOf(sequence) !== ABSENT
    const step = isGone ? 'clear' : this.#addWithCells(sequence, 'retry')
    if (step === 'clear') this.#arrivals.shift()
    this.#budget -= OVERHEAD
    return step !== 'wait'
  }

  /** @param position in its lane, if it has no ordering key and is not a delayed publish. */
  #addWithCells(sequence: number, position: Position): 'joined' | 'wait' | 'clear' {
    const { window, messages } = this.#state
    const chunk = this.#find(sequence, true)
    if (chunk === null) return 'wait'
    const dueMs = chunk === undefined || window.wasDelivered(sequence) ? 0 : chunk.dueMsOf(sequence)
    const isKeyed =
      chunk !== undefined && this.#index.readOrderKey(sequence, chunk, this.#frames.offset)
    if (isKeyed && sequence >= window.cursor) {
      // It must not overtake the unread messages before it. It arrives again when the cursor passes it.
      messages.move(sequence, DUE)
    } else if (isKeyed && dueMs > 0) {
      this.#add(sequence, chunk, false)
      this.dueOrder.add(sequence, dueMs)
    } else if (isKeyed && !this.#earlier.has(sequence)) {
      // It may have to wait for a delayed publish, which would be behind it among the arrivals.
      this.#earlier.add(sequence)
    } else {
      const step = isKeyed ? this.#stepBefore(sequence, chunk) : 'clear'
      if (step !== 'clear') return step
      this.#add(sequence, chunk, false)
      this.#index.join(
        sequence,
        dueMs !== 0 && window.attemptsOf(sequence) === 0 ? 'first' : position,
      )
    }
    this.#frames.prefetch()
    return 'clear'
  }

  /** Holds up to `count` unread messages. */
  #moveCursor(released: number, count: number): boolean {
    const { window, messages, wakeups } = this.#state
    if (count <= 0 || !wakeups.mayMoveCursor) return false
    this.#budget -= OVERHEAD
    const end = this.#context.screening.seek(released)
    // Messages with cells that the cursor has passed go first.
    if (!this.isComplete) return true
    if (end === 0) return window.cursor >= released
    messages.holdNext(Math.min(end - window.cursor, count))
    return true
  }

  // ---- Helpers --------------------------------------------------------------------------------------------------

  /** The chunk with a message: null while it is being read from disk, and undefined if it is lost. */
  #find(sequence: number, isRandom: boolean): Chunk | null | undefined {
    const chunk = this.#frames.find(sequence, isRandom)
    this.#budget -= OVERHEAD
    return chunk === undefined && this.#state.log.exists(sequence) ? null : chunk
  }

  #stepBefore(sequence: number, chunk: Chunk | undefined): 'joined' | 'wait' | 'clear' {
    if (chunk === undefined || this.#index.orderKey === undefined) return 'clear'
    const { offset } = this.#frames
    if (this.dueOrder.isClear(chunk.bytes, offset)) return 'clear'
    return this.dueOrder.stepBefore(sequence, publishedMsAt(chunk.bytes, offset))
  }

  #add(sequence: number, chunk: Chunk | undefined, isFresh: boolean): void {
    const { window, counts } = this.#state
    const { offset } = this.#frames
    if (chunk !== undefined) this.#budget -= frameBytesAt(chunk.bytes, offset)
    this.#allowance -= 1
    const hasKeys = this.#index.add(sequence, chunk, offset, isFresh)
    if (!hasKeys && (isFresh || window.attemptsOf(sequence) === 0)) counts.missingKey += 1
  }
}
