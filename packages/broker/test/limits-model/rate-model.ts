// What `rate`, `rate_scope` and `rate_nodes` allow on a node without replication.

import assert from 'node:assert/strict'

import type { JobOptions } from './job-options.ts'

const PER_SECOND = 60
const QUOTA = 12
const PERIOD_MS = 3_000
export const RATES = [0, 0, PER_SECOND, `${QUOTA}/${PERIOD_MS}ms`] as const

interface Limit {
  readonly count: number
  /** A delivery counts towards the limit for at least `minMs`, and for at most `maxMs`. */
  readonly minMs: number
  readonly maxMs: number
}

export class RateModel {
  readonly rate: (typeof RATES)[number]
  /** The time of each delivery, in Unix ms. */
  readonly #times: number[] = []

  constructor(rate: (typeof RATES)[number]) {
    this.rate = rate
  }

  /** Checks and records a delivery. */
  delivered(options: JobOptions, nowMs: number): void {
    const { count, minMs } = this.#limitOf(options)
    assert.ok(this.#countAfter(nowMs - minMs) < count, `over ${count} deliveries in ${minMs} ms`)
    this.#times.push(nowMs)
  }

  /** Whether the rate certainly allows another delivery. */
  hasRoom(options: JobOptions, nowMs: number): boolean {
    const { count, maxMs } = this.#limitOf(options)
    return this.#countAfter(nowMs - maxMs) < count
  }

  #countAfter(startMs: number): number {
    return this.#times.filter((ms) => ms > startMs).length
  }

  #limitOf(options: JobOptions): Limit {
    if (this.rate === 0) return { count: Infinity, minMs: 0, maxMs: 0 }
    const nodes = options.rate_scope === 'cluster' ? options.rate_nodes : 1
    // A quota frees its deliveries in steps of a sixtieth of its period.
    if (this.rate !== PER_SECOND)
      return { count: QUOTA / nodes, minMs: PERIOD_MS, maxMs: PERIOD_MS + PERIOD_MS / 60 }
    // An even rate allows a burst of one delivery and those of a tenth of a second.
    const perSecond = PER_SECOND / nodes
    const count = 1 + perSecond / 10
    return { count, minMs: 1, maxMs: (1_000 * count) / perSecond }
  }
}
