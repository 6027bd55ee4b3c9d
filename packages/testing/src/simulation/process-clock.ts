import type { TimestampNs } from '@tsq/protocol'

import type { Scheduler, Timeline } from './timeline.ts'

/** The wall-clock time at time 0 of a timeline: 2026-01-01T00:00:00Z. */
export const START_WALL_MS = 1_767_225_600_000
/** Sums of fractional times may be off by this much. */
const ROUNDING_MS = 1e-6
const MAX_STEPS = 100_000

/** The clock of one process, which can be paused and killed. It has the methods of the broker's `Clock`. */
export class ProcessClock implements Scheduler {
  /** A dead process runs no more timers. */
  isDead = false
  readonly timeline: Timeline
  readonly #originMs: number
  #skewMs: number
  #pausedUntilMs = 0
  /** What became due during a pause, in order. */
  readonly #overdue: (() => void)[] = []

  /**
   * @param skewMs how far its wall clock is ahead.
   * @param originMs the time on the timeline from which {@link now} counts.
   */
  constructor(timeline: Timeline, skewMs = 0, originMs = 0) {
    this.#originMs = originMs
    this.timeline = timeline
    this.#skewMs = skewMs
  }

  /** Holds back its timers, which then run in order. With Infinity the pause lasts until {@link resume}. */
  pauseFor(ms: number): void {
    this.#pausedUntilMs = Math.max(this.#pausedUntilMs, this.timeline.now + ms)
  }

  /** Ends a pause of unlimited length. */
  resume(): void {
    if (this.#pausedUntilMs !== Infinity) throw new Error('only an unlimited pause can be ended')
    this.#pausedUntilMs = this.timeline.now
    if (this.#overdue.length > 0) this.#runOverdueLater()
  }

  get isPaused(): boolean {
    return this.#pausedUntilMs > this.timeline.now
  }

  now(): number {
    return this.timeline.now - this.#originMs
  }

  wallMs(): number {
    return Math.floor(START_WALL_MS + this.#skewMs + this.timeline.now)
  }

  /** Moves the wall clock, as an operator might. Timers are not affected. */
  shiftWall(ms: number): void {
    this.#skewMs += ms
  }

  stamp(target: TimestampNs): void {
    const ns = BigInt(this.wallMs()) * 1_000_000n
    target.high = Number(ns >> 32n)
    target.low = Number(ns & 0xffffffffn)
  }

  after(ms: number, run: () => void): () => void {
    let isCancelled = false
    const guarded = (): unknown => isCancelled || this.isDead || run()
    const cancel = this.timeline.after(ms, () => {
      if (this.#overdue.length === 0 && !this.isPaused) guarded()
      else if (this.#overdue.push(guarded) === 1) this.#runOverdueLater()
    })
    return () => {
      isCancelled = true
      cancel()
    }
  }

  soon(run: () => void): void {
    this.after(0, run)
  }

  /** Each callback gets an event of its own, so that its promises settle before the next one runs. */
  #runOverdueLater(): void {
    if (this.#pausedUntilMs === Infinity) return
    const { timeline } = this
    timeline.after(this.#pausedUntilMs - timeline.now, () => {
      if (this.#pausedUntilMs - timeline.now < ROUNDING_MS) this.#overdue.shift()?.()
      if (this.#overdue.length > 0) this.#runOverdueLater()
    })
  }
}

/** A process whose `soon` callbacks run only on request, so that a simulation can act between any two of them. */
export class SteppedClock extends ProcessClock {
  readonly #soon: (() => void)[] = []

  override soon(run: () => void): void {
    this.#soon.push(run)
  }

  /** Whether callbacks passed to `soon` are pending. */
  get isBusy(): boolean {
    return this.#soon.length > 0
  }

  /** Runs the oldest callback passed to `soon`. Returns false if there is none. */
  step(): boolean {
    const run = this.#soon.shift()
    run?.()
    return run !== undefined
  }

  /** Runs all callbacks passed to `soon`, and those that they add. No time passes. */
  run(): void {
    for (let i = 0; this.step(); i++) {
      if (i > MAX_STEPS) throw new Error('the event loop never becomes idle')
    }
  }
}
