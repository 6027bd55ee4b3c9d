import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runUpgrade } from './scenario.ts'

/** Each kind of topic meets each kind of upgrade once in 15 seeds. */
const COUNT = Number(process.env['TSQ_SCENARIOS'] ?? 15)

test(`the streams of nodes move into shards by themselves, in ${COUNT} scenarios`, async () => {
  for (let seed = SEED; seed < SEED + COUNT; seed++) {
    assert.deepEqual(await runUpgrade(seed), [], `seed ${seed}`)
  }
})
