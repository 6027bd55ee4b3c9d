// The scores of a feed's newest activities for one ranking at one time, and the order that follows.

import { cellOf, type ColumnExpression, compileColumns, type Input } from '@tsq/expression'

import { isMarked, type Marks } from '../aggregate/marks.ts'
import { type Cells, type Column, NO_ACTIVITY, NOTHING_ASKED, type RankedEntry } from './cells.ts'
import { type Asked, OF_THE_FEED, type Scored } from './language.ts'
import { orderOf } from './order.ts'
import type { Ranking } from './ranking.ts'
import { MOST_RANKED, type Timeline } from './timelines.ts'

/** Never changes once it is there: pages that were begun go on with it whatever is written meanwhile. */
export interface Window {
  readonly ranking: Ranking
  readonly entries: readonly RankedEntry[]
  readonly marks: Marks
  readonly scores: Float64Array
  /** Places of the entries, the highest score first. */
  readonly order: Uint16Array
  /** The state of the cells that was scored. */
  readonly changes: number
}

/** A timeline keeps the scores of so many questions. */
const MOST_WINDOWS = 8

/** What a score may know of an activity in a feed. */
export function inFeed(
  { id, origin }: RankedEntry,
  { seen, read }: Marks,
): Pick<Scored, 'origin' | 'isSeen' | 'isRead'> {
  const entry = { id, updatedAt: id }
  return { origin, isSeen: isMarked(seen, entry), isRead: isMarked(read, entry) }
}

/** Scores timelines by one ranking. */
export class Scorer {
  readonly ranking: Ranking
  /** Scores without a value so far, by the field that was missing. */
  readonly missing = new Map<string, number>()
  readonly #cells: Cells
  readonly #expression: ColumnExpression<Scored>
  readonly #shared: readonly Input<Scored>[]
  readonly #fields: readonly { readonly input: Input<Scored>; readonly column: Column }[]
  readonly #columns: readonly Column[]
  readonly #ofTheFeed: readonly Input<Scored>[]

  constructor(ranking: Ranking, cells: Cells) {
    this.ranking = ranking
    this.#cells = cells
    this.#expression = compileColumns(ranking.score, MOST_RANKED)
    const { inputs } = this.#expression
    this.#shared = inputs.filter(({ isShared }) => isShared)
    this.#ofTheFeed = inputs.filter(({ name }) => OF_THE_FEED.has(name))
    this.#fields = inputs
      .filter((input) => !input.isShared && !OF_THE_FEED.has(input.name))
      .map((input) => ({ input, column: cells.column(input) }))
    this.#columns = this.#fields.map(({ column }) => column)
  }

  /** Scores the timeline, unless that was done before and nothing that matters has changed since. */
  window(timeline: Timeline, asked: Asked): Window {
    const { windows, slots } = timeline
    const key = this.#ask(asked)
    const known = windows.get(key)
    if (known !== undefined && !this.#cells.isChanged(this.#columns, slots, known.changes)) {
      return known
    }
    const window = this.#score(timeline)
    windows.delete(key)
    windows.set(key, window)
    const [oldest] = windows.keys()
    if (windows.size > MOST_WINDOWS) windows.delete(oldest!)
    return window
  }

  /** Sets what all activities share, and says it: only that tells two windows of a timeline apart. */
  #ask(asked: Asked): string {
    const scored = { activity: NO_ACTIVITY, asked }
    for (const input of this.#shared) {
      fill(input, 0, input.read(scored))
      // Written out, 0 and -0 are the same.
      input.cells[0]! += 0
    }
    return [this.ranking.name, ...this.#shared.map(({ cells }) => cells[0])].join(' ')
  }

  /** Whether somebody asked for the timeline in this order lately. */
  isUsedFor({ windows }: Timeline): boolean {
    return [...windows.values()].some(({ ranking }) => ranking === this.ranking)
  }

  #countMissing(slots: Int32Array, scores: Float64Array): void {
    for (const { input, column } of this.#fields) {
      if (!Number.isNaN(input.otherwise)) continue
      const count = slots.reduce((sum, slot, row) => {
        return sum + Number(Number.isNaN(scores[row]!) && Number.isNaN(column.cells[slot]!))
      }, 0)
      if (count > 0) this.missing.set(input.name, (this.missing.get(input.name) ?? 0) + count)
    }
  }

  #score({ entries, slots, marks }: Timeline): Window {
    const count = slots.length
    for (const { input, column } of this.#fields) {
      const { cells: out, otherwise } = input
      const { cells } = column
      for (let i = 0; i < count; i++) {
        const cell = cells[slots[i]!]!
        out[i] = Number.isNaN(cell) ? otherwise : cell
      }
    }
    if (this.#ofTheFeed.length > 0) {
      entries.forEach((entry, row) => {
        const scored = { activity: NO_ACTIVITY, asked: NOTHING_ASKED, ...inFeed(entry, marks) }
        for (const input of this.#ofTheFeed) fill(input, row, input.read(scored))
      })
    }
    const scores = this.#expression.run(count).slice(0, count)
    if (scores.some(Number.isNaN)) this.#countMissing(slots, scores)
    const { ranking } = this
    return { ranking, entries, marks, scores, order: orderOf(scores), changes: this.#cells.changes }
  }
}

function fill({ form, otherwise, cells }: Input<Scored>, row: number, value: unknown): void {
  const cell = cellOf(value, form)
  cells[row] = Number.isNaN(cell) ? otherwise : cell
}
