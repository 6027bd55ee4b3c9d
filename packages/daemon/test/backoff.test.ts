import assert from 'node:assert/strict'
import { test } from 'node:test'

import { backoffMs } from '../src/backoff.ts'

test('the delay doubles with each retry, up to the maximum', () => {
  const delays = [0, 1, 2, 3, 4].map((retries) =>
    backoffMs({ firstMs: 250, maxMs: 1_500 }, retries),
  )
  assert.deepEqual(delays, [250, 500, 1_000, 1_500, 1_500])
})

test('the maximum holds for a first delay above it, and after any number of retries', () => {
  assert.equal(backoffMs({ firstMs: 90_000, maxMs: 60_000 }, 0), 60_000)
  assert.equal(backoffMs({ firstMs: 250, maxMs: 60_000 }, Number.MAX_SAFE_INTEGER), 60_000)
})

test('without a maximum the delay keeps doubling', () => {
  assert.equal(backoffMs({ firstMs: 250 }, 12), 1_024_000)
})
