import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { parseActivity } from '../../src/activity/activity.ts'
import { activityId, isId, Stamps } from '../../src/activity/ids.ts'
import { DEFAULT_LIMITS } from '../../src/limits.ts'
import { formatTime, parseTime } from '../../src/activity/time.ts'

const RUN = { actor: 'user:eric', verb: 'run', object: 'exercise:42' }
const NOW_MS = Date.parse('2026-07-01T12:00:00Z')
const parse = (given: unknown): ReturnType<typeof parseActivity> =>
  parseActivity(given, { ...DEFAULT_LIMITS, depth: 5 }, NOW_MS)

test('an activity gets an id and a time, and keeps custom fields', () => {
  const { id, ...rest } = parse({
    ...RUN,
    distance: 5,
    shoes: { brand: 'x' },
    id: 'mine',
    target: null,
  })
  assert.ok(isId(id))
  const time = '2026-07-01T12:00:00.000000'
  assert.deepEqual(rest, { ...RUN, time, distance: 5, shoes: { brand: 'x' } })
})

test('the same foreign id and time make the same id, and nothing else does', () => {
  const one = { ...RUN, foreign_id: 'run:1', time: '2026-07-01T12:00:00' }
  assert.equal(parse(one).id, parse({ ...one, distance: 5, time: '2026-07-01T12:00:00.0Z' }).id)
  assert.notEqual(parse(one).id, parse({ ...one, foreign_id: 'run:2' }).id)
  assert.notEqual(parse(one).id, parse({ ...one, time: '2026-07-01T12:00:00.000001' }).id)
  assert.notEqual(parse(RUN).id, parse(RUN).id)
})

test('ids sort by time', async () => {
  const micros = fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER })
  await fc.assert(
    fc.property(micros, micros, (one, other) => {
      fc.pre(one !== other)
      assert.equal(activityId(one, undefined) < activityId(other, 'x'), one < other)
      assert.ok(isId(activityId(one, 'x')))
    }),
  )
})

const written = (text: string): string => formatTime(parseTime(text)!)

test('times are read with and without a zone, and written without', () => {
  assert.equal(written('2026-07-01T12:00:00.123456'), '2026-07-01T12:00:00.123456')
  assert.equal(written('2026-07-01T12:00:00.5Z'), '2026-07-01T12:00:00.500000')
  assert.equal(written('2026-07-01T14:00+02:00'), '2026-07-01T12:00:00.000000')
  assert.equal(written('2026-07-01 12:00:00.25+00'), '2026-07-01T12:00:00.250000')
  assert.equal(written('2026-07-01 07:00:00-05'), '2026-07-01T12:00:00.000000')
  assert.equal(written('2026-07-01 17:30:00 +0530'), '2026-07-01T12:00:00.000000')
  assert.equal(written('2026-07-01 12:00:00 UTC'), '2026-07-01T12:00:00.000000')
  assert.equal(written('2026-07-01'), '2026-07-01T00:00:00.000000')
  const wrong = [
    '',
    'yesterday',
    '2026-13-01',
    '2026-02-30',
    '2026-07-01-05',
    '2026-07-01T12:00+25',
    '2026-07-01T25:00',
    '1969-12-31',
    '9999-01-01',
    '1',
  ]
  assert.deepEqual(
    wrong.map(parseTime),
    wrong.map(() => undefined),
  )
})

test('stamps increase even if the clock stalls or goes back', () => {
  const times = [5, 5, 5, 3, 6]
  const stamps = new Stamps(() => times.shift()!)
  const made = Array.from({ length: 5 }, () => stamps.next())
  assert.deepEqual(made.toSorted(), made)
  assert.equal(new Set(made).size, 5)
})

test('an invalid activity gets an error with the value and the limit', () => {
  const nested = { a: { b: { c: { d: { e: {} } } } } }
  const cases: [unknown, RegExp][] = [
    ['run', /an activity must be an object, not "run"/],
    [{ verb: 'run', object: 'x' }, /actor is required/],
    [{ ...RUN, verb: '' }, /verb is required/],
    [{ ...RUN, object: [1] }, /object must be a string, not \[1\]/],
    [{ ...RUN, time: 'noon' }, /invalid time "noon"/],
    [{ ...RUN, to: 'user:1' }, /to must be a list/],
    [{ ...RUN, to: ['user'] }, /invalid feed id "user"/],
    [
      { ...RUN, to: Array.from({ length: 101 }, (_, at) => `a:${at}`) },
      /too many feeds in to: 101, the limit is 100/,
    ],
    [{ ...RUN, nested }, /nested is nested deeper than 5/],
    [{ ...RUN, text: 'x'.repeat(10_240) }, /activity too large: \d+ bytes, the limit is 10240/],
    [
      { ...RUN, ...Object.fromEntries(Array.from({ length: 101 }, (_, at) => [`f${at}`, 1])) },
      /too many custom fields: 101, the limit is 100/,
    ],
  ]
  for (const [given, message] of cases) {
    assert.throws(() => parse(given), { name: 'FeedError', code: 4, status: 400, message })
  }
  assert.doesNotThrow(() => parse({ ...RUN, nested: nested.a }))
})
