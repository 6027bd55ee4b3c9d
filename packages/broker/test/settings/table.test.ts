import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { Setting } from '../../src/settings/values/kinds.ts'
import { channelTable, topicTable } from '../../src/settings/table.ts'

const LIMITS = { maxReqTimeoutMs: 3_600_000 }
const rows: readonly Setting<unknown>[] = [
  ...Object.values(topicTable),
  ...Object.values(channelTable),
]

/** Parses a value and returns its canonical form; undefined if it is invalid. */
function rewritten(name: string, written: unknown): unknown {
  const row = rows.find((each) => each.name === name)!
  const value = row.read(written, LIMITS)
  return value === undefined ? undefined : row.write(value)
}

test('values are accepted in their JSON, TOML and command-line forms', () => {
  const cases: readonly [string, unknown, unknown][] = [
    ['dedupe_for', '300s', '5m'],
    ['dedupe_for', 300_000n, '5m'],
    ['dedupe_for', '24h', '1d'],
    ['retain_for', '0', 0],
    ['retain_for', '1.5h', '90m'],
    ['retain_bytes', '1024MB', '1GB'],
    ['retain_bytes', 1_048_577, '1024.0009765625KB'],
    ['dedupe_count', '2000', 2_000],
    ['trace_headers', true, 'yes'],
    ['order_by', 'json:/customer/id', 'json:/customer/id'],
    ['max_attempts', 5n, 5],
    ['retry', '1000ms..600s', '1s..10m'],
    ['retry', 'off', 'off'],
    ['ttl', '30s', '30s'],
    ['ttl', 'off', 'off'],
    ['max_depth', '1000000', 1_000_000],
    ['max_depth', '20GB', '20GB'],
    ['max_depth', '0', 0],
    ['when_full', 'drop_oldest', 'drop_oldest'],
    ['rate', '0.1', 0.1],
    ['rate', '1.125', 1.125],
    ['rate', 'off', 0],
    ['dedupe_for', '5 minutes', '5m'],
    ['retain_for', '1w', '7d'],
    ['retain_for', false, 0],
    ['retain_bytes', '50gb', '50GB'],
    ['max_depth', '1.5 GiB', '1536MB'],
    ['max_depth', '10_000', 10_000],
    ['max_depth', '10.0', 10],
    ['max_depth', '1B', '0.0009765625KB'],
    ['trace_headers', 'true', 'yes'],
    ['count_requeues', 'OFF', 'no'],
    ['order_by', false, 'off'],
    ['when_full', 'drop-oldest', 'drop_oldest'],
    ['retry', '1s .. 10min', '1s..10m'],
    ['retry', '1s...12m', '1s..12m'],
    ['retry', '1s....12m', '1s..12m'],
    ['retry', '1s.. .12m', '1s..12m'],
    ['retry', '1s ... 12m', '1s..12m'],
    ['retry', '1s…12m', '1s..12m'],
    ['retry', '.5s..0.5h', '500ms..30m'],
  ]
  for (const [name, written, expected] of cases) {
    const found = rewritten(name, written)
    assert.equal(found, expected, `${name}=${String(written)}`)
    assert.equal(rewritten(name, found), found, `${name} again`)
  }
})

test('values that are out of range or of the wrong type are refused', () => {
  const cases: readonly [string, unknown][] = [
    ['dedupe_by', 'customer'],
    ['dedupe_for', '999ms'],
    ['dedupe_for', '25h'],
    ['dedupe_for', 0],
    ['dedupe_for', '300000'],
    ['dedupe_for', 1.5],
    ['dedupe_count', 1_000.5],
    ['retain_for', '3651d'],
    ['retain_bytes', '1KB'],
    ['retain_bytes', -1],
    ['trace_headers', 2],
    ['max_depth', '10.000'],
    ['max_depth', '10,000'],
    ['max_depth', '10k'],
    ['max_attempts', '1.000'],
    ['rate', '1.500'],
    ['retain_for', '100us'],
    ['retain_for', '-1d'],
    ['retry', '1s..2s..x'],
    ['ttl', 0],
    ['order_by', 'json:'],
    ['order_by', 'json:customer'],
    ['order_by', 'json:/a~2'],
    ['order_by', 'json:/1/2/3/4/5/6/7/8/9'],
    ['order_by', `json:/${'x'.repeat(256)}`],
    ['max_attempts', 65_536],
    ['max_attempts', -1],
    ['retry', '1s'],
    ['retry', '9ms..1s'],
    ['retry', '2s..1s'],
    ['retry', '1s..61m'],
    ['retry', '1s..2s..3s'],
    ['ttl', '9ms'],
    ['max_depth', '0KB'],
    ['max_depth', 1.5],
    ['max_depth', [5]],
    ['when_full', 'drop'],
    ['rate', 0.01],
    ['rate', Number.NaN],
  ]
  for (const [name, written] of cases) {
    assert.equal(rewritten(name, written), undefined, `${name}=${String(written)}`)
  }
})

test('every default can be written and read', () => {
  for (const row of rows) {
    const written = row.write(row.default)
    if (written !== null) assert.deepEqual(row.read(written, LIMITS), row.default, row.name)
  }
})
