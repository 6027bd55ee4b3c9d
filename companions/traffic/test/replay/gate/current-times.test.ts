import assert from 'node:assert/strict'
import { test } from 'node:test'

import { withoutCurrentTimes } from '../../../src/replay/baseline/current-times.ts'

const HOUR_MS = 3_600_000
const iso = (ms: number) => new Date(ms).toISOString().slice(0, 19)
const SPELLINGS: readonly ((ms: number) => string)[] = [
  iso,
  (ms) => iso(ms).replaceAll(':', '-'),
  (ms) => iso(ms).replaceAll(/\D/g, '-'),
  (ms) => iso(ms).replaceAll(/\D/g, ''),
  (ms) => iso(ms).replace(/-(..)-(..)T(..):(..):(..)/, '年$1月$2日 $3時$4分$5秒'),
  (ms) => iso(ms).replace(/..(..)-(..)-(..)T(..):(..):(..)/, '$3.$2.$1 $4h$5m$6s'),
  (ms) => `${iso(ms)}+01:00`,
]

/** The times at which the end of the date and the hour, read as a clock, show the current time too. */
function* awkwardTimes() {
  for (const month of [0, 10]) {
    for (const day of [1, 8, 17, 28]) {
      for (let hour = 0; hour < 23; hour++) {
        yield Date.UTC(2027, month, day, hour, day, hour + 1)
        yield Date.UTC(2027, month, day, hour, hour, hour + 1)
        yield Date.UTC(2027, month, day, hour, 27, hour + 1)
      }
    }
  }
}

function isNoise(baseline: string, replayed: string, nowMs: number) {
  const clock = { nowMs, slackMs: 2_000 }
  return withoutCurrentTimes(baseline, replayed, clock, () => false) === baseline
}

test('a date is not taken for the clock that follows it', () => {
  for (const nowMs of awkwardTimes()) {
    for (const spell of SPELLINGS) {
      const baseline = spell(nowMs)
      assert.ok(isNoise(baseline, spell(nowMs - 1_000), nowMs), `a second before ${baseline}`)
      assert.ok(!isNoise(baseline, spell(nowMs + HOUR_MS), nowMs), `an hour after ${baseline}`)
    }
  }
})

test('a stored time without seconds that is an hour off is a difference', () => {
  const nowMs = Date.UTC(2027, 0, 8, 17, 8, 17)
  assert.ok(!isNoise('2027-01-08 17:30', '2027-01-08 18:30', nowMs))
})
