// Hot: finds the handlers that have reached `max_run_time`. One alarm serves all of them, and is set
// again only when it fires, so a short run costs no timer.

import { performance } from 'node:perf_hooks'

import { type Alarm, type Clock, systemClock } from '../clock.ts'
import type { Message } from '../message.ts'

const MAX_TIMER_MS = 2 ** 31 - 1
/** A signal may abort this much before the alarm, since each has a timer of its own. */
const SIGNAL_LEAD_MS = 20

export interface LimitedRun {
  /** For a batch, its first message. Undefined between runs. */
  readonly message: Message | undefined
  readonly batch: readonly Message[] | undefined
  /** When `message` was received, on the clock of {@link RunLimit}. */
  receivedAtMs: number
}

export class RunLimit {
  readonly #brokerClock: Clock | undefined
  readonly #onDue: () => void
  #alarm: Alarm | undefined
  #dueAtMs = Infinity
  #isStopped = false

  /**
   * @param brokerClock the clock of an in-memory broker, which a test may advance.
   * @param onDue must call {@link watch} for every run that continues.
   */
  constructor(brokerClock: Clock | undefined, onDue: () => void) {
    this.#brokerClock = brokerClock
    this.#onDue = onDue
  }

  onStart(run: LimitedRun): void {
    const aheadMs = this.#brokerClock === undefined ? 0 : this.#now() - performance.now()
    run.receivedAtMs = run.message!.receivedAtMs + aheadMs
    this.watch(run)
  }

  /** Makes sure that the alarm is due by the run's limit. */
  watch(run: LimitedRun): void {
    const endMs = endOf(run)
    if (endMs >= this.#dueAtMs || this.#isStopped) return
    this.#alarm?.cancel()
    this.#dueAtMs = endMs
    const delayMs = Math.min(Math.ceil(Math.max(endMs - this.#now(), 1)), MAX_TIMER_MS)
    this.#alarm = (this.#brokerClock ?? systemClock).after(delayMs, () => {
      this.#dueAtMs = Infinity
      this.#onDue()
    })
  }

  /** @param realMs the time of `performance.now()`. */
  isOver(run: LimitedRun, realMs: number): boolean {
    const limiting = limitingOf(run)
    if (limiting.heldLease?.hasReachedLimit === true) return true
    const leadMs = limiting.watcher?.signal.aborted === true ? SIGNAL_LEAD_MS : 0
    return (this.#brokerClock?.now() ?? realMs) + leadMs >= endOf(run)
  }

  stop(): void {
    this.#isStopped = true
    this.#alarm?.cancel()
  }

  #now(): number {
    return this.#brokerClock === undefined ? performance.now() : this.#brokerClock.now()
  }
}

/** The message whose limit comes first. It ends the run of a whole batch. */
export function limitingOf({ message, batch }: LimitedRun): Message {
  let first = message!
  if (batch === undefined) return first
  for (const one of batch)
    if (one.receivedAtMs + one.runLimitMs < first.receivedAtMs + first.runLimitMs) first = one
  return first
}

function endOf(run: LimitedRun): number {
  const limiting = limitingOf(run)
  return (
    run.receivedAtMs + (limiting.receivedAtMs - run.message!.receivedAtMs) + limiting.runLimitMs
  )
}
