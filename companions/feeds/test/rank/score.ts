import assert from 'node:assert/strict'

import { cellOf, compile, compileColumns } from '@tsq/expression'

import type { Activity } from '../../src/activity/activity.ts'
import { type ScoreContext, type Scored, scoreLanguage } from '../../src/rank/language.ts'
import { parseRanking } from '../../src/rank/ranking.ts'

export const NOW = 1_782_907_200 // 2026-07-01T12:00:00

export function activity(fields: Readonly<Record<string, unknown>> = {}): Activity {
  return {
    id: '64b5f9a2-7f00-8001-8123-456789abcdef',
    actor: 'User:1',
    verb: 'post',
    object: 'Photo:1',
    time: '2026-07-01T12:00:00.000000',
    ...fields,
  }
}

/** An activity that is `days` old. */
export function daysAgo(days: number, fields: Readonly<Record<string, unknown>> = {}): Activity {
  const at = new Date((NOW - days * 86_400) * 1_000)
  return activity({ time: at.toISOString().slice(0, -1), ...fields })
}

interface Method {
  readonly score: string
  readonly defaults?: unknown
  readonly functions?: unknown
}

/** Scores an activity, and asserts that scalar and columnar evaluation agree. */
export function score(
  method: string | Method,
  given: Activity = activity(),
  context: Partial<ScoreContext> = {},
): number {
  const settings = typeof method === 'string' ? { score: method } : method
  const checked = parseRanking('test', settings).score
  const scored: Scored = {
    activity: given,
    context: { now: NOW, external: {}, seed: 7, ...context },
  }
  const { inputs, run } = compileColumns(checked, 2)
  for (const { read, form, otherwise, cells } of inputs) {
    const cell = cellOf(read(scored), form)
    cells.fill(Number.isNaN(cell) ? otherwise : cell)
  }
  const [first, second] = run(2)
  assert.ok(Object.is(first, second))
  if (typeof method === 'string') {
    const scalar = compile(method, scoreLanguage(new Map(), {})).evaluate(scored)
    assert.ok(Object.is(scalar, first), `${scalar} as a scalar, ${first} in columns`)
  }
  return first!
}
