import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { enumeratePowerCuts } from './power-cuts.ts'

// The strides are primes, so that every kind of cut gets its turn.
for (const [level, latencyMs, stride] of [
  ['write', 50, 11],
  ['fsync', 5, 37],
] as const) {
  test(`no power cut loses what was synced, wherever it has moved (--ack-after=${level})`, async () => {
    const isChosen = (state: number): boolean => (state + SEED) % stride === 0
    assert.ok((await enumeratePowerCuts(level, latencyMs, isChosen)) > 1_000 / stride)
  })
}
