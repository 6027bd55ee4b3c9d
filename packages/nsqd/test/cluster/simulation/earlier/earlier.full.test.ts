import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { runEarlierMessages } from './scenario.ts'

const COUNT = Number(process.env['TSQ_SCENARIOS'] ?? 10)

test(`messages from before the partitions reach one address in order, in ${COUNT} scenarios`, async () => {
  for (let seed = SEED; seed < SEED + COUNT; seed++) {
    assert.deepEqual((await runEarlierMessages(seed)).violations, [], `seed ${seed}`)
  }
})
