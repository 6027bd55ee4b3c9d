// Which activities of a feed are aggregated. The newest `limit` alone could all belong to one group, which would hide the
// others. So the window also has the newest `limit` that remain if each group counts with a tenth of that at most.

const MIN_GROUPS = 10

/** Selects from a feed's activities, newest first, those that count for their group. */
export class GroupQuota {
  readonly #perGroup: number
  readonly #counts = new Map<string, number>()
  #left: number

  constructor(limit: number) {
    this.#left = limit
    this.#perGroup = Math.ceil(limit / MIN_GROUPS)
  }

  get isUsedUp(): boolean {
    return this.#left === 0
  }

  /** Returns whether the next activity counts. */
  take(group: string): boolean {
    const count = this.#counts.get(group) ?? 0
    if (this.isUsedUp || count === this.#perGroup) return false
    this.#counts.set(group, count + 1)
    this.#left -= 1
    return true
  }
}
