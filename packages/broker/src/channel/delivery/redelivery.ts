import { WAITING } from '../../window/cells.ts'
import { FOR_REDELIVERY, type Wakeups } from '../wakeups.ts'
import { NumberQueue } from '../queues.ts'
import type { SequenceSet } from '../../window/sequence-set.ts'
import type { WindowView } from '../../window/window.ts'

/**
 * More messages than any queue holds. Unlike Infinity, this is a small integer, which V8 stores
 * without an allocation.
 */
const ALL = 2 ** 30 - 1

/**
 * The maximum number of new messages that go before a requeued message. It equals the number that
 * nsqd 1.3.0 keeps in memory.
 */
export const MAX_AHEAD = 10_000

/**
 * The queue of messages awaiting redelivery. Messages from a closed connection and delayed
 * publishes go first. Requeued and timed-out messages go behind the current backlog, so that a
 * message that always fails does not block the others. They go behind at most {@link MAX_AHEAD}
 * messages, or a deep backlog would delay them for hours.
 */
export class Redelivery {
  readonly #wakeups: Wakeups
  readonly #first = new NumberQueue()
  readonly #behind = new NumberQueue()
  /**
   * For each message in `#behind`: the position that the cursor must reach before the message is
   * delivered. The positions ascend.
   */
  readonly #turns = new NumberQueue()
  /** Messages that are due but must be delivered alone (see `Isolation`). */
  readonly #suspects = new NumberQueue()
  /** While set, messages are taken from the suspects only. */
  takesSuspects = false
  /**
   * How many queued messages have been dropped. Dropped messages stay in the queues, and the caller
   * must {@link skip} them.
   */
  droppedCount = 0

  /**
   * How many messages of `#first` are urgent, which means that they do not alternate with new
   * messages.
   */
  #urgentCount = 0

  constructor(wakeups: Wakeups) {
    this.#wakeups = wakeups
  }

  /** The number of queued messages, without those that have been dropped. */
  get length(): number {
    return this.#first.length + this.#behind.length + this.#suspects.length - this.droppedCount
  }

  /** The number of queued suspects, which may include messages that have been dropped. */
  get suspectCount(): number {
    return this.#suspects.length
  }

  /** Whether a message other than a suspect is queued. That message may have been dropped. */
  get hasRegular(): boolean {
    return this.#first.length + this.#behind.length > 0
  }

  /** Whether the next message was queued ahead of the backlog. */
  get hasFirst(): boolean {
    return this.#first.length > 0
  }

  /**
   * Called when a timed pause begins. Every message that is queued ahead of the backlog when the
   * pause ends becomes urgent, and goes before any new message. The message whose handler asked for
   * the pause is one of these.
   */
  beginTimedPause(): void {
    this.#urgentCount = ALL
  }

  /** Like {@link hasUrgent}, but without side effects, so it may be read during the pause. */
  get isNextUrgent(): boolean {
    return this.#urgentCount > 0 && this.#first.length > 0
  }

  /**
   * Whether an urgent message is left. Must not be called during the pause, because the first call
   * fixes which messages are urgent.
   */
  hasUrgent(): boolean {
    if (this.#urgentCount === 0) return false
    this.#urgentCount = Math.min(this.#urgentCount, this.#first.length)
    return this.#urgentCount > 0
  }

  pushSuspect(sequence: number): void {
    this.#suspects.push(sequence)
  }

  /** Moves all suspects back among the regular messages, ahead of the backlog. */
  returnSuspects(): void {
    while (this.#suspects.length > 0) this.#first.push(this.#suspects.shift())
  }

  /** Moves the next message to the suspects. */
  isolateNext(): void {
    this.#suspects.push(this.#take())
  }

  /** Queues a message ahead of the backlog. */
  pushFirst(sequence: number): void {
    this.#first.push(sequence)
  }

  /** Queues a set of messages ahead of the backlog, in log order. */
  pushAllFirst(sequences: SequenceSet): void {
    for (const [from, to] of sequences.ranges()) {
      for (let sequence = from; sequence < to; sequence++) this.pushFirst(sequence)
    }
  }

  /**
   * Queues a message behind the new messages from `cursor` to `end`, but behind at most {@link
   * MAX_AHEAD} of them.
   */
  pushBehind(sequence: number, cursor: number, end: number): void {
    this.#behind.push(sequence)
    this.#turns.push(Math.min(Math.max(end, cursor), cursor + MAX_AHEAD))
  }

  /** Whether a queued message must be delivered before the new message at `cursor`. */
  isDue(cursor: number): boolean {
    if (this.#wakeups.isWaitingForDisk(FOR_REDELIVERY)) return false
    if (this.takesSuspects) return this.#suspects.length > 0
    return this.#first.length > 0 || this.nextTurn() <= cursor
  }

  /**
   * The position that the cursor must reach before the next requeued message is delivered; Infinity
   * if there is none, or if a redelivery waits for the disk.
   */
  nextTurn(): number {
    return this.#wakeups.isWaitingForDisk(FOR_REDELIVERY) || this.#turns.length === 0
      ? Infinity
      : this.#turns.peek()
  }

  peek(): number {
    return this.#nextQueue().peek()
  }

  #nextQueue(): NumberQueue {
    if (this.takesSuspects) return this.#suspects
    if (this.#first.length > 0) return this.#first
    return this.#behind.length > 0 ? this.#behind : this.#suspects
  }

  /** The lowest sequence number among the oldest `max` messages of each queue, or Infinity. */
  least(max: number): number {
    return Math.min(this.#first.least(max), this.#behind.least(max), this.#suspects.least(max))
  }

  shift(): number {
    const sequence = this.#take()
    if (this.droppedCount > 0 && this.length === 0) this.clear()
    return sequence
  }

  #take(): number {
    const queue = this.#nextQueue()
    if (queue === this.#behind) this.#turns.shift()
    else if (queue === this.#first && this.#urgentCount > 0) this.#urgentCount -= 1
    return queue.shift()
  }

  /** Records that one of the queued messages was dropped. */
  drop(): void {
    this.droppedCount += 1
    if (this.length === 0) this.clear()
  }

  /**
   * The next message to deliver; 0 if there is none. Dropped messages at the front of the queue are
   * discarded.
   */
  next(window: WindowView): number {
    while (this.length > 0) {
      const sequence = this.peek()
      if (this.droppedCount === 0 || window.stateOf(sequence) === WAITING) return sequence
      this.skip()
    }
    return 0
  }

  /** Removes the next message, which must have been dropped, from its queue. */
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
