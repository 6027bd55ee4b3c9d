import assert from 'node:assert/strict'
import { test } from 'node:test'

import { checkSettings, warningsOf } from '../../src/settings/overrides.ts'

function canonical(raw: unknown): unknown {
  return checkSettings({ fair_weights: raw }, 'channel', { maxReqTimeoutMs: 0 })['fair_weights']
}

test('weights are accepted as people write them', () => {
  for (const raw of [
    'high:8,low:1',
    ' high: 8, low: 1, ',
    'high=8,low=1',
    '"high":8,"low":1',
    '“high”:8,‘low’:1',
    { high: 8, low: '1' },
  ]) {
    assert.equal(canonical(raw), 'high:8,low:1')
  }
  assert.equal(canonical('tenant:42:3,New York:2'), 'tenant:42:3,New York:2')
  assert.equal(canonical('OFF'), 'off')
})

test('weights that could be misread are refused', () => {
  const tooMany = Array.from({ length: 101 }, (_, i) => `k${i}:1`).join()
  for (const raw of [
    '',
    'high',
    'high:',
    ':8',
    'high:0',
    'high:-1',
    'high:0.5',
    'high:1001',
    'a:1,a:2',
    'high:8 low:1',
    'high:8;low:1',
    '{"high":8}',
    tooMany,
    8,
    ['high:8'],
    { 'a,b': 1 },
  ]) {
    assert.throws(() => canonical(raw), /fair_weights=.*must be off, or key:weight pairs/)
  }
})

test('a key that is probably a typing mistake gets a warning', () => {
  for (const raw of [
    'high:8，low:1',
    'high:8/low:1',
    '“high:8',
    'a\u200b:1',
    '`high`:8',
    '[high:8',
  ]) {
    assert.match(warningsOf({ fair_weights: raw }).join(), /is read as one key/, raw)
  }
  assert.deepEqual(warningsOf({ fair_weights: 'tenant:42:3,New York:2,eu/west:1' }), [])
})
