import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { leaseProblemOf } from './scenario.ts'

test('the invariants of leases hold for the 115 seeds after those of the quick suite', async () => {
  for (let seed = SEED + 5; seed < SEED + 120; seed++) {
    const problem = await leaseProblemOf(seed)
    assert.equal(problem, undefined, problem)
  }
})
