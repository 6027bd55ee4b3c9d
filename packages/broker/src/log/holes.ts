/** Sequence numbers `from`…`to`, exclusive. */
export type Range = readonly [from: number, to: number]

/**
 * A set of numbers, kept as ascending ranges. Mostly used for sequence numbers without a readable message: skipped after an
 * unclean shutdown, lost to damage, dropped by an operator, or removed by compaction.
 */
export class Holes {
  readonly #from: number[] = []
  readonly #to: number[] = []
  /** For the first few holes, the size of all holes before each. Changes shorten it, and counting extends it. */
  readonly #sizesBefore: number[] = []
  /** Changes whenever numbers are added. */
  version = 0

  /** Adds the range, end exclusive. */
  add(from: number, to: number): void {
    if (to <= from) return
    let start = from
    let end = to
    const at = this.#firstTo(start)
    let merged = 0
    while (at + merged < this.#from.length && this.#from[at + merged]! <= end) {
      start = Math.min(start, this.#from[at + merged]!)
      end = Math.max(end, this.#to[at + merged]!)
      merged += 1
    }
    this.#changedFrom(at)
    this.#from.splice(at, merged, start)
    this.#to.splice(at, merged, end)
  }

  /** Adds ascending ranges in linear time. Adding them one by one would move all later ranges each time. */
  addSorted(ranges: readonly Range[]): void {
    if (ranges.length === 0) return
    const at = this.#firstTo(ranges[0]![0])
    this.#changedFrom(at)
    const laterFrom = this.#from.splice(at)
    const laterTo = this.#to.splice(at)
    let i = 0
    for (const [from, to] of ranges) {
      for (; i < laterFrom.length && laterFrom[i]! <= from; i++)
        this.#append(laterFrom[i]!, laterTo[i]!)
      this.#append(from, to)
    }
    for (; i < laterFrom.length; i++) this.#append(laterFrom[i]!, laterTo[i]!)
  }

  #changedFrom(index: number): void {
    this.version += 1
    if (this.#sizesBefore.length > index) this.#sizesBefore.length = index
  }

  #append(from: number, to: number): void {
    if (to <= from) return
    const last = this.#to.length - 1
    if (last >= 0 && from <= this.#to[last]!) {
      this.#to[last] = Math.max(this.#to[last]!, to)
    } else {
      this.#from.push(from)
      this.#to.push(to)
    }
  }

  /** Removes the numbers that are in `others`. */
  subtract(others: Holes): void {
    this.#sizesBefore.length = 0
    this.#appendOutside(this.#from.splice(0), this.#to.splice(0), others)
  }

  /** A copy without the numbers that are in `others`. */
  without(others: Holes): Holes {
    const rest = new Holes()
    rest.#appendOutside(this.#from, this.#to, others)
    return rest
  }

  /** Allocates nothing per range: dropping dead letters leaves hundreds of thousands of them. */
  #appendOutside(starts: readonly number[], ends: readonly number[], others: Holes): void {
    for (let i = 0; i < starts.length; i++) {
      const end = ends[i]!
      for (let at = others.skip(starts[i]!); at < end;) {
        const to = Math.min(others.nextFrom(at), end)
        this.#append(at, to)
        at = others.skip(to)
      }
    }
  }

  /** The index of the first hole that ends at `sequence` or later. */
  #firstTo(sequence: number): number {
    let low = 0
    let high = this.#to.length
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.#to[middle]! < sequence) low = middle + 1
      else high = middle
    }
    return low
  }

  clear(): void {
    this.#from.length = 0
    this.#to.length = 0
    this.#sizesBefore.length = 0
  }

  addAll(others: Holes): void {
    for (const [from, to] of others.ranges()) this.add(from, to)
  }

  /** The first sequence number from `sequence` on that is in no hole. */
  skip(sequence: number): number {
    const at = this.#firstTo(sequence + 1)
    return at < this.#from.length && this.#from[at]! <= sequence ? this.#to[at]! : sequence
  }

  /** Where the next hole begins, from `sequence` on, or Infinity. */
  nextFrom(sequence: number): number {
    const at = this.#firstTo(sequence + 1)
    return at < this.#from.length ? Math.max(this.#from[at]!, sequence) : Infinity
  }

  /** The parts of the range, end exclusive, that are in no hole. */
  *outside(from: number, to: number): Iterable<[from: number, to: number]> {
    let at = from
    for (let i = this.#firstTo(from); i < this.#from.length && at < to; i++) {
      if (this.#from[i]! > at) yield [at, Math.min(this.#from[i]!, to)]
      at = Math.max(at, this.#to[i]!)
    }
    if (at < to) yield [at, to]
  }

  /** The parts of the range, end exclusive, that are in holes. */
  *inside(from: number, to: number): Iterable<Range> {
    for (let i = this.#firstTo(from + 1); i < this.#from.length && this.#from[i]! < to; i++) {
      yield [Math.max(from, this.#from[i]!), Math.min(to, this.#to[i]!)]
    }
  }

  /** How many sequence numbers of the range are in holes. Takes logarithmic time: a compacted log has very many. */
  countIn(from: number, to: number): number {
    if (to <= from) return 0
    const first = this.#firstTo(from + 1)
    if (first === this.#from.length || this.#from[first]! >= to) return 0
    const last = Math.min(this.#firstTo(to), this.#from.length - 1)
    return this.#sizeBelow(last, to) - this.#sizeBelow(first, from)
  }

  /** The size of the holes before the one at `index`, plus the part of that one below `sequence`. */
  #sizeBelow(index: number, sequence: number): number {
    const sizes = this.#sizesBefore
    for (let i = sizes.length; i <= index; i++) {
      sizes.push(i === 0 ? 0 : sizes[i - 1]! + this.#to[i - 1]! - this.#from[i - 1]!)
    }
    return sizes[index]! + Math.max(Math.min(sequence, this.#to[index]!) - this.#from[index]!, 0)
  }

  /** Counts back `count` numbers from `end` (exclusive), skipping holes, and returns the last one counted. */
  countBack(end: number, count: number): number {
    // Finds the first hole that is followed by fewer than `count` numbers. The result is below that hole.
    let low = 0
    let high = this.#from.length
    while (low < high) {
      const middle = (low + high) >> 1
      const from = Math.min(this.#from[middle]!, end)
      if (end - from - this.countIn(from, end) >= count) low = middle + 1
      else high = middle
    }
    const from = Math.min(this.#from[low] ?? end, end)
    return end - count - this.countIn(from, end)
  }

  /** Forgets holes that end at or below `sequence`. */
  dropBelow(sequence: number): void {
    let count = 0
    while (count < this.#to.length && this.#to[count]! <= sequence) count += 1
    if (count === 0) return
    this.#from.splice(0, count)
    this.#to.splice(0, count)
    // Only differences between the sizes are used.
    this.#sizesBefore.splice(0, count)
  }

  get rangeCount(): number {
    return this.#from.length
  }

  /** Where the last `count` ranges begin; 0 if there are fewer. */
  startOfLast(count: number): number {
    return this.#from.at(-count) ?? 0
  }

  get isEmpty(): boolean {
    return this.#from.length === 0
  }

  ranges(): [number, number][] {
    return this.#from.map((from, i) => [from, this.#to[i]!])
  }
}

/** The holes of a log. Gaps that the segments show themselves go in with `addSorted`; there may be a million of them. */
export class LogHoles extends Holes {
  /** The holes that came from `add`. Only these are saved in `topic.json`. */
  readonly recorded = new Holes()

  override add(from: number, to: number): void {
    super.add(from, to)
    this.recorded.add(from, to)
  }

  override dropBelow(sequence: number): void {
    super.dropBelow(sequence)
    this.recorded.dropBelow(sequence)
  }
}
