// Hot while a topic has retired partitions: `admits` runs for every message that is chosen.
// See docs/dev/partitions.md#order-across-partitions.

import { publishedMsAt } from '../../../log/reading/frame-time.ts'
import type { ChannelState } from '../../state.ts'
import type { DueOrder } from '../due-order.ts'
import { FRESH } from '../index/entries.ts'
import type { KeyIndex } from '../index/key-index.ts'
import type { KeyedFrames } from '../keyed-frames.ts'
import type { KeyAnswer, KeyClaim, OtherLogs } from './other-logs.ts'
import {
  BACKLOG,
  EARLIEST_TIME,
  GRANTED,
  GRANTED_BACKLOG,
  PASSED_ON,
  Places,
  STARTED,
} from './places.ts'
import { Rounds, type RoundsContext } from './rounds.ts'

/** How far the clocks of two nodes can differ, since each is within 2 s of the cluster's time. */
const MAX_SKEW_MS = 4_000

export interface KeyedLog {
  readonly index: KeyIndex
  readonly frames: KeyedFrames
  readonly dueOrder: DueOrder
  /** Whether every released message is in the index, unless it is deferred. */
  readonly hasAllKeys: boolean
  unblockAll(): void
}

/**
 * Lets one log deliver a key's message only after the topic's other logs have agreed, and answers
 * their claims in turn. It lasts as long as the index and the {@link OtherLogs}.
 */
export class SharedKeys {
  readonly others: OtherLogs
  /** False in a turn in which no other log has a key. */
  mustAsk = true
  readonly #log: KeyedLog
  readonly #state: ChannelState
  readonly #context: RoundsContext
  readonly #rounds: Rounds
  readonly #places = new Places()
  readonly #hash = new Int32Array(3)
  /** When this log's backlog ended; undefined if it has none. */
  readonly #retiredAtMs: number | undefined
  /** The lowest place of a message that has not started. */
  readonly #lowest: number
  /** No message outside the index has a lower place, because messages are indexed in order. */
  #reached: number
  /** Whether another log may take this one for idle, also from the answer of a former leader. */
  #maySeemIdle: boolean

  constructor(others: OtherLogs, log: KeyedLog, state: ChannelState, context: RoundsContext) {
    this.others = others
    this.#log = log
    this.#state = state
    this.#context = context
    this.#retiredAtMs = others.isLater === true ? undefined : others.retiredAtMs
    this.#reached = this.#lowest = this.#retiredAtMs === undefined ? EARLIEST_TIME : BACKLOG
    this.#maySeemIdle = others.retiredAtMs !== undefined
    this.#rounds = new Rounds(others, context, {
      blocked: log.index.blocked,
      claimOf: (sequence) => this.#claimOf(sequence),
      grant: (sequence) => this.#grant(sequence),
      onIdle: () => log.unblockAll(),
    })
  }

  beginTurn(): void {
    this.mustAsk = !this.#rounds.areAllIdle
  }

  /** A message makes its claim only once a consumer has room, and newer ones must wait for it before that. */
  endTurn(): void {
    if (!this.#maySeemIdle || !this.#log.index.mayHaveKeys) return
    this.#maySeemIdle = false
    this.#rounds.announce()
  }

  stop(): void {
    this.#rounds.stop()
  }

  // ---- This log's claims ----------------------------------------------------------------------------------------

  /** Whether the message from `Lanes.next` may be delivered. Otherwise it is blocked, or is being read from disk. */
  admits(sequence: number): boolean {
    const { index } = this.#log
    const key = this.mustAsk ? index.orderKeyOf(sequence) : 0
    if (key === 0) return true
    const known = this.#places.get(key, sequence)
    if (known === GRANTED || known === GRANTED_BACKLOG) return true
    const place = this.#readPlace(sequence)
    // Delivery reports a lost message.
    if (place === undefined) return !this.#state.log.exists(sequence)
    this.#reached = Math.max(this.#reached, place)
    const keepsKey = known === PASSED_ON && place === BACKLOG
    this.#places.set(key, sequence, keepsKey ? GRANTED_BACKLOG : place)
    if (keepsKey) return true
    index.block(sequence)
    this.#rounds.add(sequence)
    return false
  }

  #hasStarted(sequence: number): boolean {
    return (
      !this.#log.index.entries.has(sequence, FRESH) && this.#state.window.wasDelivered(sequence)
    )
  }

  /** Undefined if the message is not in memory. */
  #readPlace(sequence: number): number | undefined {
    if (this.#hasStarted(sequence)) return STARTED
    const { frames, dueOrder } = this.#log
    if (!frames.find(sequence)) return undefined
    const { dueMs } = frames
    const retiredAtMs = this.#retiredAtMs
    // A retired log gets only deferred messages, and those for one channel, such as returned dead letters.
    if (retiredAtMs !== undefined && dueMs === 0) return BACKLOG
    const timeMs =
      dueMs > 0 ? dueOrder.dueMsOf(sequence, dueMs) : publishedMsAt(frames.bytes, frames.offset)
    const isBacklog = retiredAtMs !== undefined && timeMs <= retiredAtMs + MAX_SKEW_MS
    return isBacklog ? BACKLOG : Math.max(timeMs, EARLIEST_TIME)
  }

  /** The place of a message that is held back for the other logs; otherwise undefined. */
  #claimedPlaceOf(sequence: number): number | undefined {
    const { index } = this.#log
    if (!index.blocked.has(sequence)) return undefined
    const place = this.#places.get(index.orderKeyOf(sequence), sequence)
    return place !== undefined && place >= STARTED ? place : undefined
  }

  #claimOf(sequence: number): KeyClaim | undefined {
    const place = this.#claimedPlaceOf(sequence)
    if (place === undefined) return undefined
    const { index } = this.#log
    const hash = index.keys.records.hashOf(index.orderKeyOf(sequence), this.#hash)
    return [hash[0]!, hash[1]!, hash[2]!, place]
  }

  #grant(sequence: number): void {
    const place = this.#claimedPlaceOf(sequence)
    if (place === undefined) return
    const { index } = this.#log
    const granted = place === BACKLOG ? GRANTED_BACKLOG : GRANTED
    this.#places.set(index.orderKeyOf(sequence), sequence, granted)
    index.unblock(sequence)
    this.#state.wakeups.requestTurn()
  }

  /** Call once a settled message has left the index. A key's backlog thus takes one round, however long it is. */
  settled(key: number, sequence: number): void {
    if (this.#places.get(key, sequence) !== GRANTED_BACKLOG) return
    const next = this.#log.index.keys.firstOf(key)
    if (next !== 0) this.#places.set(key, next, PASSED_ON)
  }

  // ---- The claims of other logs ---------------------------------------------------------------------------------

  /**
   * The index must have all messages in flight.
   *
   * @param winsTies whether the claims go before messages with the same place.
   */
  answer(from: number, claims: readonly KeyClaim[], winsTies: boolean): KeyAnswer {
    const { index, hasAllKeys } = this.#log
    this.#rounds.claimedBy(from)
    if (!hasAllKeys) this.#state.wakeups.requestTurn()
    const hash = this.#hash
    const isFree = claims.map(([hash0, hash1, hash2, place]) => {
      hash[0] = hash0
      hash[1] = hash1
      hash[2] = hash2
      const key = index.keys.records.find(hash)
      // A key that has no record may still be that of a direct message.
      if (key === 0 && index.has(hash)) return false
      const own = key !== 0 ? this.#placeOfKey(key) : hasAllKeys ? Infinity : this.#reached
      if (place > own || (place === own && !winsTies)) return false
      if (key !== 0) this.#rounds.yielded(index.keys.firstOf(key))
      return true
    })
    const isIdle = hasAllKeys && !index.mayHaveKeys
    this.#maySeemIdle ||= isIdle && this.others.retiredAtMs !== undefined
    return { isFree, idleMs: isIdle ? this.#state.times.nextDue - this.#context.clock.now() : 0 }
  }

  /** If the key's first message has not been chosen yet, the lowest place that it can have. */
  #placeOfKey(key: number): number {
    const { index } = this.#log
    if (index.inFlightOfKey(key) > 0) return GRANTED
    const first = index.keys.firstOf(key)
    if (first === 0) return this.#lowest
    const place = this.#places.get(key, first) ?? this.#lowest
    return this.#hasStarted(first) ? Math.min(place, STARTED) : place
  }
}
