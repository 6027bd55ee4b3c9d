// An age is the present time minus a stored one, so it is wrong if the clock has jumped in between. That may have happened during an
// outage whose length no other clock has confirmed, and it has happened at a step of the cluster's time. Neither counts towards an age.
//
// Once a whole limit on age has passed since the jump, everything from before it has exceeded that limit, and everything after it was
// stamped by the present clock. The margin then ends, so a node that stays alone frees its disk as usual.

import type { Clock } from '@tsq/broker'

/** The steps of the cluster's time. */
export interface Steps {
  /** At least the sum of their sizes. Steps back count too, since they move the stored due times from which a TTL runs. */
  readonly totalMs: number
  /** When the last one was made, on the monotonic clock. */
  readonly lastMs: number
}

export class AgeMargin {
  steps: Steps = { totalMs: 0, lastMs: 0 }
  readonly #clock: Clock
  #outage: { readonly minOffsetMs: number; endMs: number } | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** What to add to this limit on age. */
  forLimit(limitMs: number): number {
    const { totalMs, lastMs } = this.steps
    if (this.#outage === undefined && totalMs === 0) return 0
    const sinceMs = this.#clock.now() - limitMs
    const spansOutage = this.#outage !== undefined && this.#outage.endMs > sinceMs
    return (spansOutage ? this.unconfirmedMs : 0) + (lastMs > sinceMs ? totalMs : 0)
  }

  /** Whether the node has started from a saved time, and has not compared clocks since. */
  get isUnconfirmed(): boolean {
    return this.#outage !== undefined
  }

  /** How far an unconfirmed time is past the saved time plus the uptime, which is the earliest that it can be. */
  get unconfirmedMs(): number {
    if (this.#outage === undefined) return 0
    return Math.max(this.#clock.wallMs() - this.#clock.now() - this.#outage.minOffsetMs, 0)
  }

  /** @param savedMs the last time that an earlier process knew, in Unix ms. */
  resumeFrom(savedMs: number): void {
    const nowMs = this.#clock.now()
    this.#outage = { minOffsetMs: savedMs - nowMs, endMs: nowMs }
  }

  /** Call this when the replicated topics open. Other nodes may have written to them while this one waited for NATS. */
  endOutage(): void {
    if (this.#outage !== undefined) this.#outage.endMs = this.#clock.now()
  }

  confirm(): void {
    this.#outage = undefined
  }

  /** Notes steps that this node or another has made. All nodes make the same ones, so their totals are not added up. */
  noteSteps({ totalMs, lastMs }: Steps): void {
    if (totalMs === 0) return
    const known = this.steps
    this.steps = {
      totalMs: Math.max(known.totalMs, totalMs),
      lastMs: known.totalMs === 0 ? lastMs : Math.max(known.lastMs, lastMs),
    }
  }
}
