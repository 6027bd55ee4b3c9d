// Hot: what rankings read of activities lies here as numbers, so that no JSON is parsed to score them again.
//
//            likes   time   verb        one column for each field that a ranking reads
//   slot 0     12    17829…  54…
//   slot 1    NaN    17830…  91…        one slot for each activity that a timeline in memory shows, or showed lately

import { cellOf, type Form, type Input } from '@tsq/expression'

import type { Activity } from '../activity/activity.ts'
import type { FeedEntry } from '../timelines/timeline.ts'
import { REACTION_COUNTS, type Scored } from './language.ts'

export interface Column {
  readonly form: Form
  readonly read: Input<Scored>['read']
  cells: Float64Array
  /** When a cell was last changed. */
  changedAt: number
}

/** An activity in a feed, as far as rankings must know it. */
export type RankedEntry = Pick<FeedEntry, 'id' | 'origin'>

const FIRST_SLOTS = 1_024
export const NO_ACTIVITY = { id: '', actor: '', verb: '', object: '', time: '' }
export const NOTHING_ASKED = { now: Number.NaN, external: {}, seed: 0 }

export class Cells {
  readonly #columns = new Map<string, Column>()
  /** Those among them that read reaction counts. */
  readonly #countColumns: Column[] = []
  /** By slot; only while a ranking reads them. */
  readonly #counts: Scored['counts'][] = []
  readonly #slots = new Map<string, number>()
  readonly #free: number[] = []
  /** Activities that no timeline shows at the moment, the one shown last at the end. */
  readonly #unused = new Set<string>()
  readonly #mostUnused: number
  /** The activities as they stand in a feed. */
  readonly #entries: RankedEntry[] = []
  /** How many timelines show the activity. */
  #uses = new Uint32Array(FIRST_SLOTS)
  /** When a cell of the slot was last changed. */
  #changedAt = new Float64Array(FIRST_SLOTS)
  #changes = 0

  /** @param mostUnused activities are kept for timelines that are read again. */
  constructor(mostUnused: number) {
    this.#mostUnused = mostUnused
  }

  /** Counts up with every change of a cell. */
  get changes(): number {
    return this.#changes
  }

  /** The column that an input is filled from. All are asked for before the first activity comes. */
  column({ name, form, read }: Input<Scored>): Column {
    const key = `${form} ${name}`
    const known = this.#columns.get(key)
    if (known !== undefined) return known
    const column = { form, read, cells: new Float64Array(FIRST_SLOTS), changedAt: 0 }
    this.#columns.set(key, column)
    if (name.startsWith(`${REACTION_COUNTS}.`)) this.#countColumns.push(column)
    return column
  }

  get readsCounts(): boolean {
    return this.#countColumns.length > 0
  }

  has(id: string): boolean {
    return this.#slots.has(id)
  }

  /** The slot of an activity, which stays until it is released as often. `read` is asked only if it is new. */
  use(id: string, read: () => Pick<Scored, 'activity' | 'counts'>): number {
    let slot = this.#slots.get(id)
    if (slot === undefined) {
      slot = this.#free.pop() ?? this.#slots.size
      if (slot === this.#uses.length) this.#grow()
      this.#slots.set(id, slot)
      this.#uses[slot] = 0
      const { activity, counts } = read()
      if (this.readsCounts) this.#counts[slot] = counts
      this.#fill(slot, activity)
    }
    if (this.#uses[slot] === 0) this.#unused.delete(id)
    this.#uses[slot]! += 1
    return slot
  }

  /** The same object for all timelines in which the activity comes from the same feed: there may be very many. */
  shared(slot: number, { id, origin }: RankedEntry): RankedEntry {
    const known = this.#entries[slot]
    if (known?.id === id && known.origin === origin) return known
    return (this.#entries[slot] = { id, origin })
  }

  release(id: string): void {
    const slot = this.#slots.get(id)!
    this.#uses[slot]! -= 1
    if (this.#uses[slot] !== 0) return
    this.#unused.add(id)
    if (this.#unused.size <= this.#mostUnused) return
    // Many at a time: to find the oldest, a Set passes over all that were deleted before.
    let left = Math.ceil(this.#mostUnused / 100)
    for (const oldest of this.#unused) {
      this.forget(oldest)
      if (--left === 0) return
    }
  }

  /** Frees the slot, unless a timeline still shows the activity. */
  forget(id: string): void {
    if (!this.#unused.delete(id)) return
    const slot = this.#slots.get(id)!
    this.#slots.delete(id)
    this.#free.push(slot)
  }

  forgetUnused(): void {
    for (const id of this.#unused) this.forget(id)
  }

  /** An activity has other fields now. */
  update(id: string, activity: Activity): void {
    const slot = this.#slots.get(id)
    if (slot !== undefined) this.#fill(slot, activity)
  }

  /** An activity has other reactions now. A kind never leaves the counts. */
  updateCounts(id: string, counts: Scored['counts']): void {
    const slot = this.#slots.get(id)
    if (slot === undefined) return
    this.#counts[slot] = counts
    const scored = { activity: NO_ACTIVITY, counts, asked: NOTHING_ASKED }
    for (const column of this.#countColumns) {
      const count = column.read(scored)
      if (count !== undefined) this.#set(column, slot, count)
    }
  }

  /** Whether one of these columns has another value in one of the slots than it had then. */
  isChanged(columns: readonly Column[], slots: Int32Array, since: number): boolean {
    if (columns.every(({ changedAt }) => changedAt <= since)) return false
    return slots.some((slot) => this.#changedAt[slot]! > since)
  }

  #fill(slot: number, activity: Activity): void {
    const scored = { activity, counts: this.#counts[slot], asked: NOTHING_ASKED }
    for (const column of this.#columns.values()) this.#set(column, slot, column.read(scored))
  }

  #set(column: Column, slot: number, value: unknown): void {
    const cell = cellOf(value, column.form)
    if (Object.is(column.cells[slot], cell)) return
    column.cells[slot] = cell
    this.#changes += 1
    column.changedAt = this.#changes
    this.#changedAt[slot] = this.#changes
  }

  #grow(): void {
    const count = this.#uses.length * 2
    const uses = new Uint32Array(count)
    uses.set(this.#uses)
    this.#uses = uses
    this.#changedAt = grown(this.#changedAt, count)
    for (const column of this.#columns.values()) column.cells = grown(column.cells, count)
  }
}

function grown(old: Float64Array, count: number): Float64Array<ArrayBuffer> {
  const cells = new Float64Array(count)
  cells.set(old)
  return cells
}
