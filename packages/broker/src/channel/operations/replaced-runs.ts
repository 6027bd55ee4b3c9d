import type { Clock } from '../../time/clock.ts'
import type { ChannelState } from '../state.ts'
import { DEFERRED, IN_FLIGHT, WAITING } from '../../window/cells.ts'

/**
 * How far a replacement is deferred at a time. The end of the run releases it at once, so this
 * matters only where a checkpoint is opened without the run.
 */
const POSTPONE_MS = 5_000

/** A replacement. If it is a parent, its children wait with it. */
interface Successor {
  /** The first child, or else the replacement itself. */
  readonly first: number
  readonly last: number
  /** How many runs it waits for. */
  runCount: number
}

interface RunChannel {
  /** Removes a message if it is waiting, and schedules a checkpoint. */
  cancel(sequence: number): void
  /** Dead-letters a replaced message that is waiting. */
  deadLetter(sequence: number): void
  isPending(sequence: number): boolean
}

/**
 * The messages that were replaced while in flight, and the replacements that wait for them. When
 * such a run ends, its message gets no further attempt, and the replacement comes due. `Retries`
 * dead-letters a run that does not finish. Nothing here is saved: `PendingIds` rebuilds it from the
 * log. See docs/dev/jobs.md#replacing-a-job.
 */
export class ReplacedRuns {
  readonly #successorOf = new Map<number, Successor>()
  /** By the sequence number of the replacement. */
  readonly #successors = new Map<number, Successor>()
  /** The messages that wait, and whether their own delay is over. */
  readonly #isDue = new Map<number, boolean>()
  /** The runs that have left flight since the last turn. */
  #ended: number[] = []
  /** The runs that a restart has ended, and that have no dead letters yet. */
  readonly #cutShort = new Set<number>()
  readonly #state: ChannelState
  readonly #clock: Clock
  readonly #channel: RunChannel

  constructor(state: ChannelState, clock: Clock, channel: RunChannel) {
    this.#state = state
    this.#clock = clock
    this.#channel = channel
  }

  /**
   * @param run is in flight, or was before a restart.
   * @param successor is deferred, or has come due before a restart.
   * @param first the successor's first child, or else the successor.
   * @param storedDueMs when a log is opened: the due time that the successor was published with.
   */
  add(run: number, successor: number, first: number, storedDueMs?: number): void {
    this.#forget(run)
    const waiting = this.#successors.get(successor) ?? this.#hold(first, successor, storedDueMs)
    waiting.runCount += 1
    this.#successorOf.set(run, waiting)
  }

  #hold(first: number, last: number, storedDueMs: number | undefined): Successor {
    const { window, redelivery } = this.#state
    for (let child = first; child < last; child++) this.#isDue.set(child, false)
    this.#isDue.set(last, storedDueMs !== undefined && this.#wasPostponed(last, storedDueMs))
    for (let one = first; one <= last; one++) {
      if (window.stateOf(one) !== WAITING) continue
      this.postpones(one)
      redelivery.drop()
    }
    const successor = { first, last, runCount: 0 }
    this.#successors.set(last, successor)
    return successor
  }

  /** Returns the messages that have waited only for this run, and whose own delay is over. */
  #forget(run: number): number[] {
    const successor = this.#successorOf.get(run)
    const due: number[] = []
    this.#successorOf.delete(run)
    if (successor === undefined || --successor.runCount > 0) return due
    this.#successors.delete(successor.last)
    for (let one = successor.first; one <= successor.last; one++) {
      if (this.#isDue.get(one) === true) due.push(one)
      this.#isDue.delete(one)
    }
    return due
  }

  /**
   * Whether the deadline from a checkpoint is a postponement rather than the message's own delay.
   * That delay is then over, or lies well beyond the deadline because the message was promoted.
   */
  #wasPostponed(successor: number, storedDueMs: number): boolean {
    const { window, dueTimes } = this.#state
    if (window.stateOf(successor) !== DEFERRED) return false
    const now = this.#clock.now()
    const deadline = window.deadlineOf(successor)
    if (deadline > now + POSTPONE_MS) return false
    const ownDeadline = storedDueMs - dueTimes.offsetMs()
    return ownDeadline <= now || ownDeadline > deadline + POSTPONE_MS
  }

  /** Called when a message comes due. Defers it again and returns true if it waits for a run. */
  postpones(sequence: number): boolean {
    if (!this.#isDue.has(sequence)) return false
    this.#isDue.set(sequence, true)
    this.#state.messages.defer(sequence, this.#clock.now() + POSTPONE_MS)
    return true
  }

  /**
   * Notes that a run which was just added did not outlast the restart. Its dead letter is left to
   * {@link endRuns}, because recovery may yet find that it has one.
   */
  markCutShort(run: number): void {
    this.#cutShort.add(run)
    this.leftFlight(run)
  }

  isCutShort(run: number): boolean {
    return this.#cutShort.has(run)
  }

  /** Whether a message was replaced during its present run. */
  has(run: number): boolean {
    return this.#successorOf.has(run)
  }

  /** Whether a run was replaced, and its replacement has been removed since. */
  hasLostSuccessor(run: number): boolean {
    const successor = this.#successorOf.get(run)
    return successor !== undefined && !this.#channel.isPending(successor.last)
  }

  /** Called in the middle of a change of state, so the work is left to {@link endRuns}. */
  leftFlight(sequence: number): void {
    if (!this.#successorOf.has(sequence)) return
    this.#ended.push(sequence)
    this.#state.wakeups.requestTurn()
  }

  /** Must be called before the deliveries of each turn. */
  endRuns(): void {
    if (this.#ended.length === 0) return
    const { window, messages, redelivery } = this.#state
    for (const run of this.#ended.splice(0)) {
      if (!this.#successorOf.has(run) || window.stateOf(run) === IN_FLIGHT) continue
      if (this.#cutShort.delete(run) && window.stateOf(run) === WAITING) {
        this.#channel.deadLetter(run)
        redelivery.drop()
      }
      this.#channel.cancel(run)
      for (const one of this.#forget(run))
        if (window.stateOf(one) === DEFERRED) messages.defer(one, this.#clock.now())
    }
    if (this.#successorOf.size === 0) messages.replacedRuns = undefined
  }
}
