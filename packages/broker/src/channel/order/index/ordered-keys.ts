// Hot: runs for every message of a channel with `order_by`.

import type { Entries } from './entries.ts'
import { BEHIND } from './states.ts'
import { KeyQueue, QUEUE_WORDS } from './key-queue.ts'
import { FIRST_FIELD, KeyRecords } from './key-records.ts'

const FIRST = FIRST_FIELD + QUEUE_WORDS
const STRIDE = FIRST + 2

/** The unsettled messages of each value of `order_by`. Only a key's first message may be delivered. */
export class OrderedKeys {
  /** Each message has a reference to its key. */
  readonly records = new KeyRecords(STRIDE)
  /** How many messages are not the first of their key. */
  behindCount = 0
  readonly #entries: Entries
  readonly #behind: KeyQueue

  constructor(entries: Entries) {
    this.#entries = entries
    this.#behind = new KeyQueue(this.records, FIRST_FIELD, entries)
  }

  firstOf(id: number): number {
    return this.records.getSequence(id, FIRST)
  }

  /** The message after the first; 0 if there is none. */
  secondOf(id: number): number {
    return this.#behind.headOf(id)
  }

  /** The messages after the first, in order. */
  followersOf(id: number): Generator<number, void> {
    return this.#behind.messagesOf(id)
  }

  takenFrom(id: number): number {
    return this.#behind.takenOf(id)
  }

  /** Returns whether the message is the first of its key. */
  push(id: number, sequence: number): boolean {
    if (this.firstOf(id) === 0) {
      this.records.setSequence(id, FIRST, sequence)
      return true
    }
    this.#entries.setState(sequence, BEHIND)
    this.#entries.setRank(sequence, this.#behind.addedOf(id))
    this.#behind.push(id, sequence)
    this.behindCount += 1
    return false
  }

  /** The key's first message is settled. Returns the new one; 0 if there is none. */
  advance(id: number): number {
    const next = this.#behind.headOf(id)
    this.records.setSequence(id, FIRST, next)
    if (next === 0) return 0
    this.#behind.shift(id)
    this.behindCount -= 1
    return next
  }

  /** One of the key's other messages has become `REMOVED`. */
  removed(id: number): void {
    this.#behind.purge(id)
    this.behindCount -= 1
  }

  clear(): void {
    this.records.clear()
    this.behindCount = 0
  }
}
