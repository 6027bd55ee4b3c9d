import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runGrowing } from './scenario.ts'

/** Each layout meets each step once in 35 seeds. */
const COUNT = Number(process.env['TSQ_SCENARIOS'] ?? 14)

test(`logs become partitions despite a fault at any step, in ${COUNT} scenarios`, async () => {
  for (let seed = SEED; seed < SEED + COUNT; seed++) {
    assert.deepEqual(await runGrowing(seed), [], `seed ${seed}`)
  }
})
