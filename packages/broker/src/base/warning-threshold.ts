/** Limits warnings about a growing counter: one for the first event, then one each time the count has grown tenfold. */
export class WarningThreshold {
  #next = 1

  /** Returns whether to warn now. */
  advance(count: number): boolean {
    if (count < this.#next) return false
    this.#next = count * 10
    return true
  }
}
