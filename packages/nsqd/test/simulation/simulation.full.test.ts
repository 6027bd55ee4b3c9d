import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { problemOf } from './report.ts'
import { scenarioOf } from './scenario.ts'

test('the invariants hold for the 800 seeds after those of the quick suite', async () => {
  for (let seed = SEED + 200; seed < SEED + 1_000; seed++) {
    const problem = await problemOf(scenarioOf(seed))
    assert.equal(problem, undefined, problem)
  }
})
