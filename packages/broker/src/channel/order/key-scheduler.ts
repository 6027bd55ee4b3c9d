// Hot: runs for every message of a channel with `order_by`, `fair_by` or `priorities`.
// See docs/dev/delivery.md#the-key-scheduler.

import { frameBytesAt } from '@tsq/protocol'

import type { Chunk } from '../../log/memory/chunk.ts'
import type { ChannelValues } from '../../settings/table.ts'
import { MAX_SLICE_BYTES } from '../delivery/fresh-frames.ts'
import type { ChannelState } from '../state.ts'
import type { Order } from '../../window/order.ts'
import type { KeyAnswer, KeyClaim, OtherLogs } from './across/other-logs.ts'
import type { RoundsContext } from './across/rounds.ts'
import { SharedKeys } from './across/shared-keys.ts'
import type { DueOrder } from './due-order.ts'
import { Indexer, type IndexerContext } from './indexer.ts'
import { KeyIndex } from './index/key-index.ts'
import { lanePolicyOf } from './index/key-reader.ts'
import { KeyedFrames } from './keyed-frames.ts'
import { Lookahead } from './lookahead.ts'

/** How many keys are unblocked or given a new weight per turn. */
const MAX_AT_ONCE = 4_096
/** A full index is rebuilt if more than this share of its entries is of dropped messages. */
const MAX_REMOVED_SHARE = 1 / 8

export interface SchedulerContext extends IndexerContext, RoundsContext {
  otherLogs(): OtherLogs | undefined
  releasedSequence(): number
  /** The cursor has moved. */
  readonly onChanged: () => void
}

/** Decides which message of a channel is delivered next. It lasts as long as its keys and its seed. */
export class KeyScheduler implements Order {
  readonly index: KeyIndex
  readonly frames: KeyedFrames
  readonly lookahead: Lookahead
  readonly seed: number
  readonly #indexer: Indexer
  readonly #state: ChannelState
  readonly #context: SchedulerContext
  /** Undefined unless the topic has a retired partition. */
  #shared: SharedKeys | undefined
  /** Where the work of {@link unblockAll} and {@link setPolicy} continues; Infinity if it is done. */
  #unblockFrom = Infinity
  #reweighFrom = Infinity
  /** The end of the messages that may be delivered in this turn, and where the cursor was when it began. */
  #released = 0
  #cursor = 0
  /**
   * With `priorities`, the most urgent message may be the last of the backlog. So a new index delivers nothing until it has
   * reached this sequence number, or is full. 0 once it has, and Infinity before its first turn.
   */
  #ranksUntil: number

  /** @param seed a 32-bit hash seed, so that collisions of keys cannot be predicted. */
  constructor(
    settings: ChannelValues,
    state: ChannelState,
    context: SchedulerContext,
    seed: number,
  ) {
    this.seed = seed
    this.#state = state
    this.#context = context
    this.index = new KeyIndex(state.window, settings, seed)
    this.#ranksUntil = settings.priorities ? Infinity : 0
    this.#indexer = new Indexer(this.index, state, context)
    this.frames = new KeyedFrames(this.index, state)
    this.lookahead = new Lookahead(context.clock)
    state.log.expectRandomReads()
  }

  get isOrdered(): boolean {
    return this.index.orderKey !== undefined
  }

  sizeOf(sequence: number): number | undefined {
    return this.index.entries.sizeOf(sequence)
  }

  get heldCount(): number {
    // After a rebuild, a deferred message may be behind another.
    return Math.min(this.index.stalledCount, this.#state.held.count)
  }

  /** Whether the keys of all messages behind the cursor are known. */
  get isIndexed(): boolean {
    return this.#indexer.isComplete
  }

  /** Whether the index has all messages that it can take. */
  get isCaughtUp(): boolean {
    const hasUnread =
      this.#state.window.cursor < this.#state.deferral.limit(this.#context.releasedSequence())
    return (this.#indexer.isComplete && !hasUnread) || this.#indexer.isPaused
  }

  /** Makes a channel that indexes only what has to wait index its backlog, unless that would slow down a fast one. */
  indexBacklog(): void {
    this.lookahead.isRequested = true
    this.#state.wakeups.requestTurn()
  }

  /** Whether new keys wait because the index is at its limit. */
  get isFull(): boolean {
    return !this.#indexer.isComplete || this.#state.window.cursor < this.#released
      ? this.#indexer.isFull
      : false
  }

  /** Applies `max_per_key` and `fair_weights`. */
  setPolicy(settings: ChannelValues): void {
    this.index.lanes.setPolicy(lanePolicyOf(settings, this.index.fairKey))
    this.#reweighFrom = 1
  }

  /** A dropped message keeps its entry until those ahead of it in its queue have left. Frees such entries if they are in the way. */
  reclaimDropped(): void {
    const { removedCount, count } = this.index.entries
    if (removedCount <= count * MAX_REMOVED_SHARE || !this.isFull) return
    this.restart()
    this.#state.wakeups.requestTurn()
  }

  // ---- Dispatch -------------------------------------------------------------------------------------------------

  /**
   * Whether every message is indexed as soon as possible. That is needed to compare the keys of the whole backlog, or to compare
   * them with those of another log. Otherwise a message is indexed only if it has to wait, or if `Lookahead` says so.
   */
  #indexesAll(): boolean {
    const { fairKey, usage, entries } = this.index
    return (
      fairKey !== undefined ||
      entries.hasPriority ||
      usage !== undefined ||
      this.#shared?.mustAsk === true
    )
  }

  /** Does the indexing that must precede the deliveries of a turn. @param released the end of the deliverable messages. */
  beforeDelivery(released: number): void {
    this.#released = released
    this.#cursor = this.#state.window.cursor
    if (this.#indexer.joinedEarlyAt !== undefined) this.#checkEarlyJoins()
    this.#followOtherLogs()?.beginTurn()
    if (this.#reweighFrom < Infinity) this.#reweigh()
    if (this.#unblockFrom < Infinity) this.#unblockSome()
    this.#indexer.beginTurn()
    this.#runIndexer(this.#indexesAll() ? this.#indexer.maxReadyKeys : 0)
  }

  /** Messages that the topic has withheld may belong before a delayed publish that joined its key meanwhile. */
  #checkEarlyJoins(): void {
    const context = this.#context
    const indexer = this.#indexer
    if (context.isWithholding() && context.releasedSequence() === indexer.joinedEarlyAt) return
    indexer.joinedEarlyAt = undefined
    if (this.#state.held.delayed.count > 0) this.restart()
  }

  /** Indexes ahead with what is left of the turn. Returns whether that has made more messages deliverable. */
  afterDelivery(): boolean {
    const { window } = this.#state
    const { readyCount, canDeliverAtCursor: couldDeliver } = this
    const unread = this.#released - window.cursor
    const hasConsumers = this.#context.hasConsumers()
    this.#runIndexer(
      this.#indexesAll()
        ? this.#indexer.maxReadyKeys
        : this.lookahead.limit(this.index.readyKeys, unread, hasConsumers),
    )
    this.#indexer.endTurn()
    this.#shared?.endTurn()
    if (window.cursor !== this.#cursor) this.#context.onChanged()
    return this.readyCount > readyCount || (!couldDeliver && unread > 0 && this.canDeliverAtCursor)
  }

  #runIndexer(readyKeys: number): void {
    try {
      this.#indexer.run(this.#released, readyKeys)
    } catch (error) {
      // A message may have been left out of the index.
      this.restart()
      throw error
    }
    if (this.#ranksUntil === 0) return
    this.#ranksUntil = Math.min(this.#ranksUntil, this.#context.releasedSequence())
    const hasAll = this.#state.window.cursor >= this.#ranksUntil && this.#indexer.isComplete
    if (hasAll || this.#indexer.isFull) this.#ranksUntil = 0
  }

  /** Whether the message at the cursor goes next if its key is free. It does when no indexed message is ready. */
  get canDeliverAtCursor(): boolean {
    if (this.#indexesAll() || this.index.lanes.readyCount > 0 || !this.allowsDelivery) return false
    return this.#indexer.isComplete && this.#indexer.canAdd()
  }

  /**
   * Takes the keys of up to `max` messages from the cursor on, whose frames begin at `offset`, and stops at one that has to
   * wait. Returns how many. They fit in one slice, and must be put in flight at once.
   */
  claimAtCursor(chunk: Chunk, offset: number, max: number): number {
    const { window, counts } = this.#state
    const { bytes } = chunk
    let count = 0
    for (
      let at = offset;
      count < max && at - offset < MAX_SLICE_BYTES;
      at += frameBytesAt(bytes, at)
    ) {
      if (!this.#indexer.dueOrder.isClear(bytes, at)) break
      const claim = this.index.claim(window.cursor + count, chunk, at)
      if (claim === 'busy') break
      if (claim === 'unkeyed') counts.missingKey += 1
      count += 1
    }
    return count
  }

  /** Holds and indexes the message at the cursor. */
  holdAtCursor(): void {
    this.#state.messages.holdNext(1)
    this.#runIndexer(0)
  }

  get allowsDelivery(): boolean {
    return this.#indexer.allowsDelivery && this.#reweighFrom === Infinity
  }

  /** How many messages may be deliverable now. */
  get readyCount(): number {
    const isReady = this.allowsDelivery && this.#ranksUntil === 0 && !this.frames.isWaitingForDisk
    return isReady ? this.index.lanes.readyCount : 0
  }

  /** The message whose turn it is; 0 if that one had to be set aside. Requires a {@link readyCount}. */
  next(): number {
    const sequence = this.index.lanes.next()
    return this.#shared?.admits(sequence) === false ? 0 : sequence
  }

  #reweigh(): void {
    const { lanes } = this.index
    const end = Math.min(this.#reweighFrom + MAX_AT_ONCE, lanes.records.end)
    lanes.reweigh(this.#reweighFrom, end)
    this.#reweighFrom = end < lanes.records.end ? end : Infinity
    if (end < lanes.records.end) this.#state.wakeups.requestTurn()
  }

  // ---- Events ---------------------------------------------------------------------------------------------------

  returned(sequence: number): void {
    this.index.returned(sequence)
    this.lookahead.requeued()
    this.#state.wakeups.requestTurn()
  }

  settled(sequence: number): void {
    const key = this.#shared === undefined ? 0 : this.index.knownKeyOf(sequence)
    this.index.remove(sequence)
    if (key !== 0) this.#shared!.settled(key, sequence)
    this.#state.wakeups.requestTurn()
  }

  /** Forgets the index and builds it again. */
  restart(): void {
    this.#shared?.stop()
    this.#shared = undefined
    this.index.clear()
    this.#indexer.restart()
    if (this.index.entries.hasPriority) this.#ranksUntil = Infinity
    this.frames.release()
  }

  /** Frees memory allocated for a burst. */
  trim(): void {
    const { isEmpty, lanes } = this.index
    if (isEmpty) this.index.clear()
    if (lanes.queuedCount === 0 && this.#state.messages.inFlightCount === 0) this.frames.release()
  }

  /** Must be called when the scheduler is no longer used. */
  stop(): void {
    this.index.lanes.setPeers([])
    this.restart()
    this.#indexer.stop()
  }

  // ---- Order across logs ----------------------------------------------------------------------------------------

  /** Starts over after each change of the topic. A log has the seed of the others once it has joined its channel. */
  #followOtherLogs(): SharedKeys | undefined {
    const given = this.#context.otherLogs()
    const others = this.isOrdered && given?.seed === this.seed ? given : undefined
    if (others !== this.#shared?.others) {
      this.#shared?.stop()
      this.#shared = others && new SharedKeys(others, this, this.#state, this.#context)
      this.unblockAll()
    }
    return this.#shared
  }

  /** Answers the claims of one of the {@link OtherLogs}. Undefined while the keys in flight are unknown. */
  answer(from: number, claims: readonly KeyClaim[], winsTies: boolean): KeyAnswer | undefined {
    if (!this.#indexer.allowsDelivery) return undefined
    return this.#followOtherLogs()?.answer(from, claims, winsTies)
  }

  get hasAllKeys(): boolean {
    const { log, window, deferral } = this.#state
    const hasUnread = log.holes.skip(window.cursor) < this.#context.releasedSequence()
    return this.isIndexed && deferral.isComplete && !hasUnread
  }

  get dueOrder(): DueOrder {
    return this.#indexer.dueOrder
  }

  /** Whether some ordering key may have an unsettled message. A deferred publish has no key until it is due. */
  get mayHaveKeys(): boolean {
    const { window, held } = this.#state
    const hasUnindexed = !this.isIndexed && window.unsettled + held.count > 0
    return this.index.mayHaveKeys || hasUnindexed
  }

  unblockAll(): void {
    if (this.index.blocked.count === 0) return
    this.#unblockFrom = 0
    this.#state.wakeups.requestTurn()
  }

  #unblockSome(): void {
    for (let i = 0; i < MAX_AT_ONCE; i++) {
      this.#unblockFrom = this.index.blocked.next(this.#unblockFrom)
      if (this.#unblockFrom === Infinity) return
      this.index.unblock(this.#unblockFrom++)
    }
    this.#state.wakeups.requestTurn()
  }
}
