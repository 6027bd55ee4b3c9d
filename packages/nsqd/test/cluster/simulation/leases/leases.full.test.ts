import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runLeases } from './scenario.ts'

const COUNT = Number(process.env['TSQ_SCENARIOS'] ?? 6)

test(`planned events repeat no job and pause no channel, in ${COUNT} scenarios`, async () => {
  for (let seed = SEED; seed < SEED + COUNT; seed++) {
    const { violations, acked } = await runLeases(seed, true)
    assert.deepEqual(violations, [], `seed ${seed}`)
    assert.ok(acked > 20)
  }
})

test('faults lose no leased job and skip none', async () => {
  for (let seed = SEED; seed < SEED + COUNT / 3; seed++) {
    assert.deepEqual((await runLeases(seed, false)).violations, [], `seed ${seed}`)
  }
})
