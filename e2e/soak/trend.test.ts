import assert from 'node:assert/strict'
import { test } from 'node:test'

import { trendOf } from './trend.ts'

test('growth is distinguished from noise', () => {
  const minutes = Array.from({ length: 60 }, (_, minute) => minute)
  const growing = trendOf(minutes.map((minute) => [minute * 60, 100 + minute]))
  assert.ok(Math.abs(growing.anHour - 60) < 1e-9)
  assert.deepEqual([growing.before, growing.after], [115, 145])
  const varying = trendOf(minutes.map((minute) => [minute * 60, 100 + (minute % 2)]))
  assert.ok(Math.abs(varying.anHour) < 0.1)
})
