import assert from 'node:assert/strict'
import { test } from 'node:test'

import { nearMatch } from '../../src/flow/near-match.ts'
import { monitored } from './support.ts'

const times = (count: number, body: string) => Array.from({ length: count }, () => body)

for (const setting of ['order_by', 'fair_by', 'dedupe_by']) {
  test(`an unmatched ${setting} is a warning, which its next step cures`, () => {
    const { broker, status } = monitored({ [setting]: 'json:/customer' })
    broker.consume('c')
    broker.consume('d')
    broker.pub('{"Customer":"ann"}')
    assert.match(
      status(),
      new RegExp(`^warning POINTER_UNMATCHED .* tsq topic set t ${setting}=json:/Customer$`),
    )
    broker.t.changeSettings({ [setting]: 'json:/Customer' })
    assert.equal(status(), '')
  })
}

test('bodies without a similar field are reported from the tenth, until one matches', () => {
  const { broker, status } = monitored({ order_by: 'json:/customer' })
  broker.mpub(times(9, 'not JSON'))
  assert.equal(status(), '')
  broker.pub('not JSON')
  assert.match(status(), /none of 10 messages .* order_by=off$/)
  broker.publish('t', 'not JSON', 0, { '##key': 'ann' })
  broker.run()
  assert.equal(status(), '')
  broker.mpub(times(200, '{}'))
  assert.equal(status(), '', 'the key is optional')
  broker.mpub(times(10, '{"Customer":1}'))
  assert.match(status(), /order_by=json:\/Customer$/, 'a producer has renamed it')
})

test('the near match', () => {
  for (const [pointer, body, expected] of [
    ['/customer_id', '{"CustomerID":1}', '/CustomerID'],
    ['/customer', '{"customer":{"id":1}}', '/customer/id'],
    ['/customer', '{"order":{"customer":"a"}}', '/order/customer'],
    ['/cutsomer', '{"customer":"a"}', '/customer'],
    ['/id', '{"user":{"id":1},"ID":2}', '/ID'],
    ['/id', '{"ip":1}', undefined],
    ['/id', '{"ID":""}', undefined],
    ['/id', '{"$(x)":{"id":1}}', undefined],
    ['/id', 'null', undefined],
  ] as const) {
    assert.equal(nearMatch(pointer, Buffer.from(body)), expected, body)
  }
})

test('the settings that differ between nodes are named', () => {
  const [a, b] = [
    monitored({ ttl: '1h', rate: 1 }),
    monitored({ ttl: '1h', rate: 2, max_depth: 5 }, 'b'),
  ]
  for (const { broker } of [a, b]) broker.topic('t')
  assert.match(
    a.status(b),
    /^notice SETTINGS_DIFFER topic t has different settings on b: rate and max_depth\./,
  )
})
