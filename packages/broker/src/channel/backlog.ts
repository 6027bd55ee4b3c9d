import type { TopicLog } from '../log/topic-log.ts'
import type { ChannelValues, MaxDepth } from '../settings/table.ts'
import type { Deferral } from './deferral.ts'
import type { Redelivery } from './delivery/redelivery.ts'
import type { ChannelCounts } from './stats/stats.ts'
import type { ChannelParts } from './parts.ts'
import { WaitingBytes } from './window/waiting-bytes.ts'
import type { Window } from './window/window.ts'

/** How many messages that wait for another delivery are dropped in one go. */
const MAX_AT_ONCE = 10_000

/** What waits in a channel. Drops the oldest of it where not everything may be kept. */
export class Backlog {
  readonly #host: { readonly log: TopicLog; readonly releasedSequence: number }
  /** How many messages an ephemeral channel keeps; undefined for another. */
  readonly #memQueueSize: number | undefined
  readonly #window: Window
  readonly #deferral: Deferral
  readonly #again: Redelivery
  readonly #counts: ChannelCounts
  /** What is kept; undefined for everything. */
  #kept: MaxDepth | undefined

  constructor(
    host: { readonly log: TopicLog; readonly releasedSequence: number },
    memQueueSize: number | undefined,
    channel: ChannelParts,
  ) {
    this.#host = host
    this.#memQueueSize = memQueueSize
    this.#window = channel.window
    this.#deferral = channel.deferral
    this.#again = channel.again
    this.#counts = channel.counts
    if (memQueueSize !== undefined) this.#kept = { messages: memQueueSize, bytes: Infinity }
  }

  /** Returns whether there may be something to drop. */
  apply({ maxDepth, whenFull }: ChannelValues): boolean {
    const { messages, bytes } = maxDepth
    if (this.#memQueueSize !== undefined) {
      this.#kept = { messages: Math.min(messages, this.#memQueueSize), bytes }
    } else {
      const isLimited = messages < Infinity || bytes < Infinity
      this.#kept = isLimited && whenFull === 'drop_oldest' ? maxDepth : undefined
    }
    return this.#kept !== undefined
  }

  /** Starts or stops counting the bytes that wait behind the cursor. @param schedule asks for a turn of the channel. */
  countBytes({ maxDepth }: ChannelValues, schedule: () => void): void {
    const window = this.#window
    if (maxDepth.bytes === Infinity || this.#memQueueSize !== undefined) {
      window.waitingBytes = undefined
    } else if (window.waitingBytes === undefined) {
      window.waitingBytes = new WaitingBytes(this.#host.log, schedule)
      window.countWaitingIn(0, window.cursor)
    }
  }

  /** Waiting messages that were never delivered, without deferred ones. */
  get freshCount(): number {
    const { log, releasedSequence } = this.#host
    const { cursor, droppedAhead } = this.#window
    const count = log.countBetween(cursor, releasedSequence)
    const dropped = droppedAhead.countIn(cursor, releasedSequence)
    return Math.max(0, count - this.#deferral.aheadCount - dropped)
  }

  /** Returns whether there was anything to drop. Then there may be more. */
  dropOldest(): boolean {
    if (this.#kept === undefined) return false
    if (this.#dropWaitingBytes(this.#kept.bytes)) return true
    const hasDroppedHeld = this.#dropHeld(this.#kept.messages)
    // An ephemeral channel keeps what it has delivered once.
    const hasDropped = this.#memQueueSize === undefined && this.#dropAgain(this.#kept.messages)
    return this.#dropFresh(this.#kept) || hasDropped || hasDroppedHeld
  }

  /** Drops held and requeued messages, which are older than new ones, while the backlog is larger than `most` bytes. */
  #dropWaitingBytes(most: number): boolean {
    const { waitingBytes: bytes, order, cursor } = this.#window
    // An estimate is no reason to drop a message.
    if (bytes === undefined || bytes.hasEstimates || bytes.total === bytes.deferred) return false
    const room = most - this.#host.log.diskBytesBetween(cursor, this.#host.releasedSequence)
    let dropped = 0
    for (; dropped < MAX_AT_ONCE && bytes.total - bytes.deferred > room; dropped++) {
      if (order?.dropOldest() === true) continue
      if (this.#again.next(this.#window) === 0) break
      this.#window.settle(this.#again.shift())
    }
    this.#counts.dropped += dropped
    return dropped > 0
  }

  /** Those go first that wait for others with their key. One that stands still would cost all others what is new. */
  #dropHeld(most: number): boolean {
    const { order } = this.#window
    if (order === undefined) return false
    const excess = order.heldCount + this.#again.length + this.freshCount - most
    let dropped = 0
    while (dropped < Math.min(excess, MAX_AT_ONCE) && order.dropOldest()) dropped += 1
    this.#counts.dropped += dropped
    return dropped > 0
  }

  /** What was delivered before is older than what was not. */
  #dropAgain(most: number): boolean {
    const again = this.#again
    const excess = Math.min(again.length + this.freshCount - most, again.length, MAX_AT_ONCE)
    for (let i = 0; i < excess; i++) {
      this.#window.settle(again.next(this.#window))
      again.shift()
    }
    this.#counts.dropped += Math.max(excess, 0)
    return excess > 0
  }

  /**
   * Drops new messages, but not deferred ones. An ephemeral channel may not keep the log from being deleted, and no
   * channel may fill the memory of an ephemeral topic.
   */
  #dropFresh(kept: MaxDepth): boolean {
    const { log, releasedSequence } = this.#host
    const { cursor, droppedAhead } = this.#window
    if (releasedSequence - cursor <= kept.messages && kept.bytes === Infinity) return false
    // Deferred messages do not count: where many wait for their time, all that is new would be dropped.
    const deferred = this.#deferral.aheadCount
    const gone = droppedAhead.countIn(cursor, releasedSequence)
    const messages = kept.messages + deferred + gone
    return this.dropBelow(log.oldestOf(releasedSequence, { ...kept, messages }))
  }

  /** Drops the new messages below `sequence`, but not deferred ones. Returns whether it moved the cursor. */
  dropBelow(sequence: number): boolean {
    const { cursor, droppedAhead } = this.#window
    if (cursor >= sequence) return false
    const deferred = this.#deferral.aheadCount
    const gone = droppedAhead.countIn(cursor, sequence)
    this.#deferral.jumpTo(sequence)
    const passed = deferred - this.#deferral.aheadCount
    this.#counts.dropped += this.#host.log.countBetween(cursor, sequence) - passed - gone
    return true
  }
}
