import assert from 'node:assert/strict'
import { test } from 'node:test'

import { withChannels } from '../support/memory-broker.ts'

type Broker = ReturnType<typeof withChannels>

function isStored(broker: Broker, body: unknown, headers?: Record<string, string>): boolean {
  const before = broker.t.intake.duplicateCount
  broker.publish('t', JSON.stringify(body), 0, headers)
  broker.run()
  return broker.t.intake.duplicateCount === before
}

function dedupingBy(source: string): Broker {
  const broker = withChannels('c')
  broker.t.changeSettings({ dedupe_by: source })
  return broker
}

test('events are duplicates only if all their fields are equal, also after a restart', async () => {
  const broker = dedupingBy('json:/source, json:/id')
  assert.equal(broker.t.settings.forTopic().dedupeBy, 'json:/source,json:/id')
  const events = [
    { source: 'shop', id: 1 },
    { source: 'bank', id: 1 },
    { source: 'a,b', id: 'c' },
    { source: 'a', id: 'b,c' },
    { source: 'a\\', id: 'b,c' },
    { source: 'a', id: 0.25 },
    { source: 'a', id: '25e-2' },
    { source: 'x'.repeat(5_000), id: 1 },
    { source: 'x'.repeat(5_000), id: 2 },
  ]
  for (const event of events) assert.equal(isStored(broker, event), true)
  for (const one of [broker.afterKill(), await broker.reopen()]) {
    for (const event of events) assert.equal(isStored(one, event), false)
    assert.equal(isStored(one, { id: '1', source: 'shop' }), false)
  }
})

test('a message that lacks a field is always stored', () => {
  const broker = dedupingBy('json:/source,json:/id')
  for (const event of [{ id: 1 }, { id: 1 }, { id: 1, source: '' }, { id: 1, source: '' }])
    assert.equal(isStored(broker, event), true)
  assert.equal(broker.t.intake.missingIdCount, 4)
})

test('a field may be a header, alone or beside the body', () => {
  const alone = dedupingBy('header:ce-id')
  const ids = ['a', 'b', 'a'].map((id) => isStored(alone, 0, { 'ce-id': id }))
  assert.deepEqual(
    [...ids, isStored(alone, 0), isStored(alone, 0)],
    [true, true, false, true, true],
  )
  const both = dedupingBy('header:source,json:/id')
  const sources = ['a', 'b', 'a'].map((source) => isStored(both, { id: 1 }, { source }))
  assert.deepEqual(sources, [true, true, false])
})

test('a comma that no field follows belongs to its pointer', () => {
  const broker = dedupingBy('json:/a,b')
  assert.deepEqual([isStored(broker, { 'a,b': 1 }), isStored(broker, { 'a,b': 1 })], [true, false])
})

test('order_by holds back only the messages that agree in all its fields', () => {
  const broker = withChannels('c')
  broker.t.changeSettings({ order_by: 'header:tenant,json:/order' })
  const events = [
    ['a', 1],
    ['a', 1],
    ['b', 1],
    ['a', 2],
  ] as const
  for (const [n, [tenant, order]] of events.entries()) isStored(broker, { order, n }, { tenant })
  const consumer = broker.subscribe('t', 'c')
  broker.run()
  assert.deepEqual(
    consumer.deliveries.map(({ body }) => JSON.parse(body).n),
    [0, 2, 3],
  )
})

test('invalid fields are refused', () => {
  const { t } = withChannels('c')
  const five = 'json:/a,json:/b,json:/c,json:/d,json:/e'
  for (const source of ['header:', 'header:a b', 'header:a,b', 'json:/a,json:b', five])
    assert.throws(() => t.changeSettings({ dedupe_by: source }), /up to 4 such fields/)
})
