import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { ALL_CASES, runSteps } from './steps.ts'

const MIN_SCENARIOS = Number(process.env['TSQ_MODEL_RUNS'] ?? 20)
/** The rarest case occurs in about one of ten scenarios. */
const MAX_SCENARIOS = MIN_SCENARIOS + 300

test('no kill, power cut or failing call in any step of compaction loses a message', () => {
  const missing = new Set(ALL_CASES)
  for (let i = 0; i < MIN_SCENARIOS || (missing.size > 0 && i < MAX_SCENARIOS); i++) {
    for (const checked of runSteps(SEED + i)) missing.delete(checked)
  }
  assert.deepEqual([...missing], [], 'every fault was tried in every step')
})
