// Hot: every message passes through one or two of these queues.

import type { Entries } from './entries.ts'
import { REMOVED } from './states.ts'
import type { KeyRecords } from './key-records.ts'

// The fields of a queue, from its first word.
const HEAD = 0
const TAIL = 2
const ADDED = 4
const TAKEN = 5
export const QUEUE_WORDS = 6

/** A listing ends at this many removed messages in a row, so that its cost is bounded. */
const MAX_SKIPPED = 1_024

/** A FIFO queue of messages in every record of a table, linked through their entries. Its head is never `REMOVED`. */
export class KeyQueue {
  readonly #records: KeyRecords
  readonly #field: number
  readonly #entries: Entries

  /** @param field the first of its {@link QUEUE_WORDS} words; even. */
  constructor(records: KeyRecords, field: number, entries: Entries) {
    this.#records = records
    this.#field = field
    this.#entries = entries
  }

  /** 0 if the queue is empty. */
  headOf(id: number): number {
    return this.#records.getSequence(id, this.#field + HEAD)
  }

  /** How many messages were ever added. Like {@link takenOf}, it overflows at 32 bits. */
  addedOf(id: number): number {
    return this.#records.get(id, this.#field + ADDED)
  }

  takenOf(id: number): number {
    return this.#records.get(id, this.#field + TAKEN)
  }

  /** The messages from the head on. The queue must not change meanwhile. */
  *messagesOf(id: number): Generator<number, void> {
    const entries = this.#entries
    let skipped = 0
    for (let at = this.headOf(id); at !== 0 && skipped < MAX_SKIPPED; at = entries.nextOf(at)) {
      skipped = entries.stateOf(at) === REMOVED ? skipped + 1 : 0
      if (skipped === 0) yield at
    }
  }

  push(id: number, sequence: number): void {
    const records = this.#records
    const field = this.#field
    this.#entries.setNext(sequence, 0)
    if (this.headOf(id) === 0) records.setSequence(id, field + HEAD, sequence)
    else this.#entries.setNext(records.getSequence(id, field + TAIL), sequence)
    records.setSequence(id, field + TAIL, sequence)
    records.add(id, field + ADDED, 1)
  }

  /** Removes the head. Its entry stays. */
  shift(id: number): void {
    this.#advance(id, this.#entries.nextOf(this.headOf(id)), 1)
  }

  /** Deletes the entries of removed messages at the head. One in the middle stays linked until then. */
  purge(id: number): void {
    this.#advance(id, this.headOf(id), 0)
  }

  #advance(id: number, from: number, taken: number): void {
    const entries = this.#entries
    let head = from
    let count = taken
    while (entries.removedCount > 0 && head !== 0 && entries.stateOf(head) === REMOVED) {
      const next = entries.nextOf(head)
      entries.delete(head)
      entries.removedCount -= 1
      head = next
      count += 1
    }
    this.#records.setSequence(id, this.#field + HEAD, head)
    this.#records.add(id, this.#field + TAKEN, count)
  }
}
