// Hot path: the fields that rankings read are cached in columns of numbers, so that rescoring parses no JSON.
//
//            likes   time   verb        one column for each field that a ranking reads
//   slot 0     12    17829…  54…
//   slot 1    NaN    17830…  91…        one slot for each activity that is, or recently was, in a cached timeline

import { cellOf, type Form, type Input } from '@tsq/expression'

import type { Activity } from '../activity/activity.ts'
import type { FeedEntry } from '../timelines/timeline.ts'
import { REACTION_COUNTS, type Scored } from './language.ts'

export interface Column {
  readonly form: Form
  readonly read: Input<Scored>['read']
  values: Float64Array
  /** The value of {@link ColumnCache.changes} at the last change in this column. */
  changedAt: number
}

/** The part of a feed entry that rankings need. */
export type RankedEntry = Pick<FeedEntry, 'id' | 'origin'>

const FIRST_SLOTS = 1_024
export const NO_ACTIVITY = { id: '', actor: '', verb: '', object: '', time: '' }
export const NO_CONTEXT = { now: Number.NaN, external: {}, seed: 0 }

export class ColumnCache {
  readonly #columns = new Map<string, Column>()
  /** The columns that read reaction counts. */
  readonly #countColumns: Column[] = []
  /** By slot; only while a ranking reads them. */
  readonly #counts: Scored['counts'][] = []
  readonly #slots = new Map<string, number>()
  readonly #free: number[] = []
  /** Activities that are in no cached timeline, least recently released first. */
  readonly #unused = new Set<string>()
  readonly #maxUnused: number
  /** By slot: see {@link ColumnCache.shared}. */
  readonly #entries: RankedEntry[] = []
  /** By slot: the number of timelines that hold the activity. */
  #uses = new Uint32Array(FIRST_SLOTS)
  /** By slot: the value of `changes` at its last change. */
  #changedAt = new Float64Array(FIRST_SLOTS)
  #changes = 0

  /** @param maxUnused how many unreferenced activities stay cached for later reads. */
  constructor(maxUnused: number) {
    this.#maxUnused = maxUnused
  }

  /** Increases with every change of a value. */
  get changes(): number {
    return this.#changes
  }

  /** Returns the column for an input. All columns must be created before the first activity is added. */
  column({ name, form, read }: Input<Scored>): Column {
    const key = `${form} ${name}`
    const known = this.#columns.get(key)
    if (known !== undefined) return known
    const column = { form, read, values: new Float64Array(FIRST_SLOTS), changedAt: 0 }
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

  /** Returns an activity's slot and increments its reference count. Calls `read` only if it is not cached. */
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

  /** Interns an entry, so that the many timelines with the same activity and origin share one object. */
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
    if (this.#unused.size <= this.#maxUnused) return
    // Evict in batches: to find its first element, a Set has to skip all that were deleted before.
    let left = Math.ceil(this.#maxUnused / 100)
    for (const oldest of this.#unused) {
      this.forget(oldest)
      if (--left === 0) return
    }
  }

  /** Frees the slot, unless a timeline still holds the activity. */
  forget(id: string): void {
    if (!this.#unused.delete(id)) return
    const slot = this.#slots.get(id)!
    this.#slots.delete(id)
    this.#free.push(slot)
  }

  forgetUnused(): void {
    for (const id of this.#unused) this.forget(id)
  }

  update(id: string, activity: Activity): void {
    const slot = this.#slots.get(id)
    if (slot !== undefined) this.#fill(slot, activity)
  }

  /** The columns of kinds that are absent from `counts` stay unchanged: a kind is never removed from the counts. */
  updateCounts(id: string, counts: Scored['counts']): void {
    const slot = this.#slots.get(id)
    if (slot === undefined) return
    this.#counts[slot] = counts
    const scored = { activity: NO_ACTIVITY, counts, context: NO_CONTEXT }
    for (const column of this.#countColumns) {
      const count = column.read(scored)
      if (count !== undefined) this.#set(column, slot, count)
    }
  }

  /** Whether these columns may have changed in these slots since {@link ColumnCache.changes} had the value `since`. */
  isChanged(columns: readonly Column[], slots: Int32Array, since: number): boolean {
    if (columns.every(({ changedAt }) => changedAt <= since)) return false
    return slots.some((slot) => this.#changedAt[slot]! > since)
  }

  #fill(slot: number, activity: Activity): void {
    const scored = { activity, counts: this.#counts[slot], context: NO_CONTEXT }
    for (const column of this.#columns.values()) this.#set(column, slot, column.read(scored))
  }

  #set(column: Column, slot: number, value: unknown): void {
    const cell = cellOf(value, column.form)
    if (Object.is(column.values[slot], cell)) return
    column.values[slot] = cell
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
    for (const column of this.#columns.values()) column.values = grown(column.values, count)
  }
}

function grown(old: Float64Array, count: number): Float64Array<ArrayBuffer> {
  const values = new Float64Array(count)
  values.set(old)
  return values
}
