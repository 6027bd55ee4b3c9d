import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runRetired } from './scenario.ts'

const COUNT = Number(process.env['TSQ_SCENARIOS'] ?? 6)

test(`a change to one partition keeps each key in order, in ${COUNT} scenarios`, async () => {
  for (let seed = SEED; seed < SEED + COUNT; seed++) {
    assert.deepEqual(await runRetired(seed), [], `seed ${seed}`)
  }
})
