import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runRollback } from './rollback/scenario.ts'
import { runScenario } from './scenario.ts'

test('the guarantees of a partitioned topic hold in a scenario with faults, and in one with a rollback', async () => {
  assert.deepEqual((await runScenario(SEED)).violations, [])
  assert.deepEqual((await runRollback(SEED)).violations, [])
})
