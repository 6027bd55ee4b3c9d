import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { UNFIT_STANDBYS } from './actions/standbys.ts'
import { runScenario } from './scenario.ts'

test('the guarantees hold when a standby is damaged, frozen, blocked or has a wrong clock', async () => {
  for (let seed = SEED; seed < SEED + 4; seed++) {
    const { violations } = await runScenario(seed, Object.keys(UNFIT_STANDBYS))
    assert.deepEqual(violations, [], `seed ${seed}`)
  }
})
