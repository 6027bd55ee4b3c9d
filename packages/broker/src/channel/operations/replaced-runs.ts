import type { Clock } from '../../time/clock.ts'
import type { ChannelState } from '../state.ts'
import { DEFERRED, IN_FLIGHT, WAITING } from '../../window/cells.ts'

/**
 * How far a replacement is deferred at a time. The end of the run releases it at once, so this
 * matters only where a checkpoint is opened without the run.
 */
const POSTPONE_MS = 5_000

/**
 * The messages that were replaced while in flight, and the replacements that wait for them. When
 * such a run ends, its message gets no further attempt, and the replacement comes due. Nothing here
 * is saved: `PendingIds` rebuilds it from the log. See docs/dev/jobs.md#replacing-a-job.
 */
export class ReplacedRuns {
  readonly #successorOf = new Map<number, number>()
  /** The replacements that wait, and whether their own delay is over. */
  readonly #isDue = new Map<number, boolean>()
  /** The runs that have left flight since the last turn. */
  #ended: number[] = []
  readonly #state: ChannelState
  readonly #clock: Clock
  readonly #cancel: (sequence: number) => void

  /** @param cancel removes a message if it is waiting, and schedules a checkpoint. */
  constructor(state: ChannelState, clock: Clock, cancel: (sequence: number) => void) {
    this.#state = state
    this.#clock = clock
    this.#cancel = cancel
  }

  /**
   * @param run is in flight.
   * @param successor is deferred, or has come due before a restart.
   * @param storedDueMs when a log is opened: the due time that the successor was published with.
   */
  add(run: number, successor: number, storedDueMs?: number): void {
    const { window, redelivery } = this.#state
    this.#isDue.delete(this.#successorOf.get(run) ?? 0)
    this.#successorOf.set(run, successor)
    this.#isDue.set(
      successor,
      storedDueMs !== undefined && this.#wasPostponed(successor, storedDueMs),
    )
    if (window.stateOf(successor) !== WAITING) return
    this.postpones(successor)
    redelivery.drop()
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

  /** Called in the middle of a change of state, so the work is left to {@link endRuns}. */
  leftFlight(sequence: number): void {
    if (!this.#successorOf.has(sequence)) return
    this.#ended.push(sequence)
    this.#state.wakeups.requestTurn()
  }

  /** Must be called before the deliveries of each turn. */
  endRuns(): void {
    if (this.#ended.length === 0) return
    const { window, messages } = this.#state
    for (const run of this.#ended.splice(0)) {
      const successor = this.#successorOf.get(run)
      if (successor === undefined || window.stateOf(run) === IN_FLIGHT) continue
      this.#cancel(run)
      if (this.#isDue.get(successor) === true && window.stateOf(successor) === DEFERRED)
        messages.defer(successor, this.#clock.now())
      this.#successorOf.delete(run)
      this.#isDue.delete(successor)
    }
    if (this.#successorOf.size === 0) messages.replacedRuns = undefined
  }
}
