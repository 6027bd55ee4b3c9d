import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { doubtsOf, timetableOf } from '../../src/schedules/definition.ts'
import { cronTimetable, dueTimes, remembering } from '../../src/schedules/timetable.ts'

const timesOf = (cron: string) => dueTimes(timetableOf({ cron }), Date.UTC(2027, 0), 12)

test('zones that changed their clocks in 2026 are right on every supported Node', () => {
  const hours = {
    'America/Vancouver': 16,
    'Canada/Pacific': 16,
    'America/Edmonton': 15,
    'Africa/Casablanca': 9,
  }
  for (const [zone, hour] of Object.entries(hours)) {
    const dueMs = timetableOf({ cron: '0 9 15 12 *', zone })(Date.UTC(2026, 11, 1))
    assert.equal(dueMs, Date.UTC(2026, 11, 15, hour), zone)
  }
})

test('a timetable gives the same answers when it remembers them', () => {
  const random = new Random(SEED)
  const plain = cronTimetable('30 2,14 * * *', 'Europe/Berlin')
  const shared = remembering(plain)
  for (let i = 0; i < 500; i++) {
    const afterMs =
      Date.UTC(2027, 2, 22) + random.below(24 * 28) * 1_800_000 + random.between(-1, 1)
    assert.equal(shared(afterMs), plain(afterMs))
  }
})

test('a pattern with both day fields gets a warning, whose advice requires both', () => {
  const [doubt] = doubtsOf({ cron: '0 9 1-7 * mon' })
  assert.match(doubt!.text, /Celery requires both.*"0 9 1-7 \* \+mon".*mon#1/)
  assert.deepEqual(timesOf('0 9 1-7 * +mon'), timesOf('0 9 * * mon#1'))
  assert.deepEqual(doubtsOf({ cron: '0 9 1-7 * +mon' }), [])
})
