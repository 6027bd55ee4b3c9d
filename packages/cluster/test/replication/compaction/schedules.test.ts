import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { play } from './schedules.ts'

test('the next owner finds everything that was acknowledged, in a few schedules of compaction', async () => {
  for (let seed = SEED; seed < SEED + 5; seed++)
    assert.equal(await play(seed), undefined, `seed ${seed}`)
})
