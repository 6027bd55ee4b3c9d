// Hot: every delivery and every response goes through here.

import { assert } from '../assert.ts'
import type { Subscriber } from '../subscriber.ts'
import type { ChannelTimes } from './time/channel-times.ts'
import type { HeldMessages } from './order/held-messages.ts'
import type { ChannelCounts } from './stats/stats.ts'
import { isTransition, STATE_COUNT, UNREAD } from './transitions.ts'
import { DEAD_LETTERING, DEFERRED, HELD, IN_FLIGHT, SETTLED, WAITING } from './window/cells.ts'
import type { Order } from './window/order.ts'
import type { ResponseOutcome } from './window/outcomes.ts'
import type { SequenceSet } from './window/sequence-set.ts'
import type { Stragglers } from './window/stragglers.ts'
import type { Window } from './window/window.ts'

const VALID_TRANSITION = 'a message changes its state as the transition table says'

/**
 * How a message ends, and the counter that records it. `recovered` has no counter, because the
 * message was counted before a crash.
 */
export type Outcome = 'finished' | 'dropped' | 'expired' | 'dead' | 'recovered'

/**
 * Observes the state changes of a channel's messages, to measure the backlog for a `max_depth` in
 * bytes.
 */
export interface SizeObserver {
  /** Called when a message with cells has entered a new state. */
  changed(sequence: number, state: number): void
  /** Called when the messages of the range, end exclusive, have entered `Window.held`. */
  held(from: number, to: number): void
  /** Called when a message is about to leave `Window.held`. */
  released(sequence: number): void
  clear(): void
}

/**
 * The only writer of the states of a channel's messages. Other components decide what happens to a
 * message and keep it in their queues, but they see the window as a `WindowView`.
 *
 * Every change is checked against `transitions.ts`, and leaves these invariants intact:
 *
 * 1. {@link countOf} is the number of messages with cells in that state.
 * 2. A subscriber's `inFlight` is the number of messages that are `IN_FLIGHT` with its id.
 * 3. A message that is `IN_FLIGHT` or `DEFERRED` has a timer.
 * 4. A message that is `HELD` is in exactly one of the sets of `HeldMessages`.
 * 5. A message is settled once, and is counted under one {@link Outcome}.
 */
export class Messages {
  /**
   * Is told when messages are settled or leave flight; undefined without `order_by` and `fair_by`.
   */
  order: Order | undefined
  /** Measures the backlog in bytes; undefined unless `max_depth` is a size. */
  sizes: SizeObserver | undefined
  readonly #window: Window
  readonly #times: ChannelTimes
  readonly #held: HeldMessages
  readonly #counts: ChannelCounts
  readonly #inState: number[] = Array.from({ length: STATE_COUNT }, () => 0)
  /** The subscribers that have been given messages, by id. */
  readonly #owners = new Map<number, Subscriber>()
  #lastOwner: Subscriber | undefined

  constructor(window: Window, times: ChannelTimes, held: HeldMessages, counts: ChannelCounts) {
    this.#window = window
    this.#times = times
    this.#held = held
    this.#counts = counts
  }

  countOf(state: number): number {
    return this.#inState[state]!
  }

  get inFlightCount(): number {
    return this.#inState[IN_FLIGHT]!
  }

  /** Returns the subscriber that has this message in flight. */
  ownerOf(sequence: number): Subscriber {
    const owner = this.#owners.get(this.#window.ownerOf(sequence))
    assert(owner !== undefined, 'a message in flight has a subscriber')
    return owner
  }

  /** Forgets a subscriber that has left. Its messages must have been requeued already. */
  forgetOwner(subscriber: Subscriber): void {
    assert(subscriber.inFlight === 0, 'a subscriber leaves without messages in flight')
    this.#owners.delete(subscriber.id)
    this.#lastOwner = undefined
  }

  // ---- Unread messages ------------------------------------------------------------------------------------------

  /** Puts the `count` messages at the cursor in flight. */
  deliverNext(count: number, subscriber: Subscriber, now: number): void {
    const { cursor } = this.#window
    this.#window.deliverFresh(count, subscriber.id, now, now + subscriber.msgTimeoutMs)
    this.#enterFlight(cursor, count, subscriber, now)
  }

  /** Holds the `count` messages at the cursor for the key scheduler. */
  holdNext(count: number): void {
    const { cursor } = this.#window
    this.#window.holdNext(count)
    this.sizes?.held(cursor, cursor + count)
  }

  /** Settles the `count` messages at the cursor without delivering them. */
  discardNext(count: number, outcome: Outcome): void {
    this.#window.pass(count)
    this.countSettled(count, outcome)
  }

  /** Settles an unread message ahead of the cursor. */
  discardAhead(sequence: number, outcome: Outcome): void {
    assert(sequence >= this.#window.cursor, VALID_TRANSITION)
    this.#window.dropAhead(sequence)
    this.countSettled(1, outcome)
  }

  /** Moves the cursor past messages that are not unread: they are settled, or have cells. */
  pass(count: number): void {
    this.#window.pass(count)
  }

  /**
   * Moves the cursor far ahead. The caller reports the unread messages that it passes to
   * {@link countSettled}.
   */
  jumpTo(sequence: number): void {
    this.#window.jumpTo(sequence)
  }

  countSettled(count: number, outcome: Outcome): void {
    if (outcome !== 'recovered') this.#counts[outcome] += count
  }

  /**
   * Gives cells to a deferred publish or to a message from a checkpoint. If it is `DEFERRED`, call
   * {@link defer} next.
   */
  add(sequence: number, state: number, attempts = 0, wasDelivered = false): void {
    assert(
      isTransition(UNREAD, state) && this.#window.stateOf(sequence) === SETTLED,
      VALID_TRANSITION,
    )
    this.#window.addStraggler(sequence, state, attempts, wasDelivered)
    this.#inState[state]! += 1
    this.sizes?.changed(sequence, state)
  }

  /** Holds messages behind the cursor that a checkpoint or another channel lists as held. */
  addHeld(from: number, to: number): void {
    this.#window.held.addRange(from, to)
    this.sizes?.held(from, to)
  }

  // ---- Other messages -------------------------------------------------------------------------------------------

  /** Puts a waiting or held message in flight. Returns its attempts, including this one. */
  deliver(sequence: number, subscriber: Subscriber, now: number): number {
    const window = this.#window
    const from = window.stateOf(sequence)
    assert(isTransition(from, IN_FLIGHT), VALID_TRANSITION)
    const hadCells = this.#prepare(sequence, from)
    const attempts = window.redeliver(sequence, subscriber.id, now, now + subscriber.msgTimeoutMs)
    if (hadCells) this.#leave(sequence, from, IN_FLIGHT)
    this.#enterFlight(sequence, 1, subscriber, now)
    return attempts
  }

  /**
   * Settles a message if it is in flight with the subscriber. This is the hottest path, so it does
   * not go through {@link settle}.
   */
  finish(sequence: number, subscriber: Subscriber): ResponseOutcome {
    const outcome = this.#window.finish(sequence, subscriber.id)
    if (outcome !== 'done') return outcome
    assert(subscriber.inFlight > 0, 'a subscriber responds only to its messages in flight')
    subscriber.inFlight -= 1
    this.#inState[IN_FLIGHT]! -= 1
    this.#counts.finished += 1
    if (this.order !== undefined) this.order.settled(sequence)
    return outcome
  }

  /** Gives a message any state but `IN_FLIGHT` and `SETTLED`. */
  move(sequence: number, to: number): void {
    const window = this.#window
    const from = window.stateOf(sequence)
    assert(to !== IN_FLIGHT && to !== SETTLED && isTransition(from, to), VALID_TRANSITION)
    if (this.#prepare(sequence, from)) {
      window.setState(sequence, to)
      this.#leave(sequence, from, to)
    } else {
      window.unhold(sequence, to)
      this.sizes?.changed(sequence, to)
    }
    this.#inState[to]! += 1
    if (to === HELD) this.#held.add(sequence)
    if (from === IN_FLIGHT) this.order?.returned(sequence)
    // A message that is dead-lettered without being in flight has expired. No restart can bring it
    // back, so its key need not wait until the dead letter is stored.
    else if (to === DEAD_LETTERING) this.order?.settled(sequence)
  }

  /**
   * Defers a message in flight, or one that was just added as `DEFERRED`.
   *
   * @param due when the message is due, on the broker's clock.
   */
  defer(sequence: number, due: number): void {
    if (this.#window.stateOf(sequence) !== DEFERRED) this.move(sequence, DEFERRED)
    this.#window.setDeadline(sequence, due)
    this.#times.expectDue(sequence, due)
  }

  settle(sequence: number, outcome: Outcome): void {
    const from = this.#window.stateOf(sequence)
    assert(isTransition(from, SETTLED), VALID_TRANSITION)
    if (this.#prepare(sequence, from)) this.#leave(sequence, from, SETTLED)
    this.#window.settle(sequence)
    this.countSettled(1, outcome)
    this.order?.settled(sequence)
  }

  /**
   * Must be called before every change of a message's state. Returns whether the message has cells;
   * one that is only listed in `Window.held` has none.
   */
  #prepare(sequence: number, from: number): boolean {
    if (from !== HELD || !this.#window.held.has(sequence)) return true
    this.sizes?.released(sequence)
    return false
  }

  /** Updates the counts for a message with cells that leaves a state. */
  #leave(sequence: number, from: number, to: number): void {
    assert(this.#inState[from]! > 0, 'each state counts its messages')
    if (from === IN_FLIGHT) this.ownerOf(sequence).inFlight -= 1
    else if (from === HELD) this.#held.delete(sequence)
    this.#inState[from]! -= 1
    this.sizes?.changed(sequence, to)
  }

  #enterFlight(first: number, count: number, subscriber: Subscriber, now: number): void {
    if (subscriber !== this.#lastOwner) this.#owners.set(subscriber.id, subscriber)
    this.#lastOwner = subscriber
    this.#inState[IN_FLIGHT]! += count
    subscriber.inFlight += count
    const timeoutMs = subscriber.msgTimeoutMs
    this.#times.expect(timeoutMs, now + timeoutMs, first, first + count)
  }

  // ---- All messages ---------------------------------------------------------------------------------------------

  /** Forgets all messages without counting them, and puts the cursor at `sequence`. */
  reset(sequence: number): void {
    this.#window.reset(sequence)
    this.#held.clear()
    this.#times.clear()
    this.#inState.fill(0)
    for (const owner of this.#owners.values()) owner.inFlight = 0
    this.sizes?.clear()
    this.order?.restart()
  }

  /**
   * Takes over copied cells after a {@link reset}. All are `DEFERRED`, except the `waiting` ones.
   */
  takeOver(copied: Stragglers, waiting: SequenceSet): void {
    this.#window.stragglers.takeOver(copied)
    this.#inState[WAITING] = waiting.count
    this.#inState[DEFERRED] = copied.count - waiting.count
    this.#reportCells()
  }

  /** Sets {@link sizes}, and reports all unsettled messages to it. */
  observeSizes(sizes: SizeObserver): void {
    this.sizes = sizes
    this.#reportCells()
    for (const [from, to] of this.#window.held.ranges()) sizes.held(from, to)
  }

  /**
   * Reports every message with cells to {@link sizes}. It goes in log order, in which their sizes
   * are cheapest to read.
   */
  #reportCells(): void {
    const { sizes } = this
    if (sizes === undefined) return
    for (const at of this.#window.unsettledSequences()) sizes.changed(at, this.#window.stateOf(at))
  }
}
