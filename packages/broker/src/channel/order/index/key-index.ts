// Hot: runs several times for every message of a channel with `order_by` or `fair_by`.

import { frameBytesAt } from '@tsq/protocol'

import type { Chunk } from '../../../log/memory/chunk.ts'
import { type ChannelValues, keyUsageUnitOf } from '../../../settings/table.ts'
import { HELD } from '../../../window/cells.ts'
import { SequenceSet } from '../../../window/sequence-set.ts'
import type { WindowView } from '../../../window/window.ts'
import { Entries, FRESH, HAS_HEADERS, IS_DELAYED } from './entries.ts'
import { ABSENT, ACTIVE, AWAY, BEHIND, BLOCKED, JOINING, QUEUED, REMOVED } from './states.ts'
import { DirectKeys } from './direct-keys.ts'
import { KeyReader, lanePolicyOf } from './key-reader.ts'
import type { KeyHash, KeyRecords } from './key-records.ts'
import { KeyUsage } from './key-usage.ts'
import { Lanes, type Position } from './lanes.ts'
import { OrderedKeys } from './ordered-keys.ts'
import { priorityAt } from './priority.ts'

const KEY_HEADER = '##key'
/** Without `fair_by` there are two lanes: for messages without an ordering key, and for the first message of each key. */
const UNORDERED_LANE = Int32Array.of(0, 0, 0)
const ORDERED_LANE = Int32Array.of(1, 0, 0)

/**
 * The queues of a channel's keys. A message passes two stages. With `order_by` it waits in {@link keys} until it is the
 * first of its key. It then waits in one of the {@link lanes} until the lane's turn.
 *
 * A message has an entry from when it is indexed until it is settled. Two kinds of message are in flight without being
 * `ACTIVE` entries:
 *
 * - A direct one went into flight from the cursor. It is the first of its key. The key gets a record only when another of
 *   its messages is read, and the message gets an entry only if it fails or stays in flight for long.
 * - An inherited one was already in flight when the index was built. It may have overtaken others with its key, so the key
 *   delivers nothing until it has left flight. With `order_by` it also gets an entry, at its place in the log.
 */
export class KeyIndex {
  readonly entries: Entries
  readonly keys: OrderedKeys
  readonly lanes: Lanes
  /** Undefined without `order_by`. */
  readonly orderKey: KeyReader | undefined
  /** Undefined without `fair_by`. */
  readonly fairKey: KeyReader | undefined
  /** Undefined unless `when_full` is `drop_largest`. No message is direct then. */
  readonly usage: KeyUsage | undefined
  /** The messages in the state `BLOCKED`. */
  readonly blocked = new SequenceSet()
  /** The indexed messages of `Window.held`. */
  freshCount = 0
  /** How many messages were indexed with an invalid `##priority`, which counts as 0. */
  invalidPriorities = 0
  readonly #window: WindowView
  readonly #direct = new DirectKeys((sequence) => {
    this.#giveEntry(sequence, ACTIVE)
    this.lanes.countInFlight(this.laneOf(sequence), 1)
  })
  readonly #inherited = new Map<
    number,
    { readonly key: number; readonly lane: number; hasEntry: boolean }
  >()
  /** How many inherited messages each ordering key has. */
  readonly #busyKeys = new Map<number, number>()
  /** The message whose key is in `orderKey.hash`, and whether it has one. */
  #readSequence = 0
  #hasOrderKey = false
  /** The result of {@link #acquire}. */
  #key = 0
  #lane = 0
  readonly #hash = new Int32Array(3)
  readonly #isSameKey: boolean
  readonly #isUsageInBytes: boolean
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
    const unit = keyUsageUnitOf(settings)
    this.#isUsageInBytes = unit === 'bytes'
    const hasTwoKeys = orderBy !== 'off' && fairBy !== 'off'
    this.entries = new Entries(hasTwoKeys, unit !== undefined, settings.priorities)
    if (unit !== undefined) this.usage = new KeyUsage(this.entries)
    this.keys = new OrderedKeys(this.entries)
    this.lanes = new Lanes(this.entries, lanePolicyOf(settings, this.fairKey))
  }

  /** How many keys have a message that only waits for a consumer. */
  get readyKeys(): number {
    const { lanes } = this
    if (this.fairKey !== undefined) return lanes.readyLanes
    return this.#orderedLane === 0 ? 0 : lanes.queuedIn(this.#orderedLane)
  }

  /** The messages in the queues of keys and lanes. */
  get waitingCount(): number {
    return this.keys.behindCount + this.lanes.queuedCount + this.blocked.count
  }

  get isEmpty(): boolean {
    return this.entries.count + this.#direct.count + this.#inherited.size === 0
  }

  /** The records of `fair_by`, or without it those of `order_by`. */
  get groups(): KeyRecords {
    return this.fairKey === undefined ? this.keys.records : this.lanes.records
  }

  /** Which of the {@link groups} a message belongs to; 0 for none. */
  #groupOf(sequence: number): number {
    return this.fairKey === undefined ? this.orderKeyOf(sequence) : this.laneOf(sequence)
  }

  /** How many messages of one of the {@link groups} are in flight. */
  inFlightIn(id: number): number {
    return this.fairKey === undefined ? this.inFlightOfKey(id) : this.lanes.inFlightOf(id)
  }

  /** How many messages of an ordering key are in flight. */
  inFlightOfKey(id: number): number {
    const first = this.keys.firstOf(id)
    const isActive =
      first !== 0 && (this.#direct.has(first) || this.entries.stateOf(first) === ACTIVE)
    return this.#busyKeys.get(id) ?? (isActive ? 1 : 0)
  }

  /** The messages that cannot be delivered now because of their key. */
  get stalledCount(): number {
    const { lanes } = this
    return this.keys.behindCount + this.blocked.count + lanes.queuedCount - lanes.readyCount
  }

  isHeld(sequence: number): boolean {
    return this.#window.stateOf(sequence) === HELD
  }

  /** 0 if the message has none. */
  orderKeyOf(sequence: number): number {
    return this.orderKey === undefined ? 0 : this.entries.keyOf(sequence)
  }

  /** Like {@link orderKeyOf}, for any message. 0 also if its key has no record. */
  knownKeyOf(sequence: number): number {
    if (this.#direct.has(sequence)) return this.#direct.recordOf(sequence)
    return this.entries.stateOf(sequence) === ABSENT ? 0 : this.orderKeyOf(sequence)
  }

  laneOf(sequence: number): number {
    if (this.orderKey === undefined) return this.entries.keyOf(sequence) || this.#unorderedLane
    if (this.fairKey !== undefined) return this.entries.secondKeyOf(sequence)
    return this.entries.keyOf(sequence) === 0 ? this.#unorderedLane : this.#orderedLane
  }

  /** Whether a message has an ordering key. Leaves the key in `orderKey.hash`. */
  readOrderKey(sequence: number, chunk: Chunk, offset: number): boolean {
    if (sequence === this.#readSequence) return this.#hasOrderKey
    this.#hasOrderKey =
      this.orderKey?.read(chunk.bytes, offset, chunk.hasHeaders(sequence)) === true
    this.#readSequence = sequence
    return this.#hasOrderKey
  }

  /**
   * Makes the message at the cursor the first of its key, if it has no key or its key has no other message. It must then be
   * put in flight. Only without `fair_by`.
   */
  claim(sequence: number, chunk: Chunk, offset: number): 'keyed' | 'unkeyed' | 'busy' {
    const hasHeaders = chunk.hasHeaders(sequence)
    if (!this.readOrderKey(sequence, chunk, offset)) {
      this.#direct.add(sequence, undefined, hasHeaders)
      return 'unkeyed'
    }
    const { hash } = this.orderKey!
    if (this.has(hash)) return 'busy'
    this.#direct.add(sequence, hash, hasHeaders)
    return 'keyed'
  }

  /** Whether a message with this ordering key is unsettled. */
  has(key: KeyHash): boolean {
    return this.#direct.find(key) !== 0 || this.keys.records.find(key) !== 0
  }

  /** Whether {@link has} may be true for some key. */
  get mayHaveKeys(): boolean {
    return this.keys.records.count + this.#direct.count > 0
  }

  /** The id of the record of a direct message's key, which is made if necessary; 0 if the message has no key. */
  #recordOfDirect(sequence: number): number {
    const direct = this.#direct
    if (direct.recordOf(sequence) === 0 && direct.readHash(sequence, this.#hash)) {
      direct.setRecord(sequence, this.keys.records.acquire(this.#hash))
      this.keys.push(direct.recordOf(sequence), sequence)
    }
    return direct.recordOf(sequence)
  }

  /** Turns a direct message into an indexed one. */
  #giveEntry(sequence: number, state: number): void {
    this.#makeLanes()
    const flags = this.#direct.hasHeaders(sequence) ? HAS_HEADERS : 0
    this.entries.add(sequence, this.#recordOfDirect(sequence), 0, flags, 0, state)
    this.#direct.delete(sequence)
  }

  #removeDirect(sequence: number): void {
    const direct = this.#direct
    const key = direct.recordOf(sequence)
    direct.delete(sequence)
    if (key === 0) return
    this.#advance(key)
    this.#release(key, 0)
  }

  /** Without `fair_by`. They are made late, so that an idle channel allocates nothing. */
  #makeLanes(): void {
    if (this.#orderedLane !== 0) return
    this.#unorderedLane = this.lanes.acquire(UNORDERED_LANE, 0)
    this.#orderedLane = this.lanes.acquire(ORDERED_LANE, 0)
  }

  /** Takes references to a message's key and lane. Returns whether it has the keys that the settings name. */
  #acquire(sequence: number, chunk: Chunk | undefined, offset: number): boolean {
    const { orderKey, fairKey } = this
    const hasOrder = chunk !== undefined && this.readOrderKey(sequence, chunk, offset)
    const direct = hasOrder ? this.#direct.find(orderKey!.hash) : 0
    if (direct !== 0) this.#recordOfDirect(direct)
    this.#key = hasOrder ? this.keys.records.acquire(orderKey!.hash) : 0
    this.#lane = 0
    if (fairKey === undefined) {
      this.#makeLanes()
      return hasOrder || orderKey === undefined
    }
    const isRead = chunk !== undefined && !this.#isSameKey
    const hasFair = !isRead || fairKey.read(chunk.bytes, offset, chunk.hasHeaders(sequence))
    const { hash } = this.#isSameKey ? orderKey! : fairKey
    this.#lane = this.lanes.acquire(chunk === undefined ? UNORDERED_LANE : hash, sequence)
    return hasFair && (hasOrder || orderKey === undefined)
  }

  /** Registers a message that was in flight before the index was built. All of them must precede the first {@link add}. */
  inherit(sequence: number, chunk: Chunk | undefined, offset: number): void {
    this.#acquire(sequence, chunk, offset)
    const key = this.#key
    const lane = this.#lane
    this.#inherited.set(sequence, { key, lane, hasEntry: false })
    if (key !== 0) this.#busyKeys.set(key, (this.#busyKeys.get(key) ?? 0) + 1)
    if (lane !== 0) this.lanes.countInFlight(lane, 1)
  }

  /** An inherited message has left flight. Does nothing for any other. */
  #disinherit(sequence: number): void {
    const inherited = this.#inherited.get(sequence)
    if (inherited === undefined) return
    this.#inherited.delete(sequence)
    const { key, lane } = inherited
    if (lane !== 0) this.lanes.countInFlight(lane, -1)
    const busy = this.#busyKeys.get(key) ?? 0
    if (busy > 1) this.#busyKeys.set(key, busy - 1)
    else if (this.#busyKeys.delete(key)) this.unblock(this.keys.firstOf(key))
    if (!inherited.hasEntry) this.#release(key, lane)
  }

  /**
   * Makes the entry of an unsettled message. It is in no queue until {@link join}.
   *
   * @param chunk undefined for a lost message. It gets no key, and delivery reports the loss.
   * @param isFresh whether it is in `Window.held`.
   * @returns whether it has the keys that the settings name.
   */
  add(sequence: number, chunk: Chunk | undefined, offset: number, isFresh: boolean): boolean {
    const hasKeys = this.#acquire(sequence, chunk, offset)
    const key = this.#key
    const lane = this.#lane
    const inherited = isFresh ? undefined : this.#inherited.get(sequence)
    if (inherited !== undefined) {
      // A message has one reference to its key and lane, which the entry takes over.
      inherited.hasEntry = true
      this.#release(inherited.key, inherited.lane)
    }
    let flags = isFresh ? FRESH : 0
    if (chunk?.hasHeaders(sequence) === true) flags |= HAS_HEADERS
    if (!isFresh && chunk !== undefined && chunk.dueMsOf(sequence) !== 0) flags |= IS_DELAYED
    const size = chunk === undefined ? 0 : frameBytesAt(chunk.bytes, offset)
    this.entries.add(sequence, this.orderKey === undefined ? lane : key, lane, flags, size, JOINING)
    if (isFresh) this.freshCount += 1
    if (this.entries.hasPriority) {
      const priority = (flags & HAS_HEADERS) === 0 ? 0 : priorityAt(chunk!.bytes, offset)
      if (Number.isNaN(priority)) this.invalidPriorities += 1
      this.entries.setPriority(sequence, priority || 0)
    }
    if (this.usage !== undefined) {
      this.entries.initUsage(sequence, this.#isUsageInBytes ? size : 1)
      if (isFresh || this.isHeld(sequence)) this.usage.add(this.#groupOf(sequence), sequence, false)
    }
    return hasKeys
  }

  /** Puts a message at the end of its key's queue. @param position in its lane, if it has no ordering key. */
  join(sequence: number, position: Position): void {
    const key = this.orderKeyOf(sequence)
    if (key === 0) this.#admit(sequence, position)
    else if (this.keys.push(key, sequence)) this.#admit(sequence, 'last')
  }

  /** Passes a message that waits for no earlier one to the second stage. */
  #admit(sequence: number, position: Position): void {
    const { entries } = this
    if (!entries.has(sequence, FRESH) && this.#window.stateOf(sequence) !== HELD) {
      entries.setState(sequence, AWAY)
    } else if (this.#busyKeys.size > 0 && this.#busyKeys.has(this.orderKeyOf(sequence))) {
      entries.setState(sequence, BLOCKED)
      this.blocked.add(sequence)
    } else {
      this.lanes.push(this.laneOf(sequence), sequence, position)
    }
  }

  /** Takes the message from `Lanes.next` for delivery. */
  take(sequence: number): void {
    this.usage?.delete(this.#groupOf(sequence), sequence)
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
    if (this.#direct.has(sequence)) this.#giveEntry(sequence, AWAY)
    if (this.#inherited.size > 0) this.#disinherit(sequence)
    if (this.entries.stateOf(sequence) !== ACTIVE) return
    this.entries.setState(sequence, AWAY)
    this.lanes.countInFlight(this.laneOf(sequence), -1)
  }

  /** A message is held again. Returns false if it is not indexed. */
  requeue(sequence: number, position: Position): boolean {
    this.returned(sequence)
    const state = this.entries.stateOf(sequence)
    if (state === ABSENT) return false
    if (state === AWAY) this.#admit(sequence, position)
    this.usage?.add(this.#groupOf(sequence), sequence, true)
    return true
  }

  /** Forgets a message that is settled, and admits the next one with its ordering key. */
  remove(sequence: number): void {
    const { entries, lanes, keys } = this
    if (this.#direct.has(sequence)) {
      this.#removeDirect(sequence)
      return
    }
    if (this.#inherited.size > 0) this.#disinherit(sequence)
    const state = entries.stateOf(sequence)
    if (state === ABSENT || state === REMOVED) return
    this.usage?.delete(this.#groupOf(sequence), sequence)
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
    if (key !== 0 && state !== BEHIND && state !== JOINING) this.#advance(key)
    this.#release(key, lane)
  }

  #advance(key: number): void {
    const next = this.keys.advance(key)
    if (next !== 0) this.#admit(next, 'last')
  }

  #release(key: number, lane: number): void {
    if (this.fairKey !== undefined) this.lanes.records.release(lane)
    if (key !== 0) this.keys.records.release(key)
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
    this.usage?.clear()
    this.blocked.clear()
    this.freshCount = 0
    this.#direct.clear()
    this.#inherited.clear()
    this.#busyKeys.clear()
    this.#unorderedLane = 0
    this.#orderedLane = 0
  }
}
