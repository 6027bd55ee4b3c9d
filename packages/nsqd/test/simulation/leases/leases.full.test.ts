import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { leaseProblemOf } from './scenario.ts'

test('the invariants of leases hold for the 185 seeds after those of the quick suite', async () => {
  for (let seed = SEED + 15; seed < SEED + 200; seed++) {
    const problem = await leaseProblemOf(seed)
    assert.equal(problem, undefined, problem)
  }
})
