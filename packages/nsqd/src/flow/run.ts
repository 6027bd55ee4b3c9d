/** This long without an event ends a run. */
const GAP_MS = 60_000
/** How long a run is reported after its last event. */
export const HISTORY_MS = 3_600_000

const MAX_STARTS = 5

/** The latest run of events of one kind. */
export class Run {
  /** Over all runs. */
  total = 0
  #count = 0
  /** When the latest runs began, the latest first. */
  #startsMs: readonly number[] = []
  #lastMs = -Infinity

  /** Returns whether these events begin a run. */
  add(count: number, nowMs: number): boolean {
    const isFirst = nowMs - this.#lastMs >= GAP_MS
    if (isFirst) {
      this.#count = 0
      const earlier = this.isRecent(nowMs) ? this.#startsMs : []
      this.#startsMs = [nowMs, ...earlier].slice(0, MAX_STARTS)
    }
    this.#count += count
    this.total += count
    this.#lastMs = nowMs
    return isFirst
  }

  isRecent(nowMs: number): boolean {
    return nowMs - this.#lastMs < HISTORY_MS
  }

  snapshot(nowMs: number): {
    count: number
    first_age_ms: number
    last_age_ms: number
    recurrence_ages_ms?: number[]
  } {
    const agesMs = this.#startsMs.map((ms) => Math.round(nowMs - ms))
    return {
      count: this.#count,
      first_age_ms: agesMs[0] ?? 0,
      last_age_ms: Math.round(nowMs - this.#lastMs),
      ...(agesMs.length > 1 && { recurrence_ages_ms: agesMs }),
    }
  }
}
