import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runScenario } from './scenario.ts'

test('every due time is stored once in one scenario', async () => {
  const { violations, runs } = await runScenario(SEED)
  assert.deepEqual(violations, [])
  assert.ok(runs > 60)
})
