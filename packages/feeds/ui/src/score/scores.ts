// Scores in the browser, by the code with which the service ranks feeds.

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
import { type Asked, type Scored, scoreLanguage } from '../../../src/rank/language.ts'
import { orderOf } from '../../../src/rank/order.ts'

/** What `simple_gauss` does. */
export interface Decay {
  /** So long nothing decays. */
  readonly offsetDays: number
  /** So much later `decay` is left. */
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
    // In JSON a text is written as in TOML.
    `score = ${JSON.stringify(text)}`,
    ...(/\bsimple_gauss\b/i.test(text) ? [`functions.simple_gauss = ${gauss}`] : []),
  ].join('\n')
}

function askedAt(timeMs: number): Asked {
  return { now: timeMs / 1_000, external: {}, seed: 1 }
}

function scoredOf(post: ShownPost, timeMs: number): Scored {
  return {
    activity: post as unknown as Activity,
    origin: post.origin,
    asked: askedAt(timeMs),
  }
}

export interface Ranked {
  readonly scores: Float64Array
  /** Places of the posts, the highest score first. */
  readonly order: Uint16Array
}

/** Ranks the same posts for one time after another. */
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
    const scored = { activity: NO_ACTIVITY, asked: askedAt(timeMs) }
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

/** What each part of a score comes to. */
export function partsOf(score: Score, post: ShownPost, timeMs: number): Explained {
  return explain(score, scoredOf(post, timeMs))
}
