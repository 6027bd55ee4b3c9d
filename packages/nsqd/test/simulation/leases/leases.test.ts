import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { leaseProblemOf, leaseScenarioOf, simulateLeases } from './scenario.ts'

test('leased jobs run once, in order and with one attempt through planned events', async () => {
  for (let seed = SEED; seed < SEED + 5; seed++) {
    const problem = await leaseProblemOf(seed)
    assert.equal(problem, undefined, problem)
  }
})

test('a seed produces the same result each time', async () => {
  const outcome = await simulateLeases(leaseScenarioOf(1))
  assert.deepEqual(await simulateLeases(leaseScenarioOf(1)), outcome)
  assert.ok(outcome.runCount > 0)
})
