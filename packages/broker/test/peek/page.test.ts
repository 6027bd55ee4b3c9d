import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { parseWhere } from '../../src/peek/filter.ts'
import { addPartition, otherNode } from '../support/partitions.ts'
import { inputOutput } from '../support/faulty-files.ts'
import { faultyBroker } from '../support/manual-broker.ts'
import { MemoryBroker, withSettings } from '../support/memory-broker.ts'
import { listAll, pagesOf } from '../support/pages.ts'

const HOUR_MS = 3_600_000

test('lists each message once, under its state, with any page size', async () => {
  for (const settings of [{}, { order_by: 'key' }, { fair_by: 'key' }]) {
    const first = withSettings(settings)
    const consumer = first.consume('c', { readyCount: 3 })
    first.channel('t', 'other')
    first.pub('finished', 'retry', 'running')
    consumer.setReady(0)
    const [finished, retry] = consumer.take()
    consumer.finish(finished!)
    consumer.requeue(retry!, HOUR_MS)
    first.dpub('delayed', HOUR_MS)
    first.pub('waiting')
    for (const name of ['c', 'other'])
      first.t.intake.publishFor(name as ChannelName, Buffer.from(`for ${name}`), false)
    first.run()
    first.t.setPaused(true)
    first.dpub('withheld delayed', HOUR_MS)
    first.pub('withheld')
    const waiting = ['waiting', 'for c', 'withheld']
    const deferred = ['retry', 'delayed', 'withheld delayed']
    for (const limit of [1, 2, 100]) {
      assert.deepEqual(listAll(first, { state: 'waiting', limit }), waiting)
      assert.deepEqual(listAll(first, { state: 'deferred', limit }), deferred)
      assert.deepEqual(listAll(first, { state: 'in_flight', limit }), ['running'])
      assert.equal(listAll(first, { limit }).length, 7)
    }
    const broker = await first.reopen()
    assert.deepEqual(listAll(broker, { state: 'waiting' }), ['running', ...waiting])
    assert.deepEqual(listAll(broker, { state: 'deferred' }), deferred)
  }
})

test('a full page says that there is more only if another message matches', () => {
  const broker = withSettings({})
  broker.channel('t', 'c')
  broker.pub('{"a":1}', '{"a":2}', '{"a":"1"}', '{"a":3}')
  const more = (limit: number) =>
    pagesOf(broker, { where: parseWhere('json:/a=1'), limit })[0]!.more
  assert.deepEqual([more(1), more(2)], [true, false])
})

test('each log continues after its own id', () => {
  const other = otherNode()
  other.channel('t', 'c')
  for (const body of ['a1', 'a2']) other.publish('t', body)
  other.pass(2_000)
  const broker = new MemoryBroker()
  broker.channel('t', 'c')
  broker.pub('b1', 'b2', 'b3')
  addPartition(broker, other)
  assert.deepEqual(listAll(broker, { limit: 1 }), ['a1', 'b1', 'a2', 'b2', 'b3'])
})

test('a response ends at 4 MiB', () => {
  const broker = withSettings({})
  broker.channel('t', 'c')
  broker.pub(...Array.from({ length: 6 }, () => 'x'.repeat(1 << 20)))
  const [page] = pagesOf(broker, { maxBytes: 1 << 20 })
  assert.deepEqual([page!.messages.length, page!.more], [4, true])
})

test('a failed read is an error, and not the end of the list', () => {
  const { broker, faulty } = faultyBroker({ tailBytesPerTopic: 0 })
  broker.channel('t', 'c')
  for (let i = 0; i < 20; i++) broker.publishAndRun('t', 'x'.repeat(200_000))
  faulty.fail('read', inputOutput)
  assert.throws(() => pagesOf(broker), { code: 'EIO' })
  faulty.heal()
  assert.equal(listAll(broker).length, 20)
})
