import assert from 'node:assert/strict'
import { test } from 'node:test'

import { describeExcess, findOverBudget } from './budget.ts'
import { suiteOf } from './suites.ts'

/** @param recorded the CPU seconds of each file, or `undefined` for a file without a record. */
function overBudget(recorded: Record<string, number | undefined>) {
  const files = Object.keys(recorded).map((source) => ({ source, suite: suiteOf(source) }))
  const times = Object.entries(recorded).flatMap(([source, cpuSeconds]) =>
    cpuSeconds === undefined ? [] : [[source, { seconds: 100, cpuSeconds }] as const],
  )
  return findOverBudget(files, new Map(times))
}

test('only a quick file whose recorded CPU time is over the budget is named', () => {
  const found = overBudget({
    'packages/a/test/at-the-budget.test.ts': 1.5,
    'packages/a/test/slow.test.ts': 1.6,
    'packages/a/test/new.test.ts': undefined,
    'packages/a/test/long.full.test.ts': 50,
    'e2e/long.test.ts': 50,
  })
  assert.deepEqual(found.map(describeExcess), [
    'packages/a/test/slow.test.ts is recorded with 1.6 s of CPU, over its budget of 1.5 s. ' +
      'Make it faster, or rename it to *.full.test.ts.',
  ])
})

test('short forms, models, walks and the tests of the manual have a larger budget', () => {
  for (const source of [
    'packages/a/test/power-cuts.test.ts',
    'packages/a/test/jobs.model.test.ts',
    'scripts/python-walk.test.ts',
    'scripts/manual/links.test.ts',
  ]) {
    const full = { 'packages/a/test/power-cuts.full.test.ts': 50 }
    assert.deepEqual(overBudget({ ...full, [source]: 6 }), [])
    assert.deepEqual(overBudget({ ...full, [source]: 6.1 }), [
      { source, cpuSeconds: 6.1, budgetSeconds: 6 },
    ])
  }
})
