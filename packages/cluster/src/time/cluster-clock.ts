// Hot: gives every message of a replicated node its timestamp.

import { type Clock, writeNanoseconds } from '@tsq/broker'
import type { TimestampNs } from '@tsq/protocol'

import { AgeMargin } from './age-margin.ts'
import { agree } from './choice.ts'

const TWO_32 = 2 ** 32
const NS_PER_MS = 1_000_000

/**
 * The broker's clock on a replicated node. It shows the system's time while that agrees with the cluster's, and otherwise counts
 * the cluster's time on the monotonic clock. Every read makes that comparison, so a step of the system clock never shows.
 */
export class ClusterClock implements Clock {
  readonly margin: AgeMargin = new AgeMargin(this)
  readonly #system: Clock
  #isSet = false
  /** The cluster's time minus the monotonic time. */
  #offsetMs = 0

  constructor(system: Clock) {
    this.#system = system
  }

  /** Sets the cluster's time, as an offset from the monotonic time. Until the first call, this is the system clock. */
  follow(offsetMs: number): void {
    const systemOffsetMs = this.systemMs() - this.now()
    this.#offsetMs = agree(systemOffsetMs, offsetMs) ? systemOffsetMs : offsetMs
    this.#isSet = true
  }

  /** Whether it shows another time than the system clock. */
  get isCorrecting(): boolean {
    return this.#isSet && !agree(this.systemMs(), this.now() + this.#offsetMs)
  }

  systemMs(): number {
    return this.#system.wallMs()
  }

  wallMs(): number {
    const systemMs = this.#system.wallMs()
    if (!this.#isSet) return systemMs
    const clusterMs = this.#system.now() + this.#offsetMs
    return agree(systemMs, clusterMs) ? systemMs : Math.floor(clusterMs)
  }

  ageMarginMs(limitMs: number): number {
    return this.margin.forLimit(limitMs)
  }

  stamp(target: TimestampNs): void {
    this.#system.stamp(target)
    if (!this.#isSet) return
    const systemMs = (target.high * TWO_32 + target.low) / NS_PER_MS
    const clusterMs = this.#system.now() + this.#offsetMs
    if (!agree(systemMs, clusterMs)) writeNanoseconds(clusterMs, target)
  }

  now(): number {
    return this.#system.now()
  }

  after(ms: number, run: () => void): () => void {
    return this.#system.after(ms, run)
  }

  soon(run: () => void): void {
    this.#system.soon(run)
  }
}
