// Hot: most messages of a channel that schedules by key are held before they are delivered.

import { SequenceSet } from '../../window/sequence-set.ts'
import type { WindowView } from '../../window/window.ts'

/**
 * Lists the messages in the state `HELD`, which have matched a filter or wait for the key scheduler. They outlive both: after a restart or
 * a change of settings the next scheduler indexes them, and without one they are delivered in log order.
 *
 * Most are in `Window.held`, and have no cells. The others have been deferred or delivered, and keep theirs. Only `Messages`
 * changes the sets.
 */
export class HeldMessages {
  /** Those with cells that were never delivered. */
  readonly delayed = new SequenceSet()
  readonly retried = new SequenceSet()
  readonly #window: WindowView

  constructor(window: WindowView) {
    this.#window = window
  }

  get count(): number {
    return this.#window.held.count + this.delayed.count + this.retried.count
  }

  /** Infinity if there is none. */
  get oldest(): number {
    return Math.min(this.oldestUndelivered, this.retried.next())
  }

  get oldestUndelivered(): number {
    return Math.min(this.#window.held.next(), this.delayed.next())
  }

  /** The first from `from` on, or Infinity. */
  next(from: number): number {
    return Math.min(this.#window.held.next(from), this.delayed.next(from), this.retried.next(from))
  }

  /** How far delivery in log order has come: the oldest held message, or else the cursor. */
  position(): number {
    const { cursor } = this.#window
    return this.count === 0 ? cursor : Math.min(this.oldest, cursor)
  }

  /** Adds a message with cells. */
  add(sequence: number): void {
    if (this.#window.wasDelivered(sequence)) this.retried.add(sequence)
    else this.delayed.add(sequence)
  }

  delete(sequence: number): void {
    if (!this.retried.delete(sequence)) this.delayed.delete(sequence)
  }

  clear(): void {
    this.delayed.clear()
    this.retried.clear()
  }
}
