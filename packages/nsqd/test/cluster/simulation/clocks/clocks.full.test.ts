import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { ROWS, runWrongClock } from './scenario.ts'

// A sample with every event, which the seed chooses. `../main.ts` runs all rows.
for (const row of ROWS.filter((_, i) => (i + SEED) % 7 === 0)) {
  const direction = row.aheadMs > 0 ? 'ahead' : 'behind'
  test(`the ${row.on}'s clock is two hours ${direction} since ${row.since}, and ${row.event}`, async () => {
    assert.deepEqual(await runWrongClock(SEED, row), [])
  })
}
