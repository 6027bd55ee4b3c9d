// The model of a channel under any settings: a map of its messages and their expected outcomes.

import assert from 'node:assert/strict'

import type { Channel } from '../../src/channel/channel.ts'
import { DEAD_LETTERING } from '../../src/window/cells.ts'
import type { JobHeaders } from '../support/job-headers.ts'

/**
 * - `pending`: must eventually be delivered.
 * - `optional`: may or may not be delivered. Its publish is unacknowledged, it was settled after the last checkpoint, or
 *   it may have been dropped.
 * - `settled`: must not be delivered again.
 */
export type Expectation = 'pending' | 'in flight' | 'optional' | 'settled'

export interface ModelMessage {
  /** Its index in publish order. */
  readonly number: number
  /** Its key under each value of `order_by` and `fair_by`. */
  readonly keys: Readonly<Record<string, string | undefined>>
  readonly headers: JobHeaders
  /** Published with a delay. It joins its key's queue when it is due. */
  readonly isDelayed: boolean
  /** In Unix ms. `dueMs` is 0 unless it has a real delay. */
  readonly publishedMs: number
  readonly dueMs: number
  expectation: Expectation
  owner: number
  /**
   * Whether a delivery has fixed its position in its key's queue, and whether a checkpoint records that. `unknown` if it
   * was ahead of the cursor when ordering began, since the cursor may have moved before the messages were queued.
   */
  queuePosition: 'none' | 'unknown' | 'delivered' | 'checkpointed'
  sequence: number
  wasDelivered: boolean
  /** The value of `order_by` at its last delivery. */
  deliveredBy?: string
  /** Whether the channel has discarded messages since it was published. That can happen before it is acknowledged. */
  mayBeDiscarded?: boolean
  /** Whether its limit of attempts has changed since its first delivery. */
  hasNewLimit?: boolean
  /** Whether a filter that it does not match has been in effect since it was published. */
  mayBeFiltered?: boolean
}

/** The order of two messages of a key that were never delivered. It depends on nothing that happened to the channel. */
function precedes(a: ModelMessage, b: ModelMessage): boolean {
  if (a.dueMs === 0) return b.dueMs === 0 ? a.number < b.number : !precedes(b, a)
  if (b.dueMs === 0) return a.number < b.number && a.dueMs <= b.publishedMs
  return a.dueMs === b.dueMs ? a.number < b.number : a.dueMs < b.dueMs
}

/** Whether the topic has yet to release a message to the channel. */
export function isWithheld(channel: Channel, { sequence }: ModelMessage): boolean {
  return sequence < Infinity && sequence >= channel.own.view().releasedSequence
}

/** The state of one channel, as its consumers and operators can observe it. */
export class ChannelModel {
  readonly name: string
  readonly messages = new Map<number, ModelMessage>()
  orderBy = 'off'
  /** The value of `json:/j` that the filter excludes; undefined without a filter. */
  excluded: string | undefined
  hasHadFilter = false
  maxAttempts = 0
  messageRetries = false
  /** In Unix ms. */
  holdUntilMs = 0
  /** Whether there may be suspects, which are delivered alone. */
  hasHadMaxAttempts = false
  /** How many messages have been dropped or have expired since nsqd's start. */
  discardedCount = 0

  constructor(name: string) {
    this.name = name
  }

  /** 0 for unlimited. */
  maxAttemptsOf({ headers }: ModelMessage): number {
    const own = this.messageRetries ? headers['##max_attempts'] : undefined
    return Number(own ?? this.maxAttempts)
  }

  limitAttempts(maxAttempts: number, messageRetries: boolean): void {
    const delivered = [...this.messages.values()].filter(({ wasDelivered }) => wasDelivered)
    const before = delivered.map((message) => this.maxAttemptsOf(message))
    this.maxAttempts = maxAttempts
    this.messageRetries = messageRetries
    this.hasHadMaxAttempts ||= maxAttempts > 0 || messageRetries
    for (const [i, message] of delivered.entries())
      message.hasNewLimit ||= this.maxAttemptsOf(message) !== before[i]
  }

  /** Checks and records a delivery. */
  delivered(
    channel: Channel,
    number: number,
    sequence: number,
    attempts: number,
    owner: number,
  ): ModelMessage {
    const message = this.messages.get(number)
    assert.ok(message !== undefined, `${this.name} got ${number}, which was never published`)
    assert.notEqual(message.expectation, 'settled', `${this.name} got ${number} again`)
    assert.notEqual(message.expectation, 'in flight', `${this.name} got ${number} twice`)
    assert.ok(!this.#excludes(message), `${this.name} got ${number}, which its filter excludes`)
    const maxAttempts = this.maxAttemptsOf(message) || Infinity
    // With `message_retries` the limit is read at a failure, so a lowered one applies at the next.
    const mayExceed = this.messageRetries && message.hasNewLimit === true
    assert.ok(
      attempts <= maxAttempts || mayExceed,
      `delivery ${attempts} of ${number}, max_attempts is ${maxAttempts}`,
    )
    this.#assertOrder(channel, message)
    message.expectation = 'in flight'
    message.owner = owner
    message.wasDelivered = true
    message.deliveredBy = this.orderBy
    if (message.queuePosition === 'none') message.queuePosition = 'delivered'
    message.sequence = sequence
    return message
  }

  #assertOrder(channel: Channel, message: ModelMessage): void {
    const key = message.keys[this.orderBy]
    if (key === undefined) return
    for (const other of this.messages.values()) {
      if (other === message || other.keys[this.orderBy] !== key) continue
      const violation: string = `${this.name}: ${message.number} was delivered before ${other.number} was settled, both with key ${key}`
      assert.notEqual(other.expectation, 'in flight', violation)
      if (other.expectation !== 'pending' || isWithheld(channel, other)) continue
      assert.ok(other.isDelayed || other.number > message.number, violation)
      assert.ok(
        message.wasDelivered || other.wasDelivered || !precedes(other, message),
        `${violation}, although that one came first`,
      )
      // A delayed publish goes after the messages already delivered.
      const joinedLater = message.isDelayed || (other.isDelayed && other.number < message.number)
      // Unless it has been overtaken while the channel was not ordered by this key.
      const wasOvertaken = other.deliveredBy !== this.orderBy && precedes(message, other)
      const mayGoFirst =
        wasOvertaken ||
        message.queuePosition !== 'none' ||
        ['none', 'unknown'].includes(other.queuePosition)
      assert.ok(mayGoFirst || !joinedLater, `${violation}, although that one was delivered first`)
    }
  }

  #excludes({ keys, isDelayed, dueMs }: ModelMessage): boolean {
    const isForThisChannel = isDelayed && dueMs === 0
    return this.excluded !== undefined && keys['json:/j'] === this.excluded && !isForThisChannel
  }

  /** Only the messages that a filter has excluded may be gone because of it. */
  observeFilter(): void {
    for (const message of this.hasHadFilter ? this.messages.values() : []) {
      message.mayBeFiltered ||= this.#excludes(message)
      if (message.mayBeFiltered && message.expectation === 'pending')
        message.expectation = 'optional'
    }
  }

  /** After a drop or expiry any pending message may be gone, since the counters do not identify them. */
  observeDiscards(channel: Channel): void {
    const { droppedCount, expiredCount, deadCount } = channel.stats()
    const before = this.discardedCount
    this.discardedCount = droppedCount + expiredCount
    if (channel.settings.whenExpired === 'dead_letter') {
      this.discardedCount += deadCount
      channel.own.view().window.forEachUnsettled((_, state) => {
        if (state === DEAD_LETTERING) this.discardedCount += 1
      })
    }
    if (this.discardedCount <= before) return
    for (const message of this.messages.values()) {
      message.mayBeDiscarded = true
      if (message.expectation === 'pending') message.expectation = 'optional'
    }
  }

  /** Messages ahead of the cursor have no queue position yet, even if they were delivered. */
  forgetPositionsFrom(cursor: number): void {
    for (const message of this.messages.values()) {
      if (!message.isDelayed || message.sequence < cursor || message.queuePosition === 'none')
        continue
      message.queuePosition = 'unknown'
    }
  }

  /** nsqd has shut down or crashed. */
  stopped(isKilled: boolean): void {
    for (const message of this.messages.values()) {
      if (message.expectation === 'in flight') message.expectation = 'pending'
      if (isKilled && message.queuePosition === 'delivered') message.queuePosition = 'none'
    }
  }
}
