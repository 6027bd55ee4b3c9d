import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runRates } from './scenario.ts'

test('a cluster keeps to one rate and to hold_until through faults, and delivers everything in order', async () => {
  for (let seed = SEED; seed < SEED + 5; seed++)
    assert.deepEqual((await runRates(seed)).violations, [], `seed ${seed}`)
})

test('a leader that is cut off does not grant itself permits', async () => {
  assert.deepEqual((await runRates(10620328)).violations, [])
})
