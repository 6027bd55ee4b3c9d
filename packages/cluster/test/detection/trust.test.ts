import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Trust } from '../../src/detection/trust.ts'

const MINUTE_MS = 60_000

test('each relapse makes the probation longer, up to an hour, until the failures are forgotten', () => {
  const trust = new Trust()
  let nowMs = 0
  const probationAfter = (trustedMinutes: number): number => {
    const startMs = (nowMs += trustedMinutes * MINUTE_MS)
    trust.failed('a', nowMs)
    assert.equal(trust.probationOf('b', nowMs), undefined)
    while (trust.probationOf('a', nowMs) !== undefined) nowMs += MINUTE_MS
    return (nowMs - startMs) / MINUTE_MS
  }
  assert.deepEqual([0, 0, 14, 0, 0, 15].map(probationAfter), [1, 5, 25, 60, 60, 1])
})

test('a failure that lasts counts once, and its probation begins at its end', () => {
  const trust = new Trust()
  for (let ms = 0; ms <= 100_000; ms += 1_000) trust.failed('a', ms)
  trust.failed('a', 110_000, { sinceMs: 101_000, wasAnswered: true })
  assert.deepEqual(trust.probations(120_000), [
    ['a', { failures: 1, healthyMs: 10_000, leftMs: 50_000 }],
  ])
})

test('delays without a break are one relapse, unless none of them ends in a response', () => {
  for (const wasAnswered of [true, false]) {
    const trust = new Trust()
    for (let sinceMs = 0; sinceMs < MINUTE_MS; sinceMs += 2_000) {
      trust.failed('a', sinceMs + 1_500, { sinceMs, wasAnswered })
    }
    assert.equal(trust.probationOf('a', MINUTE_MS)?.failures, wasAnswered ? 2 : 1)
  }
})
