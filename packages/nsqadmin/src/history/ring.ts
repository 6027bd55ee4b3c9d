// The newest points of a series. Memory is allocated page by page, as time goes on.

const PAGE_POINTS = 60

/**
 * A row of numbers for each slot; slot n covers the n-th step of time. A row that was not written reads as null.
 */
export class Ring {
  readonly points: number
  readonly columns: number
  readonly #pages: (Float32Array | undefined)[]
  /** The newest slot that was written; -1 before the first. */
  #last = -1

  constructor(points: number, columns: number) {
    this.points = points
    this.columns = columns
    this.#pages = Array.from({ length: Math.ceil(points / PAGE_POINTS) }, () => undefined)
  }

  get last(): number {
    return this.#last
  }

  /** Memory in use. */
  get bytes(): number {
    return this.#pages.reduce((sum, page) => sum + (page?.byteLength ?? 0), 0)
  }

  /** Writes a slot, the newest one or a later one. Skipped slots stay empty. */
  write(slot: number, row: readonly number[]): void {
    if (slot < this.#last) return
    const from = Math.max(this.#last + 1, slot - this.points + 1)
    for (let empty = from; empty < slot; empty++) this.#empty(empty)
    this.#last = slot
    const page = this.#pageOf(slot)
    const at = this.#offsetOf(slot)
    for (let column = 0; column < this.columns; column++)
      page[at + column] = row[column] ?? Number.NaN
  }

  /** The value in a slot; NaN if it is empty. */
  value(slot: number, column: number): number {
    if (slot < 0 || slot > this.#last || slot <= this.#last - this.points) return Number.NaN
    const page = this.#pages[this.#pageIndex(slot)]
    return page?.[this.#offsetOf(slot) + column] ?? Number.NaN
  }

  #empty(slot: number): void {
    const at = this.#offsetOf(slot)
    this.#pages[this.#pageIndex(slot)]?.fill(Number.NaN, at, at + this.columns)
  }

  #pageOf(slot: number): Float32Array {
    const index = this.#pageIndex(slot)
    return (this.#pages[index] ??= new Float32Array(PAGE_POINTS * this.columns).fill(Number.NaN))
  }

  #pageIndex(slot: number): number {
    return Math.floor((slot % this.points) / PAGE_POINTS)
  }

  #offsetOf(slot: number): number {
    return ((slot % this.points) % PAGE_POINTS) * this.columns
  }
}
