import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runScenario } from './scenario.ts'

const COUNT = Number(process.env['TSQ_SCENARIOS'] ?? 20)

test(`the guarantees of a partitioned topic hold in ${COUNT} scenarios`, async () => {
  let acked = 0
  for (let seed = SEED; seed < SEED + COUNT; seed++) {
    const outcome = await runScenario(seed)
    assert.deepEqual(outcome.violations, [], `seed ${seed}`)
    acked += outcome.acked
  }
  assert.ok(acked > 20 * COUNT)
})
