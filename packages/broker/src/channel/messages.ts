// Hot: every delivery and every response goes through here.

import type { HandlerResult } from '@tsq/protocol'

import { assert } from '../base/assert.ts'
import { isParentTime, PARENT_DUE_MS } from '../log/parents.ts'
import type { Owner, Subscriber } from './consumers/subscriber.ts'
import type { Completions } from './leases/completions.ts'
import type { Interruptions } from './leases/interruptions.ts'
import type { UnhandledJobs } from './leases/unhandled-jobs.ts'
import { LastErrors } from './leases/last-errors.ts'
import type { Grant } from './leases/holder.ts'
import type { LeaseTable } from './leases/table.ts'
import type { UnsavedResponses } from './leases/unsaved-responses.ts'
import type { ChannelTimes } from './time/channel-times.ts'
import type { FilterHistory } from './filter/filter-history.ts'
import type { HeldMessages } from './order/held-messages.ts'
import type { Runs } from './runs/runs.ts'
import type { Watches } from './runs/watches.ts'
import type { ChannelCounts } from './stats/stats.ts'
import { isTransition, LEASED, STATE_COUNT, UNREAD } from './transitions.ts'
import {
  DEAD_LETTERING,
  DEFERRED,
  HELD,
  IN_FLIGHT,
  isGrantId,
  SETTLED,
  WAITING,
} from '../window/cells.ts'
import type { Order } from '../window/order.ts'
import type { ResponseOutcome } from '../window/outcomes.ts'
import type { SequenceSet } from '../window/sequence-set.ts'
import type { Stragglers } from '../window/stragglers.ts'
import type { Window } from '../window/window.ts'
import type { Ending } from './finished/format.ts'
import type { Recorder } from './finished/recorder.ts'

const VALID_TRANSITION = 'a message changes its state as the transition table says'

/**
 * How a message ends, and the counter that records it. `recovered` has no counter, because the
 * message was counted before a crash.
 */
export type Outcome = 'finished' | 'dropped' | 'expired' | 'dead' | 'filtered' | 'recovered'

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
 * A channel's filter, as the channel's other components see it. While a channel has a filter, only
 * the filter reads at the cursor.
 */
export interface MessageFilter {
  /** False while the channel's pending messages may include some that do not match. */
  readonly isCaughtUp: boolean
  /** Whether a message that is about to be delivered must be skipped instead. */
  rejects(
    sequence: number,
    bytes: Buffer,
    offset: number,
    hasHeaders: boolean,
    dueMs: number,
  ): boolean
  /**
   * Whether a stored message neither matches the filter nor is running. The call may block on a
   * disk read, and returns false if the read fails.
   */
  excludes(sequence: number): boolean
  /** Called when the channel is given another position. */
  moved(): void
}

/**
 * Postpones the replacement of a message that was replaced while in flight, so that the two do not
 * run at once.
 */
export interface RunWatcher {
  add(run: number, successor: number, first: number, storedDueMs?: number): void
  postpones(sequence: number): boolean
  markCutShort(run: number): void
  has(run: number): boolean
  isCutShort(run: number): boolean
  hasLostSuccessor(run: number): boolean
  leftFlight(sequence: number): void
  endRuns(): void
}

/** Releases the jobs that wait for their children. */
export interface ParentWatcher {
  add(parent: number): void
  /** Whether the parent's children are known to have succeeded. */
  mayRun(parent: number): boolean
  ended(sequence: number): void
  someEnded(): void
}

/**
 * The only writer of the states of a channel's messages. Other components decide what happens to a
 * message and keep it in their queues, but they can only read the window, through a `WindowView`. A
 * message "has cells" if the window stores a state, a deadline and an owner for it.
 *
 * Every change is checked against `transitions.ts`, and leaves these invariants intact:
 *
 * 1. {@link countOf} is the number of messages with cells in that state.
 * 2. An owner's `inFlight` is the number of messages that are `IN_FLIGHT` with the owner's id. A
 *    subscriber's `inFlight` also includes its holder's leases.
 * 3. A message that is `IN_FLIGHT` or `DEFERRED` has a timer, unless it waits for its children.
 * 4. A message that is `HELD` is in exactly one of the sets of `HeldMessages`.
 * 5. A message is settled once, and is counted under one {@link Outcome}.
 */
export class Messages {
  /**
   * The key scheduler, if there is one, which must be told when messages are settled or leave
   * flight.
   */
  order: Order | undefined
  /** Undefined without the setting `filter`. */
  filter: MessageFilter | undefined
  /** The channel's earlier filters. Undefined unless the setting `filter` has changed. */
  filterHistory: FilterHistory | undefined
  /** Measures the backlog in bytes; undefined unless `max_depth` is a size. */
  sizes: SizeObserver | undefined
  /** Undefined until a consumer has used leases on this log. */
  leases: LeaseTable | undefined
  /**
   * Undefined until a consumer has used leases, and also if responses are confirmed from memory,
   * without a save.
   */
  unsavedResponses: UnsavedResponses | undefined
  /** Undefined unless a replacement waits for a message in flight. */
  replacedRuns: RunWatcher | undefined
  /** Undefined unless a parent waits for its children, or has waited and is still pending. */
  families: ParentWatcher | undefined
  /** Creates {@link families}. */
  openFamilies: (() => ParentWatcher) | undefined
  /** Undefined unless a run has reported progress, or is to stop. */
  runs: Runs | undefined
  /** Undefined unless a message is watched. */
  watches: Watches | undefined
  /** Undefined until a lease or a job is finished, or a dead job is returned. */
  completions: Completions | undefined
  /** Undefined until a lease fails with an error. */
  lastErrors: LastErrors | undefined
  /** Undefined without `keep_finished`. */
  recorder: Recorder | undefined
  /** Undefined unless the last run of some message was interrupted. */
  interruptions: Interruptions | undefined
  /** Undefined unless some message has been passed on for lack of a handler. */
  unhandled: UnhandledJobs | undefined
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

  /** Returns the subscriber that has this message in flight. The message must not be leased. */
  ownerOf(sequence: number): Subscriber {
    const owner = this.#owners.get(this.#window.ownerOf(sequence))
    assert(owner !== undefined, 'a message in flight has a subscriber')
    return owner
  }

  /** The grant of a leased message; undefined for any other message. */
  leaseOf(sequence: number): Grant | undefined {
    if (this.leases === undefined || this.#window.stateOf(sequence) !== IN_FLIGHT) return undefined
    const owner = this.#window.ownerOf(sequence)
    return isGrantId(owner) ? this.leases.grantOf(owner) : undefined
  }

  /**
   * The id of the subscriber that a message in flight counts towards; 0 for a lease whose holder
   * has no subscriber here.
   */
  subscriberIdOf(sequence: number): number {
    const grant = this.leaseOf(sequence)
    return grant === undefined ? this.#window.ownerOf(sequence) : (grant.holder.subscriber?.id ?? 0)
  }

  /**
   * Whether a waiting or held message may have crashed a consumer.
   *
   * @param isFresh whether the message may have no cells, because it was never delivered.
   */
  isSuspect(sequence: number, isFresh: boolean): boolean {
    if (this.interruptions?.isSuspect(sequence) === true) return true
    return !isFresh && this.#window.isSuspect(sequence)
  }

  /** Called when a message's handler has run to its end, with any result. */
  handled(sequence: number): void {
    this.#keepInterruptions(sequence)
    this.interruptions?.acquit(sequence)
    this.forgetHistory(sequence)
  }

  /** How many of a pending message's runs are known to have ended with their worker. */
  interruptionsOf(sequence: number): number {
    const earlier = this.lastErrors?.latest(sequence)?.interruptions ?? 0
    return earlier + (this.interruptions?.countOf(sequence) ?? 0)
  }

  #keepInterruptions(sequence: number): void {
    const count = this.interruptions?.countOf(sequence) ?? 0
    if (count === 0 || this.#window.stateOf(sequence) === SETTLED) return
    this.lastErrors ??= new LastErrors()
    this.lastErrors.addInterruptions(sequence, count)
  }

  /** How many messages were dropped without being cancelled or replaced. */
  get discardedCount(): number {
    return this.#counts.dropped - this.#counts.cancelled
  }

  /** Forgets that a message was interrupted or passed on. */
  forgetHistory(sequence: number): void {
    this.interruptions?.forget(sequence)
    if (this.interruptions?.isEmpty === true) this.interruptions = undefined
    this.foundHandler(sequence)
  }

  /** Forgets that a message was passed on for lack of a handler. */
  foundHandler(sequence: number): void {
    this.unhandled?.forget(sequence)
    if (this.unhandled?.isEmpty === true) this.unhandled = undefined
  }

  #hasHistories(): boolean {
    return this.interruptions !== undefined || this.unhandled !== undefined
  }

  /**
   * Forgets a subscriber that has left. The subscriber's messages must have been requeued already.
   */
  forgetOwner(subscriber: Subscriber): void {
    assert(subscriber.inFlight === 0, 'a subscriber leaves without messages in flight')
    this.#owners.delete(subscriber.id)
    this.#lastOwner = undefined
  }

  // ---- Unread messages ------------------------------------------------------------------------------------------

  /**
   * Adds unread messages to `message_count`. With a filter nothing is added here, because the
   * filter counts only the messages that match.
   */
  countReceived(count: number): void {
    if (this.filter === undefined) this.#counts.received += count
  }

  /** Puts the `count` messages at the cursor in flight. */
  deliverNext(count: number, subscriber: Subscriber, now: number): void {
    const { cursor } = this.#window
    const owner = this.#ownerFor(subscriber)
    this.#window.deliverFresh(count, owner.id, now, now + owner.msgTimeoutMs)
    this.#enterFlight(cursor, count, owner, now)
  }

  /** Holds the `count` messages at the cursor, for the key scheduler or because they match the filter. */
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
    this.#countOne(sequence, outcome)
  }

  /**
   * Moves the cursor past messages that need no change, because they are settled or already have
   * cells.
   */
  pass(count: number): void {
    this.#window.pass(count)
  }

  /**
   * Moves the cursor far ahead. The caller must report the skipped unread messages to {@link
   * countSettled}.
   */
  jumpTo(sequence: number): void {
    this.#window.jumpTo(sequence)
  }

  countSettled(count: number, outcome: Outcome): void {
    if (outcome !== 'recovered') this.#counts[outcome] += count
    if (count === 0) return
    this.watches?.someEnded()
    this.families?.someEnded()
  }

  #countOne(sequence: number, outcome: Outcome): void {
    if (outcome !== 'recovered') this.#counts[outcome] += 1
    this.watches?.ended(sequence, outcome === 'expired' ? outcome : undefined)
    this.families?.ended(sequence)
  }

  /**
   * Gives cells to a deferred publish or to a message from a checkpoint. If `state` is `DEFERRED`,
   * call {@link defer} next.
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

  /** Restores when a waiting message from a checkpoint came due, on the broker's clock. */
  cameDueAt(sequence: number, due: number): void {
    assert(this.#window.stateOf(sequence) === WAITING, VALID_TRANSITION)
    this.#window.setDeadline(sequence, due)
  }

  /** Puts a lease from a checkpoint in flight. The caller must give the lease a deadline next. */
  addLeased(sequence: number, grant: Grant, attempts: number, deliveredAt: number): void {
    const window = this.#window
    assert(isTransition(UNREAD, LEASED) && window.stateOf(sequence) === SETTLED, VALID_TRANSITION)
    window.addStraggler(sequence, WAITING, attempts - 1)
    window.redeliver(sequence, grant.id, deliveredAt, Infinity)
    // Leave the publish time unknown. Reading the message from disk is not worth one sample of the
    // latency.
    if (window.tracksPublishTime) window.setPublishedAt(sequence, Number.NaN)
    this.#inState[IN_FLIGHT]! += 1
    grant.inFlight += 1
  }

  /** Holds messages behind the cursor that a checkpoint or another channel lists as held. */
  addHeld(from: number, to: number): void {
    this.#window.held.addRange(from, to)
    this.sizes?.held(from, to)
  }

  // ---- Other messages -------------------------------------------------------------------------------------------

  /**
   * Puts a waiting or held message in flight. Returns its number of attempts, including this
   * delivery.
   */
  deliver(sequence: number, subscriber: Subscriber, now: number): number {
    const window = this.#window
    // Check `held` first. Most of these messages are held, and `stateOf` would search the
    // stragglers before finding that out.
    const from = window.held.has(sequence) ? HELD : window.stateOf(sequence)
    const to = subscriber.holder === undefined ? IN_FLIGHT : LEASED
    assert(from !== IN_FLIGHT && isTransition(from, to), VALID_TRANSITION)
    const owner = this.#ownerFor(subscriber)
    const hadCells = this.#prepare(sequence, from)
    const attempts = window.redeliver(sequence, owner.id, now, now + owner.msgTimeoutMs)
    if (hadCells) this.#leave(sequence, from, IN_FLIGHT)
    this.#enterFlight(sequence, 1, owner, now)
    this.interruptions?.setStarted(sequence, subscriber.holder?.separatesSuspects !== true)
    return attempts
  }

  /**
   * Makes a message in flight a lease of the grant `to`. The message keeps its attempts and its
   * deadline.
   */
  transfer(sequence: number, to: Grant): void {
    const from = this.#stateOf(sequence)
    assert((from === IN_FLIGHT || from === LEASED) && isTransition(from, LEASED), VALID_TRANSITION)
    to.inFlight += 1
    this.#disown(sequence)
    this.#window.setOwner(sequence, to.id)
  }

  /**
   * Settles a message if `owner` has it in flight. This is the hottest path, so it does not go
   * through {@link settle}.
   */
  finish(
    sequence: number,
    owner: Owner,
    ending: Ending = 'completed',
    result?: HandlerResult,
  ): ResponseOutcome {
    if (this.recorder !== undefined) this.#record(sequence, owner, ending, result)
    const outcome = this.#window.finish(sequence, owner.id)
    if (outcome !== 'done') return outcome
    assert(owner.inFlight > 0, 'a subscriber responds only to its messages in flight')
    owner.inFlight -= 1
    this.#inState[IN_FLIGHT]! -= 1
    this.#counts.finished += 1
    if (this.#hasHistories()) this.handled(sequence)
    if (this.order !== undefined) this.order.settled(sequence)
    if (this.replacedRuns !== undefined) this.replacedRuns.leftFlight(sequence)
    if (this.runs !== undefined) this.runs.leftFlight(sequence)
    if (this.watches !== undefined) this.watches.ended(sequence)
    if (this.families !== undefined) this.families.ended(sequence)
    return outcome
  }

  #record(sequence: number, owner: Owner, ending: Ending, result: HandlerResult | undefined): void {
    const window = this.#window
    if (window.stateOf(sequence) === IN_FLIGHT && window.ownerOf(sequence) === owner.id)
      this.recorder!.add(sequence, ending, owner, result)
  }

  /**
   * Like {@link finish}, for up to `max` consecutive messages from `first` on. Stops at the first
   * message that `owner` does not have in flight, and returns how many were settled.
   */
  finishRange(first: number, max: number, owner: Owner): number {
    let count = 0
    if (
      this.order !== undefined ||
      this.replacedRuns !== undefined ||
      this.recorder !== undefined ||
      this.runs !== undefined ||
      this.watches !== undefined ||
      this.families !== undefined ||
      this.#hasHistories()
    ) {
      while (count < max && this.finish(first + count, owner) === 'done') count += 1
      return count
    }
    while (count < max && this.#window.finish(first + count, owner.id) === 'done') count += 1
    if (count === 0) return 0
    assert(owner.inFlight >= count, 'a subscriber responds only to its messages in flight')
    owner.inFlight -= count
    this.#inState[IN_FLIGHT]! -= count
    this.#counts.finished += count
    return count
  }

  /** Gives a message any state but `IN_FLIGHT` and `SETTLED`. */
  move(sequence: number, to: number): void {
    const window = this.#window
    const from = window.stateOf(sequence)
    const isValid = isTransition(from === IN_FLIGHT ? this.#stateOf(sequence) : from, to)
    assert(to !== IN_FLIGHT && to !== LEASED && to !== SETTLED && isValid, VALID_TRANSITION)
    if (this.#prepare(sequence, from)) {
      window.setState(sequence, to)
      this.#leave(sequence, from, to)
    } else {
      window.unhold(sequence, to)
      this.sizes?.changed(sequence, to)
    }
    this.#inState[to]! += 1
    if (to === HELD) this.#held.add(sequence)
    if (to === DEAD_LETTERING) this.watches?.ended(sequence)
    else this.watches?.changed(sequence)
    if (from === IN_FLIGHT) this.order?.returned(sequence)
    // A message that is dead-lettered without being in flight has expired. No restart can bring an
    // expired message back, so its key need not wait until the dead letter is stored.
    else if (to === DEAD_LETTERING) this.order?.settled(sequence)
  }

  /**
   * Defers a message that is in flight or waiting, or changes the due time of a message that is
   * already `DEFERRED`.
   *
   * @param due when the message is due, on the broker's clock.
   */
  defer(sequence: number, due: number): void {
    if (this.#window.stateOf(sequence) !== DEFERRED) this.move(sequence, DEFERRED)
    if (isParentTime(due)) {
      this.#window.setDeadline(sequence, PARENT_DUE_MS)
      ;(this.families ??= this.openFamilies!()).add(sequence)
    } else {
      this.#window.setDeadline(sequence, due)
      this.#times.expectDue(sequence, due)
    }
    this.watches?.changed(sequence)
  }

  settle(sequence: number, outcome: Outcome): void {
    const from = this.#window.stateOf(sequence)
    assert(isTransition(from, SETTLED), VALID_TRANSITION)
    if (this.#prepare(sequence, from)) this.#leave(sequence, from, SETTLED)
    this.#window.settle(sequence)
    this.forgetHistory(sequence)
    this.#countOne(sequence, outcome)
    this.order?.settled(sequence)
  }

  /**
   * Must be called before every change of a message's state. Returns whether the message has cells.
   * A message that is only listed in `Window.held` has none.
   */
  #prepare(sequence: number, from: number): boolean {
    if (from !== HELD || !this.#window.held.has(sequence)) return true
    this.sizes?.released(sequence)
    return false
  }

  /** Updates the counts for a message with cells that leaves a state. */
  #leave(sequence: number, from: number, to: number): void {
    assert(this.#inState[from]! > 0, 'each state counts its messages')
    if (from === IN_FLIGHT) this.#disown(sequence)
    else if (from === HELD) this.#held.delete(sequence)
    if (from === IN_FLIGHT) {
      this.replacedRuns?.leftFlight(sequence)
      this.runs?.leftFlight(sequence)
    }
    this.#inState[from]! -= 1
    this.sizes?.changed(sequence, to)
  }

  /**
   * The state of a message in the transition table, which distinguishes leases from other
   * deliveries.
   */
  #stateOf(sequence: number): number {
    return this.leaseOf(sequence) === undefined ? this.#window.stateOf(sequence) : LEASED
  }

  /**
   * Subtracts a message from its owner's `inFlight`, when it leaves the owner for any reason but a
   * FIN.
   */
  #disown(sequence: number): void {
    const owner = this.#window.ownerOf(sequence)
    if (!isGrantId(owner)) {
      this.ownerOf(sequence).inFlight -= 1
      return
    }
    const grant = this.leases!.grantOf(owner)
    // Close the grant to new leases. The message may be delivered to the same holder again, and
    // must then have a different token.
    this.leases!.close(grant)
    grant.inFlight -= 1
  }

  /**
   * The owner of the messages that are delivered to a subscriber: its current grant if it uses
   * leases, and otherwise the subscriber itself.
   */
  #ownerFor(subscriber: Subscriber): Owner {
    if (subscriber.holder !== undefined) return this.leases!.grantFor(subscriber)
    if (subscriber !== this.#lastOwner) this.#owners.set(subscriber.id, subscriber)
    this.#lastOwner = subscriber
    return subscriber
  }

  #enterFlight(first: number, count: number, owner: Owner, now: number): void {
    this.#inState[IN_FLIGHT]! += count
    owner.inFlight += count
    const timeoutMs = owner.msgTimeoutMs
    this.#times.expect(timeoutMs, now + timeoutMs, first, first + count)
    if (this.watches === undefined) return
    for (let sequence = first; sequence < first + count; sequence++) this.watches.changed(sequence)
  }

  // ---- All messages ---------------------------------------------------------------------------------------------

  /**
   * Checks the counts in the class's invariants against each other. The check is cheap, because it
   * looks at no individual message.
   */
  checkCounts(): void {
    const withCells = this.#inState.reduce((sum, count) => sum + count)
    assert(withCells === this.#window.unsettled, 'each message with cells is counted in one state')
    const { delayed, retried } = this.#held
    assert(this.countOf(HELD) === delayed.count + retried.count, 'each held message is listed once')
    let owned = 0
    for (const owner of this.#owners.values()) {
      owned += owner.inFlight - (this.leases?.linkedTo(owner)?.count ?? 0)
    }
    const leased = this.leases?.count ?? 0
    assert(owned + leased === this.inFlightCount, 'each message in flight counts towards one owner')
  }

  /** Forgets all messages without counting them, and puts the cursor at `sequence`. */
  reset(sequence: number): void {
    this.#window.reset(sequence)
    this.#held.clear()
    this.#times.clear()
    this.#inState.fill(0)
    this.leases?.clear()
    this.replacedRuns = undefined
    this.runs = undefined
    this.families = undefined
    this.watches?.allEnded()
    this.completions = undefined
    this.lastErrors = undefined
    this.interruptions = undefined
    this.unhandled = undefined
    for (const owner of this.#owners.values()) owner.inFlight = 0
    this.sizes?.clear()
    this.order?.restart()
  }

  /**
   * Takes over copied cells after a {@link reset}. The messages in `waiting` are `WAITING`, and all
   * others are `DEFERRED`.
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
   * Reports every message with cells to {@link sizes}, in log order, because sizes are cheapest to
   * read in that order.
   */
  #reportCells(): void {
    const { sizes } = this
    if (sizes === undefined) return
    for (const at of this.#window.unsettledSequences()) sizes.changed(at, this.#window.stateOf(at))
  }
}
