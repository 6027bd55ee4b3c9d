// Computes scores in the browser, with the service's own ranking code.

import {
  cellOf,
  check,
  type Checked,
  compileColumns,
  type ColumnExpression,
  type Explained,
  explain,
} from '@tsq/expression'

import type { Activity } from '../../../src/activity/activity.ts'
import type { ShownPost } from '../../../src/demo/api.ts'
import { decayFunction } from '../../../src/rank/decay.ts'
import { type ScoreContext, type Scored, scoreLanguage } from '../../../src/rank/language.ts'
import { orderOf } from '../../../src/rank/order.ts'

/** The settings of `simple_gauss`. */
export interface Decay {
  /** There is no decay before this age. */
  readonly offsetDays: number
  /** This long after the offset, the value is `decay`. */
  readonly scaleDays: number
  readonly decay: number
}

export const DEFAULT_DECAY: Decay = { offsetDays: 1, scaleDays: 5, decay: 0.3 }

export type Score = Checked<Scored>

/** @throws {ExpressionError} */
export function checkScore(text: string, { offsetDays, scaleDays, decay }: Decay): Score {
  const gauss = decayFunction('simple_gauss', {
    base: 'decay_gauss',
    scale: `${scaleDays}d`,
    offset: `${offsetDays}d`,
    decay,
  })
  return check(text, scoreLanguage(new Map([['simple_gauss', gauss]]), {}))
}

/** The ranking as `tsq feeds` reads it, in TOML. */
export function configurationOf({ text }: Score, { offsetDays, scaleDays, decay }: Decay): string {
  const gauss = `{ base = "decay_gauss", scale = "${scaleDays}d", offset = "${offsetDays}d", decay = ${decay} }`
  return [
    '[[groups]]',
    'name = "timeline"',
    '',
    '[groups.ranking.mine]',
    // A JSON string is also a valid TOML string.
    `score = ${JSON.stringify(text)}`,
    ...(/\bsimple_gauss\b/i.test(text) ? [`functions.simple_gauss = ${gauss}`] : []),
  ].join('\n')
}

function contextAt(timeMs: number): ScoreContext {
  return { now: timeMs / 1_000, external: {}, seed: 1 }
}

function scoredOf(post: ShownPost, timeMs: number): Scored {
  return {
    activity: post as unknown as Activity,
    origin: post.origin,
    context: contextAt(timeMs),
  }
}

export interface Ranked {
  readonly scores: Float64Array
  /** Indexes of the posts, highest score first. */
  readonly order: Uint16Array
}

/** Ranks a fixed list of posts at different times. */
export class Ranker {
  readonly #expression: ColumnExpression<Scored>
  readonly #count: number

  constructor(score: Score, posts: readonly ShownPost[]) {
    this.#expression = compileColumns(score, Math.max(1, posts.length))
    this.#count = posts.length
    for (const input of this.#expression.inputs.filter(({ isShared }) => !isShared)) {
      posts.forEach((post, row) => {
        const cell = cellOf(input.read(scoredOf(post, 0)), input.form)
        input.cells[row] = Number.isNaN(cell) ? input.otherwise : cell
      })
    }
  }

  scoresAt(timeMs: number): Float64Array {
    const scored = { activity: NO_ACTIVITY, context: contextAt(timeMs) }
    for (const input of this.#expression.inputs.filter(({ isShared }) => isShared)) {
      const cell = cellOf(input.read(scored), input.form)
      input.cells[0] = Number.isNaN(cell) ? input.otherwise : cell
    }
    return this.#expression.run(this.#count).slice(0, this.#count)
  }

  at(timeMs: number): Ranked {
    const scores = this.scoresAt(timeMs)
    return { scores, order: orderOf(scores) }
  }
}

const NO_ACTIVITY: Activity = { id: '', actor: '', verb: '', object: '', time: '' }

/** The value of each subexpression of a score. */
export function partsOf(score: Score, post: ShownPost, timeMs: number): Explained {
  return explain(score, scoredOf(post, timeMs))
}
