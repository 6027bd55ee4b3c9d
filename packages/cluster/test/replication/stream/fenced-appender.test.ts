import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { play } from './fenced-appender.schedules.ts'

test('the next owner reads everything that was acknowledged, in a few schedules of two writers', async () => {
  const outcomes = new Set<string>()
  for (let seed = SEED; seed < SEED + 200; seed++) outcomes.add(await play(seed))
  assert.deepEqual(outcomes, new Set(['taken', 'kept']))
})
