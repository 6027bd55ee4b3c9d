import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import {
  formatDuration,
  formatSize,
  formatTime,
  parseBoolean,
  parseCount,
  parseInteger,
  parseNumber,
  parseDuration,
  parseSize,
  parseTime,
  withLocalZone,
} from '../src/values/index.ts'

const SEEDED = { seed: 1 }
const HOUR = 3_600_000

function check<T>(
  parse: (text: string) => T | undefined,
  valid: Record<string, T>,
  invalid: string,
) {
  for (const [text, value] of Object.entries(valid)) {
    assert.equal(parse(text), value, text)
    assert.equal(parse(`\ufeff ${text}\r\n`), value, text)
  }
  for (const text of ['', ...invalid.split('|')]) assert.equal(parse(text), undefined, text)
}

test('durations', () => {
  check(
    parseDuration,
    {
      0: 0,
      '1w': 168 * HOUR,
      '7D': 168 * HOUR,
      '30min': HOUR / 2,
      '1 hour 30 minutes': 1.5 * HOUR,
      '-1.5h': -1.5 * HOUR,
      '.5s': 500,
      '100µs': 0.1,
    },
    '3600|1M|1mo|1y|1h30|1,5h|1 000s|s|.s|1e3s|--1s|1h-1m|20000w',
  )
  assert.deepEqual([3_600, 10_000, 1.5 * HOUR, 100].map(formatDuration), [
    '3.6s',
    '10s',
    '1h30m',
    '100ms',
  ])
})

test('a formatted duration parses to the same value', async () => {
  await fc.assert(
    fc.property(
      fc.integer({ min: -9e12, max: 9e12 }),
      (ms) => parseDuration(formatDuration(ms)) === ms,
    ),
    SEEDED,
  )
})

test('sizes', () => {
  check(
    parseSize,
    {
      512: 512,
      '512 B': 512,
      '50gb': 50 * 2 ** 30,
      '50GiB': 50 * 2 ** 30,
      '1Gi': 2 ** 30,
      '100M': 100 * 2 ** 20,
      '1.5 kB': 1536,
    },
    '10.000|10.000B|1,5GB|1.5|-1KB|GB|B|1iB|1Gbit|9999PB',
  )
  assert.deepEqual([512, 1536, 2 ** 20 - 1].map(formatSize), ['512 B', '1.5 KiB', '1 MiB'])
})

test('a formatted size parses to within its rounding', async () => {
  await fc.assert(
    fc.property(fc.nat(1e6), fc.nat(30), (digits, shift) => {
      const bytes = digits * 2 ** shift
      return Math.abs(parseSize(formatSize(bytes))! - bytes) <= bytes * 0.05
    }),
    SEEDED,
  )
})

test('booleans and counts', () => {
  check(
    parseBoolean,
    { True: true, ON: true, yes: true, 1: true, off: false, F: false, No: false },
    '2|maybe|tru',
  )
  check(
    parseCount,
    { 0: 0, '010': 10, '10_000': 10_000, '10.0': 10 },
    '10.000|10,000|1.5|-1|1e3|0x10|10k|9007199254740993',
  )
})

test('numbers and integers', async () => {
  check(
    parseNumber,
    { '-1.5': -1.5, '+.5': 0.5, '0.500': 0.5, '-0.0': 0 },
    '1.500|-2.000|1,5|.|1.|--1',
  )
  check(parseInteger, { '-1.0': -1, ' +1 ': 1, '-1_000': -1_000 }, '-1.5|-1.000|-|Infinity')
  await fc.assert(
    fc.property(
      fc.integer(),
      fc.constantFrom(0, 1, 2, 6),
      (value, digits) => parseInteger(value.toFixed(digits)) === value,
    ),
    SEEDED,
  )
})

test('a count with locale separators is never misread', async () => {
  await fc.assert(
    fc.property(fc.nat(2_000), fc.constantFrom('de', 'en', 'fr', 'de-CH'), (thousands, locale) => {
      const count = thousands * 1_000
      return [count, undefined].includes(parseCount(count.toLocaleString(locale)))
    }),
    SEEDED,
  )
})

test('times', () => {
  process.env['TZ'] = 'Europe/Berlin'
  const at = Date.UTC(2026, 0, 31, 6)
  check(
    (text) => parseTime(text, at),
    {
      '2026-01-31': at - 7 * HOUR,
      '2026-01-31 7:00': at,
      '2026-01-31 7:00 PM': at + 12 * HOUR,
      '2026-01-31T06:00:00.123456Z': at + 123,
      '2026-01-31T11:30+05:30': at,
      '2026-01-31 07:00:00 +0100 CET': at,
      '2026-01-31 07:00:00+01': at,
      '2026-01-31 01:00 EST': at,
      '2024-02-29 UTC': Date.UTC(2024, 1, 29),
      now: at,
      '2h': at - 2 * HOUR,
      '2 hours ago': at - 2 * HOUR,
    },
    '2026-02-30|2026-02-29T07:00Z|2026-13-01|2026-01-31T25:00|2026-01-31 07:00 IST|2026-01-31-07:00|01/02/2026|0|-2h|1M',
  )
  assert.equal(parseTime('2h'), undefined)
  assert.equal(formatTime(at), '2026-01-31T07:00:00+01:00')
})

test('only a time without a zone gets the local one', () => {
  process.env['TZ'] = 'America/Los_Angeles'
  assert.equal(withLocalZone(' 2026-01-31  7:00 PM'), '2026-01-31T19:00:00-08:00')
  assert.equal(withLocalZone('2026-07-31'), '2026-07-31T00:00:00-07:00')
  for (const text of ['2026-01-31T07:00Z', '2026-01-31 07:00 EST', '2026-02-30', '2h', 'off'])
    assert.equal(withLocalZone(text), text)
})

test('a formatted time parses to the same instant in every zone', async () => {
  for (const zone of ['UTC', 'America/St_Johns', 'Asia/Kathmandu', 'Europe/Berlin']) {
    process.env['TZ'] = zone
    await fc.assert(
      fc.property(fc.integer({ min: 0, max: 4e12 }), (ms) => parseTime(formatTime(ms)) === ms),
      SEEDED,
    )
  }
})

test('no input makes a parser throw or return NaN', async () => {
  const unit = fc.constantFrom(...'0|19|.|,|_|-|+| |:|T|Z|h|ms|kb|2026-01-31|07:00'.split('|'))
  await fc.assert(
    fc.property(fc.string({ unit, maxLength: 6 }), (text) =>
      [parseCount(text), parseDuration(text), parseSize(text), parseTime(text, 0)].every(
        (value) => value === undefined || Number.isFinite(value),
      ),
    ),
    { ...SEEDED, numRuns: 2_000 },
  )
})
