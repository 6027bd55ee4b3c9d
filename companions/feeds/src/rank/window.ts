// A window is the scores and the order of a feed's newest activities, for one ranking at one time.

import { cellOf, type ColumnExpression, compileColumns, type Input } from '@tsq/expression'

import { isMarked, type Marks } from '../aggregate/marks.ts'
import {
  type ColumnCache,
  type Column,
  NO_ACTIVITY,
  NO_CONTEXT,
  type RankedEntry,
} from './column-cache.ts'
import { type ScoreContext, PER_FEED_VARIABLES, type Scored } from './language.ts'
import { orderOf } from './order.ts'
import type { Ranking } from './ranking.ts'

/** Only this many of a feed's newest activities are ranked. */
export const MAX_RANKED = 1_000

/** The newest activities of a feed, in memory. */
export interface Timeline {
  /** Newest first. */
  readonly entries: readonly RankedEntry[]
  readonly slots: Int32Array
  /** The pulled feeds that are merged into it. */
  readonly pulled: ReadonlySet<string>
  marks: Marks
  /** Cached scores, by ranking and shared inputs. Oldest first. */
  readonly windows: Map<string, Window>
}

/** Immutable, so that later pages keep the order of the first whatever is written meanwhile. */
export interface Window {
  readonly ranking: Ranking
  readonly entries: readonly RankedEntry[]
  readonly marks: Marks
  readonly scores: Float64Array
  /** Indexes into `entries`, highest score first. */
  readonly order: Uint16Array
  /** The value of {@link ColumnCache.changes} when it was scored. */
  readonly changes: number
}

/** Cached windows per timeline. */
const MAX_WINDOWS = 8

/** The score inputs that depend on the feed. */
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
  readonly #cache: ColumnCache
  readonly #expression: ColumnExpression<Scored>
  readonly #shared: readonly Input<Scored>[]
  readonly #fields: readonly { readonly input: Input<Scored>; readonly column: Column }[]
  readonly #columns: readonly Column[]
  readonly #perFeed: readonly Input<Scored>[]

  constructor(ranking: Ranking, cache: ColumnCache) {
    this.ranking = ranking
    this.#cache = cache
    this.#expression = compileColumns(ranking.score, MAX_RANKED)
    const { inputs } = this.#expression
    this.#shared = inputs.filter(({ isShared }) => isShared)
    this.#perFeed = inputs.filter(({ name }) => PER_FEED_VARIABLES.has(name))
    this.#fields = inputs
      .filter((input) => !input.isShared && !PER_FEED_VARIABLES.has(input.name))
      .map((input) => ({ input, column: cache.column(input) }))
    this.#columns = this.#fields.map(({ column }) => column)
  }

  /** Scores the timeline, or returns the cached window if its inputs have not changed. */
  window(timeline: Timeline, context: ScoreContext): Window {
    const { windows, slots } = timeline
    const key = this.#fillShared(context)
    const known = windows.get(key)
    if (known !== undefined && !this.#cache.isChanged(this.#columns, slots, known.changes)) {
      return known
    }
    const window = this.#score(timeline)
    windows.delete(key)
    windows.set(key, window)
    const [oldest] = windows.keys()
    if (windows.size > MAX_WINDOWS) windows.delete(oldest!)
    return window
  }

  /** Fills the inputs that all activities share, and returns them as the window's cache key. */
  #fillShared(context: ScoreContext): string {
    const scored = { activity: NO_ACTIVITY, context }
    for (const input of this.#shared) {
      fill(input, 0, input.read(scored))
      // Turns -0 into 0, because both give the same key.
      input.cells[0]! += 0
    }
    return [this.ranking.name, ...this.#shared.map(({ cells }) => cells[0])].join(' ')
  }

  /** Whether the timeline was recently read with this ranking. */
  isUsedFor({ windows }: Timeline): boolean {
    return windows.values().some(({ ranking }) => ranking === this.ranking)
  }

  #countMissing(slots: Int32Array, scores: Float64Array): void {
    for (const { input, column } of this.#fields) {
      if (!Number.isNaN(input.otherwise)) continue
      const count = slots.reduce((sum, slot, row) => {
        return sum + Number(Number.isNaN(scores[row]!) && Number.isNaN(column.values[slot]!))
      }, 0)
      if (count > 0) this.missing.set(input.name, (this.missing.get(input.name) ?? 0) + count)
    }
  }

  #score({ entries, slots, marks }: Timeline): Window {
    const count = slots.length
    for (const { input, column } of this.#fields) {
      const { cells: out, otherwise } = input
      const { values } = column
      for (let i = 0; i < count; i++) {
        const cell = values[slots[i]!]!
        out[i] = Number.isNaN(cell) ? otherwise : cell
      }
    }
    if (this.#perFeed.length > 0) {
      entries.forEach((entry, row) => {
        const scored = { activity: NO_ACTIVITY, context: NO_CONTEXT, ...inFeed(entry, marks) }
        for (const input of this.#perFeed) fill(input, row, input.read(scored))
      })
    }
    const scores = this.#expression.run(count).slice(0, count)
    if (scores.some(Number.isNaN)) this.#countMissing(slots, scores)
    const { ranking } = this
    return { ranking, entries, marks, scores, order: orderOf(scores), changes: this.#cache.changes }
  }
}

function fill({ form, otherwise, cells }: Input<Scored>, row: number, value: unknown): void {
  const cell = cellOf(value, form)
  cells[row] = Number.isNaN(cell) ? otherwise : cell
}
