import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runIds } from './scenario.ts'

const COUNT = Number(process.env['TSQ_SCENARIOS'] ?? 2)

for (const hasFaults of [false, true]) {
  test(`ids under changing keys act as on one node, in ${COUNT} scenarios ${hasFaults ? 'with' : 'without'} faults`, async () => {
    for (let seed = SEED; seed < SEED + COUNT; seed++)
      assert.deepEqual(await runIds(seed, hasFaults), [], `seed ${seed}`)
  })
}
