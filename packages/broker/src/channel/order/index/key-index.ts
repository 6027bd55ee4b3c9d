// Hot: runs several times for every message of a channel with `order_by` or `fair_by`.

import { frameBytesAt } from '@tsq/protocol'

import type { Chunk } from '../../../log/memory/chunk.ts'
import type { ChannelValues } from '../../../settings/table.ts'
import { HELD, IN_FLIGHT } from '../../window/cells.ts'
import { SequenceSet } from '../../window/sequence-set.ts'
import type { WindowView } from '../../window/window.ts'
import {
  ABSENT,
  ACTIVE,
  AWAY,
  BEHIND,
  BLOCKED,
  Entries,
  FRESH,
  HAS_HEADERS,
  QUEUED,
  REMOVED,
} from './entries.ts'
import { KeyReader, lanePolicyOf } from './key-reader.ts'
import type { KeyHash } from './key-records.ts'
import { Lanes, type Position } from './lanes.ts'
import { OrderedKeys } from './ordered-keys.ts'

const KEY_HEADER = '##key'
/** Without `fair_by` there are two lanes: for messages without an ordering key, and for the first message of each key. */
const UNORDERED_LANE = Int32Array.of(0, 0, 0)
const ORDERED_LANE = Int32Array.of(1, 0, 0)

/**
 * The queues of a channel's keys. A message passes two stages. With `order_by` it waits in {@link keys} until it is the
 * first of its key. It then waits in one of the {@link lanes} until the lane's turn.
 */
export class KeyIndex {
  readonly entries: Entries
  readonly keys: OrderedKeys
  readonly lanes: Lanes
  /** Undefined without `order_by`. */
  readonly orderKey: KeyReader | undefined
  /** Undefined without `fair_by`. */
  readonly fairKey: KeyReader | undefined
  /** The messages in the state `BLOCKED`. */
  readonly blocked = new SequenceSet()
  /** The indexed messages of `Window.held`. */
  freshCount = 0
  /** Called when the last message of an ordering key is settled. */
  onKeyDone: ((key: KeyHash) => void) | undefined
  readonly #window: WindowView
  readonly #hash = new Int32Array(3)
  readonly #isSameKey: boolean
  #unorderedLane = 0
  #orderedLane = 0

  /** @param seed for the hashes of keys. */
  constructor(window: WindowView, settings: ChannelValues, seed: number) {
    const { orderBy, fairBy } = settings
    this.#window = window
    this.#isSameKey = fairBy === orderBy
    if (orderBy !== 'off') this.orderKey = new KeyReader(orderBy, KEY_HEADER, seed)
    // The header is the ordering key, so it does not replace another field that `fair_by` names.
    const header = fairBy === 'key' || this.#isSameKey ? KEY_HEADER : undefined
    if (fairBy !== 'off') this.fairKey = new KeyReader(fairBy, header, seed)
    this.entries = new Entries(orderBy !== 'off' && fairBy !== 'off')
    this.keys = new OrderedKeys(this.entries)
    this.lanes = new Lanes(this.entries, lanePolicyOf(settings, this.fairKey))
    this.clear()
  }

  /** How many keys have a message that only waits for a consumer. */
  get readyKeys(): number {
    const { lanes } = this
    return this.fairKey === undefined ? lanes.queuedIn(this.#orderedLane) : lanes.readyLanes
  }

  /** The messages that cannot be delivered now because of their key. */
  get stalledCount(): number {
    const { lanes } = this
    return this.keys.behindCount + this.blocked.count + lanes.queuedCount - lanes.readyCount
  }

  /** 0 if the message has none. */
  orderKeyOf(sequence: number): number {
    return this.orderKey === undefined ? 0 : this.entries.keyOf(sequence)
  }

  laneOf(sequence: number): number {
    if (this.orderKey === undefined) return this.entries.keyOf(sequence)
    if (this.fairKey !== undefined) return this.entries.secondKeyOf(sequence)
    return this.entries.keyOf(sequence) === 0 ? this.#unorderedLane : this.#orderedLane
  }

  /**
   * Indexes an unsettled message.
   *
   * @param chunk undefined for a lost message. It gets no key, and delivery reports the loss.
   * @param isFresh whether it is in `Window.held`.
   * @param position in its lane, if it has no ordering key.
   * @returns whether it has the keys that the settings name.
   */
  add(
    sequence: number,
    chunk: Chunk | undefined,
    offset: number,
    isFresh: boolean,
    position: Position,
  ): boolean {
    const { orderKey, fairKey, lanes } = this
    const hasHeaders = chunk?.hasHeaders(sequence) === true
    const hasOrder = chunk !== undefined && orderKey?.read(chunk.bytes, offset, hasHeaders) === true
    const key = hasOrder ? this.keys.records.acquire(orderKey.hash) : 0
    let isComplete = hasOrder || orderKey === undefined
    let lane = 0
    if (fairKey !== undefined) {
      if (chunk !== undefined && !this.#isSameKey) {
        if (!fairKey.read(chunk.bytes, offset, hasHeaders)) isComplete = false
      }
      const { hash } = this.#isSameKey ? orderKey! : fairKey
      lane = lanes.acquire(chunk === undefined ? UNORDERED_LANE : hash, sequence)
    }
    const size = chunk === undefined ? 0 : frameBytesAt(chunk.bytes, offset)
    const flags = (isFresh ? FRESH : 0) | (hasHeaders ? HAS_HEADERS : 0)
    this.entries.add(sequence, orderKey === undefined ? lane : key, lane, flags, size)
    if (isFresh) this.freshCount += 1
    if (key === 0) this.#admit(sequence, position)
    else if (this.keys.push(key, sequence)) this.#admit(sequence, 'last')
    return isComplete
  }

  /** Passes a message that waits for no other to the second stage. */
  #admit(sequence: number, position: Position): void {
    const { entries } = this
    const state = entries.has(sequence, FRESH) ? HELD : this.#window.stateOf(sequence)
    if (state === HELD) {
      this.lanes.push(this.laneOf(sequence), sequence, position)
      return
    }
    entries.setState(sequence, state === IN_FLIGHT ? ACTIVE : AWAY)
    if (state === IN_FLIGHT) this.lanes.countInFlight(this.laneOf(sequence), 1)
  }

  /** Takes the message from `Lanes.next` for delivery. */
  take(sequence: number): void {
    this.#endFresh(sequence)
    this.entries.setState(sequence, ACTIVE)
    this.lanes.take()
  }

  /** Takes the message from `Lanes.next` out of its lane until {@link unblock}. */
  block(sequence: number): void {
    this.entries.setState(sequence, BLOCKED)
    this.lanes.skip()
    this.blocked.add(sequence)
  }

  unblock(sequence: number): void {
    if (this.blocked.delete(sequence)) this.#admit(sequence, 'last')
  }

  /** A message has left flight without being settled. With `order_by` it remains the first of its key. */
  returned(sequence: number): void {
    if (this.entries.stateOf(sequence) !== ACTIVE) return
    this.entries.setState(sequence, AWAY)
    this.lanes.countInFlight(this.laneOf(sequence), -1)
  }

  /** A message is held again. Returns false if it is not indexed. */
  requeue(sequence: number, position: Position): boolean {
    this.returned(sequence)
    const state = this.entries.stateOf(sequence)
    if (state === AWAY) this.#admit(sequence, position)
    return state !== ABSENT
  }

  /** Forgets a message that is settled, and admits the next one with its ordering key. */
  remove(sequence: number): void {
    const { entries, lanes, keys } = this
    const state = entries.stateOf(sequence)
    if (state === ABSENT) return
    const key = this.orderKeyOf(sequence)
    const lane = this.laneOf(sequence)
    this.#endFresh(sequence)
    if (state === BEHIND || state === QUEUED) {
      entries.setState(sequence, REMOVED)
      entries.removedCount += 1
    } else {
      entries.delete(sequence)
    }
    if (state === ACTIVE) lanes.countInFlight(lane, -1)
    else if (state === QUEUED) lanes.removed(lane)
    else if (state === BEHIND) keys.removed(key)
    else if (state === BLOCKED) this.blocked.delete(sequence)
    if (this.fairKey !== undefined) lanes.records.release(lane)
    if (key === 0) return
    const next = state === BEHIND ? 0 : keys.advance(key)
    if (next !== 0) this.#admit(next, 'last')
    keys.records.release(key)
    if (keys.records.referencesOf(key) === 0) this.onKeyDone?.(keys.records.hashOf(key, this.#hash))
  }

  #endFresh(sequence: number): void {
    if (!this.entries.has(sequence, FRESH)) return
    this.entries.unset(sequence, FRESH)
    this.freshCount -= 1
  }

  clear(): void {
    this.entries.clear()
    this.keys.clear()
    this.lanes.clear()
    this.blocked.clear()
    this.freshCount = 0
    if (this.fairKey !== undefined) return
    this.#unorderedLane = this.lanes.acquire(UNORDERED_LANE, 0)
    this.#orderedLane = this.lanes.acquire(ORDERED_LANE, 0)
  }
}
