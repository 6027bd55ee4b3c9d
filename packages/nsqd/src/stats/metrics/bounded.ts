import type { Steps } from '@tsq/broker'

/** The label of everything without a series of its own. No topic or channel can have this name. */
const OTHER = '(other)'

/** The metric values of one topic or channel, or an aggregate of several. */
export interface Reading<T> {
  readonly labels: readonly string[]
  /** Undefined for an aggregate. */
  readonly item: T | undefined
  readonly gauges: readonly number[]
  readonly counters: readonly number[]
}

/** How to read one topic or channel. */
interface Reader<T> {
  labels(item: T): readonly string[]
  gauges(item: T): readonly number[]
  counters(item: T): readonly number[]
  /** Whether the gauge aggregates by maximum, as ages do, instead of by sum. */
  aggregatesByMax(gauge: number): boolean
}

/**
 * Limits the number of series. The first topics or channels up to the limit keep their own series permanently; the others
 * are aggregated. The aggregate's counters never decrease: they accumulate each item's increase since the last reading, and
 * keep it when the item is deleted.
 */
export class BoundedReadings<T extends object> {
  readonly #limit: number
  readonly #reader: Reader<T>
  readonly #isOwn = new WeakMap<T, boolean>()
  readonly #lastCounters = new WeakMap<T, readonly number[]>()
  #otherCounters: number[] = []

  constructor(limit: number, reader: Reader<T>) {
    this.#limit = limit
    this.#reader = reader
  }

  *read(items: readonly T[]): Steps<Reading<T>[]> {
    const readings: Reading<T>[] = []
    const others: T[] = []
    let left = this.#limit
    for (const item of items) {
      if (this.#isOwn.get(item) === true) left -= 1
      yield
    }
    for (const item of items) {
      let isOwn = this.#isOwn.get(item)
      if (isOwn === undefined) {
        isOwn = left > 0
        if (isOwn) left -= 1
        this.#isOwn.set(item, isOwn)
      }
      if (isOwn) readings.push(this.#readOne(item))
      else others.push(item)
      yield
    }
    const together = yield* this.#readTogether(others)
    if (together !== undefined) readings.push(together)
    return readings
  }

  #readOne(item: T): Reading<T> {
    const reader = this.#reader
    return {
      labels: reader.labels(item),
      item,
      gauges: reader.gauges(item),
      counters: reader.counters(item),
    }
  }

  *#readTogether(others: readonly T[]): Steps<Reading<T> | undefined> {
    const reader = this.#reader
    let names: readonly string[] = []
    let sums: number[] = []
    for (const item of others) {
      const { labels, gauges, counters } = this.#readOne(item)
      const last = this.#lastCounters.get(item)
      this.#lastCounters.set(item, counters)
      names = labels
      sums = gauges.map((value, i) => {
        const before = sums[i] ?? Number.NaN
        if (Number.isNaN(before)) return value
        if (reader.aggregatesByMax(i)) return value > before ? value : before
        return before + value
      })
      this.#otherCounters = counters.map(
        (value, i) => (this.#otherCounters[i] ?? 0) + value - (last?.[i] ?? 0),
      )
      yield
    }
    if (others.length === 0) return undefined
    const labels = names.map(() => OTHER)
    return { labels, item: undefined, gauges: sums, counters: this.#otherCounters }
  }
}
