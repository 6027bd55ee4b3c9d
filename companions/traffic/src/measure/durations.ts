// Hot: `recordUs` runs for every message.

import { Histogram } from '@tsq/protocol'

/** A bucket's upper bound is at most this many times its midpoint. */
const CELL_MARGIN = 1.008

/** A histogram in microseconds, the unit of captures, that also keeps the exact maximum. */
export class Durations extends Histogram {
  max = 0

  /** Ignores NaN, which means not measured. Counts a negative value as 0. */
  recordUs(us: number): void {
    if (Number.isNaN(us)) return
    if (us > this.max) this.max = us
    this.record(Math.max(us, 0) / 1_000)
  }

  /** The duration that this share of the values does not exceed; NaN without values. */
  quantile(share: number): number {
    if (this.count === 0) return Number.NaN
    return Math.min(Math.floor((this.quantileNs(share) * CELL_MARGIN) / 1_000), this.max)
  }

  override clear(): void {
    super.clear()
    this.max = 0
  }
}
