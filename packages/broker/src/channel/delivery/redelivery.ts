import { WAITING } from '../window/cells.ts'
import { NumberQueue } from '../queues.ts'
import type { Window } from '../window/window.ts'

/** How many new messages a requeued one waits for at most: as many as nsqd 1.3.0 keeps in memory. */
const MOST_AHEAD = 10_000

/**
 * Messages that wait for another delivery. What a lost connection held, and delayed publishes, go first. What was
 * requeued or timed out goes behind the messages that are waiting at that moment, so that one that always fails does
 * not hold up the others; but never far behind, or it would be stuck for hours in a deep backlog.
 */
export class Redelivery {
  /** Whether what waits may be waiting for a requeued message with the same key, so that none goes behind it. */
  isOrdered = false
  /** While the log reads back the next message, none can be taken. */
  isAwaited = false
  readonly #first = new NumberQueue()
  readonly #behind = new NumberQueue()
  /** For each message in `behind`, ascending: where the cursor must be before it is delivered. */
  readonly #turns = new NumberQueue()
  /** Messages that are due but must be delivered alone (see `Isolation`). */
  readonly #suspects = new NumberQueue()
  /** While set, messages are taken from the suspects only. */
  takesSuspects = false
  /** How many of them were dropped meanwhile. Whoever comes to one must {@link skip} it. */
  droppedCount = 0

  /** How many messages there are, without those that were dropped. */
  get length(): number {
    return this.#first.length + this.#behind.length + this.#suspects.length - this.droppedCount
  }

  /** May include dropped messages. */
  get suspectCount(): number {
    return this.#suspects.length
  }

  /** Moves the next message to the suspects. */
  isolateNext(): void {
    this.#suspects.push(this.#take())
  }

  /** Puts a message before everything else. */
  pushFirst(sequence: number): void {
    this.#first.push(sequence)
  }

  /** Puts a message behind the new ones from `cursor` to `end`, but behind 10,000 of them at most. */
  pushBehind(sequence: number, cursor: number, end: number): void {
    if (this.isOrdered) {
      this.pushFirst(sequence)
      return
    }
    this.#behind.push(sequence)
    this.#turns.push(Math.min(Math.max(end, cursor), cursor + MOST_AHEAD))
  }

  /** Whether there is a message to deliver before the new one at `cursor`. */
  isDue(cursor: number): boolean {
    if (this.isAwaited) return false
    if (this.takesSuspects) return this.#suspects.length > 0
    return this.#first.length > 0 || this.nextTurn() <= cursor
  }

  /** Where the cursor must be for the next requeued message, or Infinity. */
  nextTurn(): number {
    return this.isAwaited || this.#turns.length === 0 ? Infinity : this.#turns.peek()
  }

  /** The message that comes next. */
  peek(): number {
    return this.#nextQueue().peek()
  }

  #nextQueue(): NumberQueue {
    if (this.takesSuspects) return this.#suspects
    if (this.#first.length > 0) return this.#first
    return this.#behind.length > 0 ? this.#behind : this.#suspects
  }

  /** The smallest of the `most` messages that have waited longest, or Infinity. */
  least(most: number): number {
    return Math.min(this.#first.least(most), this.#behind.least(most), this.#suspects.least(most))
  }

  shift(): number {
    const sequence = this.#take()
    if (this.droppedCount > 0 && this.length === 0) this.clear()
    return sequence
  }

  #take(): number {
    const queue = this.#nextQueue()
    if (queue === this.#behind) this.#turns.shift()
    return queue.shift()
  }

  /** One of the messages is not delivered. */
  drop(): void {
    this.droppedCount += 1
    if (this.length === 0) this.clear()
  }

  /** The message that comes next and is still to be delivered; 0 if there is none. Forgets dropped ones before it. */
  next(window: Window): number {
    while (this.length > 0) {
      const sequence = this.peek()
      if (this.droppedCount === 0 || window.stateOf(sequence) === WAITING) return sequence
      this.skip()
    }
    return 0
  }

  /** Passes a dropped message. */
  skip(): void {
    this.#take()
    this.droppedCount -= 1
  }

  clear(): void {
    this.droppedCount = 0
    this.#first.clear()
    this.#behind.clear()
    this.#turns.clear()
    this.#suspects.clear()
  }
}
