import assert from 'node:assert/strict'
import { test } from 'node:test'

import { nearest } from '@tsq/protocol'

import { adviceOnName } from '../../src/settings/advice.ts'
import { checkSettings, SETTINGS, SettingsError, warningsOf } from '../../src/settings/overrides.ts'

function refusalOf(given: Record<string, unknown>): string {
  try {
    checkSettings(given, 'topic', { maxReqTimeoutMs: undefined })
  } catch (error) {
    if (error instanceof SettingsError) return error.explain(nearest).join()
    throw error
  }
  return assert.fail('accepted')
}

test("another tool's name leads to the setting", () => {
  for (const [name, advice] of Object.entries({
    retries: 'max_attempts',
    maxRetries: 'max_attempts',
    'x-delivery-limit': 'max_attempts',
    timeout: 'max_run_time',
    timeoutMs: 'max_run_time',
    soft_time_limit: 'max_run_time',
    'x-message-ttl': 'write ttl',
    'retention.ms': 'retain_for',
    'retention.bytes': 'retain_bytes',
    'x-max-length': 'max_depth',
    'x-dead-letter-exchange': 'max_attempts',
    backoff: 'retry=1s..10m',
    removeOnComplete: 'keep_finished',
    'replication.factor': '--replicate-to',
    maxAttempts: 'did you mean max_attempts',
    colour: 'tsq topic set --help',
  }))
    assert.ok(refusalOf({ [name]: 1 }).includes(advice), refusalOf({ [name]: 1 }))
})

test("no other tool's name hides the suggestion of a setting's own", () => {
  for (const { name } of SETTINGS) assert.equal(adviceOnName(name), undefined, name)
})

test("another tool's value leads to the right one", () => {
  assert.match(refusalOf({ retry: 3 }), /max_attempts=4/)
  assert.match(refusalOf({ retry: '0' }), /max_attempts=1/)
  assert.match(refusalOf({ retry: '5s' }), /5s\.\.5s/)
  assert.match(refusalOf({ retain_for: '-1' }), /write 3650d/)
  assert.match(refusalOf({ order_by: 'customer.id' }), /write json:\/customer\/id/)
})

test('a value that does something else than it says is accepted with a warning', () => {
  for (const [name, raw, advice] of [
    ['retry', false, /still retried.*max_attempts=1/],
    ['retry', 'No', /still retried/],
    ['max_attempts', 'false', /Write 1 for no retries/],
    ['max_dead', false, /Write none/],
    ['keep_dead_for', false, /max_dead=none/],
    ['max_run_time', false, /--max-msg-timeout/],
    ['order_by', 'json:/customer.id', /write json:\/customer\/id/],
    ['dedupe_by', 'json:/a,/b', /begin each field with json:/],
    ['dedupe_by', 'header:Ce-Id,json:/b', /case-sensitive/],
  ] as const) {
    checkSettings({ [name]: raw }, 'topic', { maxReqTimeoutMs: undefined })
    assert.match(warningsOf({ [name]: raw }).join(), advice)
  }
  assert.deepEqual(warningsOf({ retry: 'off', max_attempts: 0, order_by: 'json:/a/b' }), [])
})
