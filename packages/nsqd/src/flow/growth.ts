/** The longer steps are for producers that publish in batches, between which the backlog shrinks. */
const STEPS_MS = [60_000, 300_000, 900_000]
/** A backlog that has grown in this many steps in a row is more than a burst. */
const STEADY_STEPS = 5

interface Trend {
  readonly stepMs: number
  /** The depths at the start and at the end of the last step, and when that step ended. */
  startDepth: number
  endDepth: number
  endMs: number
  sinceMs: number
}

/** Tells from samples of its depth whether a backlog keeps growing. */
export class Growth {
  /** Since when it has grown, as of the last sample. Undefined unless that is steady. */
  sinceMs: number | undefined
  readonly #trends: readonly Trend[]

  constructor(depth: number, nowMs: number) {
    this.#trends = STEPS_MS.map((stepMs) => ({
      stepMs,
      startDepth: depth,
      endDepth: depth,
      endMs: nowMs,
      sinceMs: nowMs,
    }))
  }

  add(depth: number, nowMs: number): void {
    this.sinceMs = undefined
    for (const trend of this.#trends) {
      if (depth === 0 || nowMs - trend.endMs >= trend.stepMs) {
        if (depth <= trend.endDepth) trend.sinceMs = nowMs
        trend.startDepth = trend.endDepth
        trend.endDepth = depth
        trend.endMs = nowMs
      }
      const isSteady = trend.endMs - trend.sinceMs >= STEADY_STEPS * trend.stepMs
      if (isSteady && depth > trend.startDepth) this.sinceMs ??= trend.sinceMs
    }
  }
}
