import assert from 'node:assert/strict'
import { test } from 'node:test'

import { delayMsOf, holdMsOf, retryAfterMsOf } from '../src/arguments/delay.ts'

const NOW_MS = Date.parse('2026-11-06T08:00:00Z')
const TIMESTAMP = { code: 'ERR_DELAY', message: /it is a timestamp/ }

test('a hold or a postponement takes every form of Retry-After', () => {
  const forms = [
    '120',
    ' 120 ',
    'Fri, 06 Nov 2026 08:02:00 GMT',
    'Friday, 06-Nov-26 08:02:00 GMT',
    'Fri Nov  6 08:02:00 2026',
    '2m',
    120_000,
  ]
  for (const read of [holdMsOf, retryAfterMsOf]) {
    for (const form of forms) assert.equal(read(form, NOW_MS), 120_000, String(form))
    assert.equal(read('Thu, 05 Nov 2026 08:00:00 GMT', NOW_MS), 0)
    for (const invalid of ['', 'soon', 'Fri, 66 Nov 2026 08:02:00 GMT', NaN])
      assert.throws(() => read(invalid, NOW_MS), { code: 'ERR_DELAY' })
  }
  assert.throws(() => delayMsOf('120', NOW_MS), { code: 'ERR_DELAY' })
})

test('a timestamp is refused, and a long delay is not', () => {
  const [ms, seconds] = [NOW_MS + 60_000, NOW_MS / 1_000 + 60]
  for (const read of [delayMsOf, retryAfterMsOf, holdMsOf]) {
    assert.throws(() => read(ms, NOW_MS), TIMESTAMP)
    for (const days of [21, 3_650, 36_500])
      assert.equal(read(days * 86_400_000, NOW_MS), days * 86_400_000)
    assert.equal(read(5_000, 0), 5_000)
  }
  for (const delay of [seconds, String(seconds), String(ms)])
    assert.throws(() => holdMsOf(delay, NOW_MS), TIMESTAMP)
  assert.equal(delayMsOf(seconds, NOW_MS), seconds)
  assert.throws(() => holdMsOf(9e15, NOW_MS), /too long/)
})

test('a hold of three weeks also works on the day whose Unix time it equals', () => {
  const ms = 21 * 86_400_000
  assert.equal(holdMsOf(ms, ms * 1_000), ms)
})
