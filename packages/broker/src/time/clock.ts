import type { TimestampNs } from '@tsq/protocol'

import { guarded, type OnDefect } from '../base/assert.ts'

/** The broker's only access to time, timers and the event loop. Tests use `ManualClock`. */
export interface Clock {
  /** Monotonic milliseconds, for timeouts. */
  now(): number
  /** Unix milliseconds, for times that must survive a restart. The nodes of a replicated cluster agree on it. */
  wallMs(): number
  /** Present if {@link wallMs} may differ from the system clock. See {@link systemMsOf}. */
  systemMs?(): number
  /** Present if {@link wallMs} may have skipped time that never passed. See {@link ageMarginOf}. */
  ageMarginMs?(limitMs: number): number
  /** Writes the current time, in Unix nanoseconds, into `target`. */
  stamp(target: TimestampNs): void
  /**
   * Calls back once, after `ms` or later. Pending socket input is read first, so that a peer is not timed out while its
   * response sits in a buffer. Returns a function that cancels the timer. The timer does not keep the process alive.
   */
  after(ms: number, run: () => void): () => void
  /** Calls back soon, after everything else that is ready in the event loop. */
  soon(run: () => void): void
  /** While a test moves the clock ahead, how far it has yet to go. Periodic work need not run at every step. */
  jumpLeftMs?(): number
}

/** The machine's own clock, in Unix milliseconds, for reporting that it is wrong. */
export function systemMsOf(clock: Clock): number {
  return clock.systemMs?.() ?? clock.wallMs()
}

/**
 * What to add to a limit on age, such as a TTL, before anything is discarded for exceeding it. It is 0 unless the wall clock may make
 * stored times look older than they are.
 */
export function ageMarginOf(clock: Clock, limitMs: number): number {
  return clock.ageMarginMs?.(limitMs) ?? 0
}

/** Wraps a clock so that exceptions in its callbacks cannot crash the process. */
export class GuardedClock implements Clock {
  readonly #clock: Clock
  readonly #onDefect: OnDefect

  constructor(clock: Clock, onDefect: OnDefect) {
    this.#clock = clock
    this.#onDefect = onDefect
  }

  now(): number {
    return this.#clock.now()
  }

  wallMs(): number {
    return this.#clock.wallMs()
  }

  systemMs(): number {
    return systemMsOf(this.#clock)
  }

  ageMarginMs(limitMs: number): number {
    return ageMarginOf(this.#clock, limitMs)
  }

  stamp(target: TimestampNs): void {
    this.#clock.stamp(target)
  }

  after(ms: number, run: () => void): () => void {
    return this.#clock.after(ms, guarded(run, this.#onDefect))
  }

  soon(run: () => void): void {
    this.#clock.soon(guarded(run, this.#onDefect))
  }

  jumpLeftMs(): number {
    return this.#clock.jumpLeftMs?.() ?? 0
  }
}
