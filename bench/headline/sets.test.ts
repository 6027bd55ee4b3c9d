import assert from 'node:assert/strict'
import { test } from 'node:test'

import { describeSets, type MeasuredSet } from './sets.ts'

function setOf(tsq: number[], memory: number[], disk: number[], conditions = 'same'): MeasuredSet {
  const rates = { tsq, 'NSQ in memory': memory, 'NSQ with default flags': disk }
  return { date: 'today', conditions, rates: { Publish: rates } }
}

test('ratios are taken within a set, and ranges over the medians of the sets', () => {
  const slow = setOf([900, 1_000, 5_000], [1_000], [500])
  const fast = setOf([3_600], [4_000], [500])
  assert.equal(
    describeSets([slow, fast]).split('\n').at(-2),
    '| Publish | 2 | 1,000–3,600 | 1,000–4,000 | 500 | 0.90–1.00 | 2.00–7.20 |',
  )
})

test('sets with different conditions are not combined', () => {
  const sets = [setOf([1], [1], [1], '5 s'), setOf([1], [1], [1], '1 s')]
  assert.throws(() => describeSets(sets), /different conditions:\n5 s\n1 s/)
})
