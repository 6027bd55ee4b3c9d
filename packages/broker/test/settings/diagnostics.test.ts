import assert from 'node:assert/strict'
import { test } from 'node:test'

import { expectedWhere } from '../../src/peek/filter.ts'
import { TopicRules } from '../../src/settings/rules.ts'
import { checkSettings } from '../../src/settings/overrides.ts'

const LIMITS = { maxReqTimeoutMs: Infinity }

function warningsFor(match: string): string {
  return new TopicRules([{ match }], LIMITS).warnings.join()
}

test('a pattern that can never match is a warning that says what to write', () => {
  for (const [match, advice] of Object.entries({
    'orders.>': 'the only wildcard is *',
    'orders.#': 'the only wildcard is *',
    'order?': 'the only wildcard is *',
    '^orders': 'not a regular expression',
    '.*': 'not a regular expression',
    'a,b': 'one [[topics]] table per pattern',
    'a|b': 'one [[topics]] table per pattern',
    'orders ': 'remove the space',
    'orders–eu': 'typographic dash',
    'orders/eu': 'cannot contain "/"',
    '#ephemeral': 'cannot contain "#"',
    [`${'a'.repeat(65)}*`]: 'at most 64 characters',
  })) {
    assert.ok(warningsFor(match).includes(advice), `${match}: ${warningsFor(match)}`)
  }
})

test('a pattern that can match is no warning', () => {
  for (const match of ['*', 'orders.*', '*.dead', '*#ephemeral', 'a#*', `${'a'.repeat(64)}*`]) {
    assert.equal(warningsFor(match), '', match)
  }
})

test('a refused pointer names the limit or the syntax', () => {
  for (const [pointer, reason] of Object.entries({
    [`json:${'/a'.repeat(9)}`]: 'has 9 levels, and the limit is 8',
    [`json:/${'a'.repeat(256)}`]: 'has 257 bytes, and the limit is 256',
    'json:/a~b': 'as ~0',
    'json:customer.id': 'such as json:/customer/id',
    '$.id': 'such as json:/id',
  })) {
    assert.throws(
      () => checkSettings({ order_by: pointer }, 'topic', LIMITS),
      ({ message }: Error) => message.includes(reason),
    )
    assert.ok(expectedWhere(`${pointer}=1`).includes(reason))
  }
})

test('curly quotes around a setting are named', () => {
  assert.throws(() => checkSettings({ ttl: '“1h”' }, 'topic', LIMITS), /contains curly quotes/)
})
