import assert from 'node:assert/strict'
import { test } from 'node:test'

import { fuzzCaptures } from './captures.ts'

const TIMES = 5_000

test('damaged captures are read to their end, or refused with a reason', () => {
  const { read, refused } = fuzzCaptures(1, TIMES)
  assert.ok(read > TIMES / 8 && refused > TIMES / 40, `${read} read, ${refused} refused`)
})
