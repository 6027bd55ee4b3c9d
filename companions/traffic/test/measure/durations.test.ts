import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { Durations } from '../../src/measure/durations.ts'

test('quantiles exceed the exact ones by at most 1/16', async () => {
  const duration = fc.double({ min: 0, max: 1e11, noNaN: true }).map(Math.floor)
  await fc.assert(
    fc.property(
      fc.array(duration, { minLength: 1 }),
      fc.double({ min: 0.01, max: 1, noNaN: true }),
      (values, share) => {
        const histogram = new Durations()
        for (const value of values) histogram.recordUs(value)
        const exact = values.toSorted((a, b) => a - b)[Math.ceil(share * values.length) - 1]!
        const shown = histogram.quantile(share)
        assert.ok(
          shown >= Math.floor(exact) && shown <= exact * (1 + 1 / 16) + 1,
          `${shown} for ${exact}`,
        )
        assert.equal(histogram.quantile(1), histogram.max)
      },
    ),
  )
})

test('NaN is ignored, and a negative duration counts as 0', () => {
  const histogram = new Durations()
  histogram.recordUs(NaN)
  assert.equal(histogram.count, 0)
  assert.ok(Number.isNaN(histogram.quantile(0.5)))
  histogram.recordUs(-3)
  assert.equal(histogram.quantile(0.5), 0)
})
