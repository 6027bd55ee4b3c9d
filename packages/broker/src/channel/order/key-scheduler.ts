// Hot: runs for every message of a channel with `order_by` or `fair_by`. See docs/dev/adr/0023-key-scheduler.md.

import type { ChannelValues } from '../../settings/table.ts'
import type { ChannelParts } from '../parts.ts'
import type { Order } from '../window/order.ts'
import { Indexer, type IndexerContext } from './indexer.ts'
import { KeyIndex } from './index/key-index.ts'
import { lanePolicyOf } from './index/key-reader.ts'
import type { KeyHash } from './index/key-records.ts'
import { KeyedFrames } from './keyed-frames.ts'

/** How many keys are unblocked or given a new weight per turn. */
const MAX_AT_ONCE = 4_096

export interface SchedulerContext extends IndexerContext {
  /** The cursor has moved. */
  readonly onChanged: () => void
}

/** Decides which message of a channel is delivered next. It lasts as long as its keys and its seed. */
export class KeyScheduler implements Order {
  readonly index: KeyIndex
  readonly frames: KeyedFrames
  readonly seed: number
  /** Whether an ordering key must wait for messages in another log. Call {@link unblock} when that may have changed. */
  isBlocked: ((key: KeyHash) => boolean) | undefined
  /** Called when the index has forgotten all keys. */
  onCleared: (() => void) | undefined
  readonly #indexer: Indexer
  readonly #parts: ChannelParts
  readonly #context: SchedulerContext
  readonly #hash = new Int32Array(3)
  /** Where the work of {@link unblockAll} and {@link setPolicy} continues; Infinity if it is done. */
  #unblockFrom = Infinity
  #reweighFrom = Infinity
  /** Whether the last {@link advance} stopped at a limit of the index. */
  #wasPaused = false

  /** @param seed a 32-bit hash seed, so that collisions of keys cannot be predicted. */
  constructor(
    settings: ChannelValues,
    parts: ChannelParts,
    context: SchedulerContext,
    seed: number,
  ) {
    this.seed = seed
    this.#parts = parts
    this.#context = context
    this.index = new KeyIndex(parts.window, settings, seed)
    this.#indexer = new Indexer(this.index, parts, context)
    this.frames = new KeyedFrames(this.index, parts)
    parts.log.expectRandomReads()
  }

  get isOrdered(): boolean {
    return this.index.orderKey !== undefined
  }

  sizeOf(sequence: number): number | undefined {
    return this.index.entries.sizeOf(sequence)
  }

  get heldCount(): number {
    // After a rebuild, a deferred message may be behind another.
    return Math.min(this.index.stalledCount, this.#parts.held.count)
  }

  /** Whether the keys of all messages behind the cursor are known. */
  get isIndexed(): boolean {
    return this.#indexer.isComplete
  }

  get isIndexing(): boolean {
    return !this.#indexer.isComplete && !this.#indexer.isPaused
  }

  /** Whether new keys wait because the index is at its limit. */
  get isFull(): boolean {
    return this.#wasPaused && this.#indexer.isFull
  }

  /** Applies `max_per_key` and `fair_weights`. */
  setPolicy(settings: ChannelValues): void {
    this.index.lanes.setPolicy(lanePolicyOf(settings, this.index.fairKey))
    this.#reweighFrom = 1
  }

  // ---- Dispatch -------------------------------------------------------------------------------------------------

  /** Does a turn's share of indexing. Must precede the deliveries of a turn. */
  advance(released: number): void {
    const { window } = this.#parts
    const { cursor } = window
    if (this.#reweighFrom < Infinity) this.#reweigh()
    if (this.#unblockFrom < Infinity) this.#unblockSome()
    try {
      this.#indexer.run(released)
    } catch (error) {
      // A message may have been left out of the index.
      this.restart()
      throw error
    } finally {
      if (window.cursor !== cursor) this.#context.onChanged()
    }
    this.#wasPaused = this.#indexer.isPaused
  }

  /** Whether deliveries since {@link advance} have made room in the index. */
  get canResume(): boolean {
    return this.#wasPaused && !this.#indexer.isPaused
  }

  get allowsDelivery(): boolean {
    return this.#indexer.allowsDelivery && this.#reweighFrom === Infinity
  }

  /** How many messages may be deliverable now. */
  get readyCount(): number {
    return this.allowsDelivery && !this.frames.isWaitingForDisk ? this.index.lanes.readyCount : 0
  }

  /** The message whose turn it is; 0 if that one had to be set aside. Requires a {@link readyCount}. */
  next(): number {
    const { index } = this
    const sequence = index.lanes.next()
    if (this.isBlocked === undefined) return sequence
    const key = index.orderKeyOf(sequence)
    if (key === 0 || !this.isBlocked(index.keys.records.hashOf(key, this.#hash))) return sequence
    index.block(sequence)
    return 0
  }

  #reweigh(): void {
    const { lanes } = this.index
    const end = Math.min(this.#reweighFrom + MAX_AT_ONCE, lanes.records.end)
    lanes.reweigh(this.#reweighFrom, end)
    this.#reweighFrom = end < lanes.records.end ? end : Infinity
    if (end < lanes.records.end) this.#parts.wakeups.requestTurn()
  }

  // ---- Events ---------------------------------------------------------------------------------------------------

  returned(sequence: number): void {
    this.index.returned(sequence)
    this.#parts.wakeups.requestTurn()
  }

  settled(sequence: number): void {
    this.index.remove(sequence)
    this.#parts.wakeups.requestTurn()
  }

  /** Forgets the index and builds it again. With `order_by`, that waits until nothing is in flight. */
  restart(): void {
    this.index.clear()
    this.#indexer.restart()
    this.frames.release()
    this.onCleared?.()
  }

  /** Frees memory allocated for a burst. */
  trim(): void {
    const { entries, lanes } = this.index
    if (entries.count === 0) this.index.clear()
    if (lanes.queuedCount === 0 && this.#parts.messages.inFlightCount === 0) this.frames.release()
  }

  /** Must be called when the scheduler is no longer used. */
  stop(): void {
    this.index.lanes.setPeers([])
    this.restart()
  }

  // ---- Order across logs ----------------------------------------------------------------------------------------

  /** Whether a message with this ordering key is unsettled. Covers only indexed messages. */
  has(key: KeyHash): boolean {
    return this.index.keys.records.find(key) !== 0
  }

  /** Whether {@link has} may be true for some key. A deferred publish has no key until it is due. */
  get mayHaveKeys(): boolean {
    const { window, held } = this.#parts
    const hasUnindexed = !this.isIndexed && window.unsettled + held.count > 0
    return this.index.keys.records.count > 0 || hasUnindexed
  }

  /** Lets the first message of a key try again. */
  unblock(key: KeyHash): void {
    const { keys } = this.index
    const id = keys.records.find(key)
    if (id === 0) return
    this.index.unblock(keys.firstOf(id))
    this.#parts.wakeups.requestTurn()
  }

  unblockAll(): void {
    if (this.index.blocked.count === 0) return
    this.#unblockFrom = 0
    this.#parts.wakeups.requestTurn()
  }

  #unblockSome(): void {
    for (let i = 0; i < MAX_AT_ONCE; i++) {
      this.#unblockFrom = this.index.blocked.next(this.#unblockFrom)
      if (this.#unblockFrom === Infinity) return
      this.index.unblock(this.#unblockFrom++)
    }
    this.#parts.wakeups.requestTurn()
  }
}
