// The model of a channel under any settings: a map of its messages and their expected outcomes.

import assert from 'node:assert/strict'

/**
 * `pending` must eventually be delivered. `open` may or may not be: its publish was not acknowledged, it was finished
 * after the last checkpoint, or it may have been dropped. `gone` must not be delivered again.
 */
export type Expectation = 'pending' | 'in flight' | 'open' | 'gone'

export interface Known {
  /** Its index in publish order. */
  readonly number: number
  /** Its keys and ids, by the name of the setting that would read them. */
  readonly keys: Readonly<Record<string, string | undefined>>
  /** Published with a delay. It joins its key's queue when it is due. */
  readonly isDelayed: boolean
  expectation: Expectation
  owner: number
  /**
   * Whether it has been delivered in key order, and a checkpoint records that. `unsure` if it was ahead of the cursor
   * when ordering began, since the cursor may have moved before the messages were placed.
   */
  place: 'none' | 'unsure' | 'taken' | 'saved'
  sequence: number
  /** Finished or dead-lettered at least once. */
  isDone: boolean
}

/** One channel as its consumers and operators know it. */
export class ChannelModel {
  readonly name: string
  readonly messages = new Map<number, Known>()
  orderBy = 'off'
  maxAttempts = 0
  /** How many messages have been dropped or have expired since nsqd's start. */
  lostCount = 0

  constructor(name: string) {
    this.name = name
  }

  /** Checks and records a delivery. */
  delivered(number: number, sequence: number, attempts: number, owner: number): Known {
    const message = this.messages.get(number)
    assert.ok(message !== undefined, `${this.name} got ${number}, which nobody published`)
    assert.notEqual(message.expectation, 'gone', `${this.name} got ${number} again`)
    assert.notEqual(message.expectation, 'in flight', `${this.name} got ${number} twice`)
    const most = this.maxAttempts || Infinity
    assert.ok(attempts <= most, `delivery ${attempts} of ${number}, max_attempts is ${most}`)
    this.#assertOrder(message)
    message.expectation = 'in flight'
    message.owner = owner
    if (message.place === 'none') message.place = 'taken'
    message.sequence = sequence
    return message
  }

  #assertOrder(message: Known): void {
    const key = message.keys[this.orderBy]
    if (key === undefined) return
    for (const other of this.messages.values()) {
      if (other === message || other.keys[this.orderBy] !== key) continue
      const which = `${this.name}: ${message.number} went out before ${other.number} was settled, both of ${key}`
      assert.notEqual(other.expectation, 'in flight', which)
      if (other.expectation !== 'pending') continue
      assert.ok(other.isDelayed || other.number > message.number, which)
      // A delayed publish goes after the messages already delivered.
      const comesLater = message.isDelayed || (other.isDelayed && other.number < message.number)
      const isFirst = message.place !== 'none' || ['none', 'unsure'].includes(other.place)
      assert.ok(isFirst || !comesLater, `${which}, and had been handed out`)
    }
  }

  heldBy(owner: number): Known[] {
    return [...this.messages.values()].filter(
      ({ expectation, owner: holder }) => expectation === 'in flight' && holder === owner,
    )
  }

  /** Some waiting messages may have been dropped. */
  lostSome(): void {
    for (const message of this.messages.values()) {
      if (message.expectation === 'pending') message.expectation = 'open'
    }
  }

  /** Messages ahead of the cursor are not placed yet, even if they were delivered. */
  forgetPlacesFrom(cursor: number): void {
    for (const message of this.messages.values()) {
      if (!message.isDelayed || message.sequence < cursor || message.place === 'none') continue
      message.place = 'unsure'
    }
  }

  /** nsqd has shut down or crashed. */
  stopped(isKilled: boolean): void {
    for (const message of this.messages.values()) {
      if (message.expectation === 'in flight') message.expectation = 'pending'
      if (isKilled && message.place === 'taken') message.place = 'none'
    }
  }
}
