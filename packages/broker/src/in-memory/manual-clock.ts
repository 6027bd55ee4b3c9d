import type { TimestampNs } from '@tsq/protocol'

import type { Clock } from '../time/clock.ts'

const TWO_32 = 2n ** 32n
/** 2026-01-01T00:00:00Z */
const START_MS = 1_767_225_600_000

interface Timer {
  readonly at: number
  readonly run: () => void
}

const MAX_STEPS = 100_000

/** A fake clock and event loop that advance only when a test asks them to. */
export class ManualClock implements Clock {
  #now = 0
  #startMs: number
  readonly #timers = new Set<Timer>()
  readonly #soon: (() => void)[] = []

  /** @param startMs the initial wall-clock time, in Unix ms. */
  constructor(startMs = START_MS) {
    this.#startMs = startMs
  }

  now(): number {
    return this.#now
  }

  wallMs(): number {
    return this.#startMs + this.#now
  }

  /** Sets the wall clock, as an operator might. Timers are not affected. */
  setWall(wallMs: number): void {
    this.#startMs = wallMs - this.#now
  }

  stamp(target: TimestampNs): void {
    const ns = BigInt(Math.round(this.wallMs() * 1_000)) * 1_000n
    target.high = Number(ns / TWO_32)
    target.low = Number(ns % TWO_32)
  }

  after(ms: number, run: () => void): () => void {
    const timer = { at: this.#now + Math.max(ms, 0), run }
    this.#timers.add(timer)
    return () => this.#timers.delete(timer)
  }

  soon(run: () => void): void {
    this.#soon.push(run)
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

  /** Whether callbacks passed to `soon` are pending. */
  get isBusy(): boolean {
    return this.#soon.length > 0
  }

  /** When the next timer is due; Infinity without one. */
  get nextMs(): number {
    let next = Infinity
    for (const { at } of this.#timers) if (at < next) next = at
    return next
  }

  /** Simulates a process stall of `ms`. Timers that come due meanwhile fire late. */
  stall(ms: number): void {
    this.#now += ms
  }

  /** How many timers are set. */
  get pending(): number {
    return this.#timers.size
  }

  /** Advances by `ms` and fires each timer at its due time, including timers set on the way. */
  advance(ms: number): void {
    const until = this.#now + ms
    for (;;) {
      let next: Timer | undefined
      for (const timer of this.#timers) {
        if (timer.at <= until && (next === undefined || timer.at < next.at)) next = timer
      }
      if (next === undefined) break
      this.#timers.delete(next)
      this.#now = Math.max(this.#now, next.at)
      next.run()
    }
    this.#now = until
  }
}
