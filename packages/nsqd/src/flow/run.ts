/** This long without an event ends a run. */
const GAP_MS = 60_000
/** How long a run is reported after its last event. */
export const HISTORY_MS = 3_600_000

/** The latest run of events of one kind. */
export class Run {
  /** Over all runs. */
  total = 0
  #count = 0
  #firstMs = 0
  #lastMs = -Infinity

  /** Returns whether these events begin a run. */
  add(count: number, nowMs: number): boolean {
    const isFirst = nowMs - this.#lastMs >= GAP_MS
    if (isFirst) {
      this.#count = 0
      this.#firstMs = nowMs
    }
    this.#count += count
    this.total += count
    this.#lastMs = nowMs
    return isFirst
  }

  isRecent(nowMs: number): boolean {
    return nowMs - this.#lastMs < HISTORY_MS
  }

  snapshot(nowMs: number): { count: number; first_age_ms: number; last_age_ms: number } {
    return {
      count: this.#count,
      first_age_ms: Math.round(nowMs - this.#firstMs),
      last_age_ms: Math.round(nowMs - this.#lastMs),
    }
  }
}
