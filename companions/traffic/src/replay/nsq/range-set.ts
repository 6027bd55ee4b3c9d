// A set of integers stored as ranges, for mostly consecutive ones such as acknowledged sequence numbers.

/** Both ends are inclusive. */
export type Range = readonly [from: number, to: number]

export class RangeSet {
  /** Sorted, and never adjacent. */
  readonly #ranges: [number, number][]

  constructor(ranges: readonly Range[] = []) {
    this.#ranges = ranges.map(([from, to]) => [from, to])
  }

  get ranges(): readonly Range[] {
    return this.#ranges
  }

  has(number: number): boolean {
    const range = this.#ranges[this.#indexOf(number)]
    return range !== undefined && range[0] <= number
  }

  add(number: number): void {
    const ranges = this.#ranges
    const index = this.#indexOf(number)
    const after = ranges[index]
    if (after !== undefined && after[0] <= number) return
    const before = ranges[index - 1]
    const joinsBefore = before !== undefined && before[1] === number - 1
    const joinsAfter = after !== undefined && after[0] === number + 1
    if (joinsBefore && joinsAfter) {
      before[1] = after[1]
      ranges.splice(index, 1)
    } else if (joinsBefore) before[1] = number
    else if (joinsAfter) after[0] = number
    else ranges.splice(index, 0, [number, number])
  }

  /** The first range that ends there or later. Most numbers belong near the end. */
  #indexOf(number: number): number {
    const ranges = this.#ranges
    let low = 0
    let high = ranges.length
    if (high > 0 && ranges[high - 1]![1] < number) return high
    while (low < high) {
      const middle = (low + high) >>> 1
      if (ranges[middle]![1] < number) low = middle + 1
      else high = middle
    }
    return low
  }
}
