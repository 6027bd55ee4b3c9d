import { countUpTo } from '../base/sorted.ts'
import { type Cells, copyCells, IN_FLIGHT, NO_CELLS, SETTLED } from './cells.ts'
import { PageMap } from './page-map.ts'
import { PAGE_SPAN, StragglerPage } from './straggler-page.ts'

/** How many empty pages are kept for reuse. Scattered deliveries empty and refill pages all the time. */
const MAX_SPARE_PAGES = 512
const MAX_IDLE_PAGES = 8

/**
 * A map from sequence number to cells, for messages outside the window's ring. It is divided into pages, so that it
 * never grows all at once and a range of numbers costs only what is in it. A message takes about 23 bytes and no object.
 */
export class Stragglers {
  /** The cells that the slot from the last `find` refers to. */
  cells: Cells = NO_CELLS
  count = 0
  /** Ascending. */
  #pages: StragglerPage[] = []
  /** The first sequence number of each page. */
  #firsts: number[] = []
  #spare: StragglerPage[] = []
  /** Created with the first page, since most channels have none. */
  #map: PageMap<StragglerPage> | undefined
  readonly #tracksPublishTime: boolean

  constructor(tracksPublishTime = false) {
    this.#tracksPublishTime = tracksPublishTime
  }

  /** The slot of a message in {@link cells}, or -1. Valid until the next call. */
  find(sequence: number): number {
    const page = this.#map?.get(sequence)
    if (page === undefined) return -1
    this.cells = page.cells
    return page.find(sequence)
  }

  /** Returns its slot in {@link cells}. */
  add(sequence: number, state: number, attempts: number): number {
    const slot = this.#insert(sequence)
    const { cells } = this
    cells.state[slot] = state
    cells.attempts[slot] = attempts
    cells.deadline[slot] = 0
    // Memory that is never written is not resident, and a deferred publish needs neither of these.
    if (cells.owner[slot] !== 0) cells.owner[slot] = 0
    if (cells.deliveredAt[slot] !== 0) cells.deliveredAt[slot] = 0
    return slot
  }

  addFrom(sequence: number, cells: Cells, from: number): void {
    const slot = this.#insert(sequence)
    copyCells(cells, from, this.cells, slot)
  }

  /** Returns whether it was there. */
  remove(sequence: number): boolean {
    const slot = this.find(sequence)
    if (slot === -1) return false
    this.removeAt(sequence, slot)
    return true
  }

  /** @param slot from {@link find}. */
  removeAt(sequence: number, slot: number): void {
    const page = this.#map!.get(sequence)!
    page.remove(slot)
    this.count -= 1
    if (page.count === 0) this.#removePage(page)
  }

  /** No message is between `from` and the result. Infinity if there is none from there on. */
  skipEmpty(from: number): number {
    return Math.max(from, this.#firsts[this.#indexFrom(from)] ?? Infinity)
  }

  /** All messages are below. */
  get end(): number {
    return (this.#firsts.at(-1) ?? -PAGE_SPAN) + PAGE_SPAN
  }

  /** Writes the sequence numbers of a range into `target` from index `start` on, ascending. Returns the next index. */
  copySequences(target: Float64Array, start: number, from: number, to: number): number {
    if (from >= to) return start
    let at = start
    for (let i = this.#indexFrom(from); this.#beginsBelow(i, to); i++) {
      at = this.#pages[i]!.copySequences(target, at, from, to)
    }
    return at
  }

  /** Adds messages in flight whose owner `isWanted` to `found`, in no order, until it has `count`. */
  addInFlightOf(isWanted: (owner: number) => boolean, count: number, found: number[]): void {
    for (const page of this.#pages) {
      const { state, owner: owners } = page.cells
      let slot = state.indexOf(IN_FLIGHT)
      for (; slot !== -1 && found.length < count; slot = state.indexOf(IN_FLIGHT, slot + 1)) {
        if (isWanted(owners[slot]!)) found.push(page.sequenceAt(slot))
      }
      if (found.length >= count) return
    }
  }

  /** Visits all messages, in no order. */
  forEach(visit: (sequence: number, slot: number, cells: Cells) => void): void {
    for (const page of this.#pages) {
      const { cells } = page
      for (let slot = 0; slot < cells.state.length; slot++) {
        if (cells.state[slot] !== SETTLED) visit(page.sequenceAt(slot), slot, cells)
      }
    }
  }

  /** How many messages of the range, end exclusive, it has. Counting stops once there are `enough`. */
  countIn(from: number, to: number, enough = Infinity): number {
    let count = 0
    for (let i = this.#indexFrom(from); count < enough && this.#beginsBelow(i, to); i++) {
      count += this.#pages[i]!.countIn(from, to)
    }
    return count
  }

  hasIn(from: number, to: number): boolean {
    return this.countIn(from, to, 1) > 0
  }

  /** A copy of the messages below `end`. */
  copyBelow(end: number): Stragglers {
    const copy = new Stragglers(this.#tracksPublishTime)
    for (const page of this.#pages.filter(({ first }) => first < end)) {
      copy.#putPage(copy.#pages.length, page.copy())
      copy.count += page.count
    }
    for (let at = copy.end - 1; at >= end; at--) copy.remove(at)
    return copy
  }

  /** Replaces its messages with those of another table, which must not be used afterwards. */
  takeOver(other: Stragglers): void {
    this.clear()
    this.count = other.count
    this.#pages = other.#pages
    this.#firsts = other.#firsts
    this.#map = other.#map
  }

  /** Frees memory allocated for a burst. */
  trim(): void {
    this.#spare.splice(MAX_IDLE_PAGES)
    for (const page of this.#spare) page.trim()
    for (const page of this.#pages) page.trim()
  }

  clear(): void {
    this.cells = NO_CELLS
    this.count = 0
    this.#pages = []
    this.#firsts = []
    this.#map = undefined
  }

  #beginsBelow(index: number, sequence: number): boolean {
    return index < this.#firsts.length && this.#firsts[index]! < sequence
  }

  /** The index of the first page that ends after `sequence`. */
  #indexFrom(sequence: number): number {
    return countUpTo(this.#firsts, sequence - PAGE_SPAN)
  }

  #insert(sequence: number): number {
    const page = this.#map?.get(sequence) ?? this.#addPage(sequence)
    const before = page.count
    const slot = page.insert(sequence)
    this.count += page.count - before
    this.cells = page.cells
    return slot
  }

  #addPage(sequence: number): StragglerPage {
    const index = this.#indexFrom(sequence)
    // A page that follows a full one is likely to fill up too, and is spared growing step by step.
    const isDense = index > 0 && this.#pages[index - 1]!.count > PAGE_SPAN / 2
    const spare = isDense ? undefined : this.#spare.pop()
    const page =
      spare ?? new StragglerPage(this.#tracksPublishTime, isDense ? PAGE_SPAN : undefined)
    page.first = sequence - (sequence % PAGE_SPAN)
    this.#putPage(index, page)
    return page
  }

  #putPage(index: number, page: StragglerPage): void {
    this.#pages.splice(index, 0, page)
    this.#firsts.splice(index, 0, page.first)
    this.#map ??= new PageMap(PAGE_SPAN)
    this.#map.add(page.first, page)
  }

  #removePage(page: StragglerPage): void {
    const index = this.#indexFrom(page.first)
    this.#pages.splice(index, 1)
    this.#firsts.splice(index, 1)
    this.#map!.delete(page.first)
    this.cells = NO_CELLS
    if (!page.isDense && this.#spare.length < MAX_SPARE_PAGES) this.#spare.push(page)
  }
}
