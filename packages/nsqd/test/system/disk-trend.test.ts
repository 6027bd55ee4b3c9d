import assert from 'node:assert/strict'
import { test } from 'node:test'

import { DiskTrend } from '../../src/system/disk-trend.ts'

function rateAfter(endMs: number, usedAt: (ms: number) => number): number {
  const trend = new DiskTrend()
  for (let ms = 0; ms <= endMs; ms += 2_000) trend.add(ms, 1e12 - usedAt(ms))
  return trend.bytesPerMs
}

test('steady growth is a trend, also after a long idle time', () => {
  assert.equal(
    rateAfter(60_000, (ms) => 3 * ms),
    3,
  )
  assert.equal(
    rateAfter(4_200_000, (ms) => 3 * Math.max(ms - 3_600_000, 0)),
    3,
  )
})

test('a short history, a burst and growth that has ended are not', () => {
  assert.equal(
    rateAfter(20_000, (ms) => 3 * ms),
    0,
  )
  assert.equal(
    rateAfter(600_000, (ms) => (ms > 500_000 ? 1e9 : 0)),
    0,
  )
  assert.equal(
    rateAfter(600_000, (ms) => Math.min(ms, 250_000)),
    0,
  )
})
