import assert from 'node:assert/strict'
import { test } from 'node:test'

import { body, drain, finish, orderedBroker, publish, received } from './keyed-broker.ts'

test('the cursor stops at the limit of held messages and resumes below it', () => {
  const broker = orderedBroker()
  Object.assign(broker.channelLimits, { maxHeld: 3 })
  const consumer = broker.consume()
  publish(broker, 'x1', 'x2', 'x3', 'x4', 'x5', 'x6', 'y1')
  assert.equal(received(broker, consumer), 'x1')
  assert.equal(broker.c.stats().heldCount, 3)
  finish(consumer, 'x1')
  assert.equal(received(broker, consumer), 'x2')
  finish(consumer, 'x2')
  assert.equal(received(broker, consumer), 'x3')
  finish(consumer, 'x3')
  assert.equal(received(broker, consumer), 'x4 y1')
  assert.match(broker.notes.join(), /the key index is at its limit/)
})

test('a key with a long backlog blocks neither the event loop nor another key', () => {
  const broker = orderedBroker()
  const consumer = broker.consume()
  const count = 110_000
  broker.publishMany('t', [...Array.from({ length: count }, (_, i) => body(`x${i}`)), body('y1')])
  while (consumer.deliveries.length === 0) assert.ok(broker.clock.step())
  assert.ok(broker.c.stats().heldCount < count / 10)
  assert.equal(received(broker, consumer), 'x0 y1')
  assert.equal(broker.c.stats().heldCount, count - 1)
  finish(consumer, 'x0')
  assert.equal(broker.c.stats().depth, count - 1)
})

test('messages whose keys are free are sent as a slice of the log, and are not indexed', () => {
  const broker = orderedBroker()
  const consumer = broker.consume()
  publish(broker, 'a1', 'b1', 'c1', 'a2', 'd1')
  assert.deepEqual(consumer.slices, [3, 1])
  assert.equal(broker.c.own.scheduler!.index.entries.count, 1)
})

test('a message that stays in flight while many others pass still holds its key', () => {
  const broker = orderedBroker()
  const consumer = broker.consume()
  publish(broker, 'x1')
  consumer.take()
  for (let i = 0; i < 200; i++) {
    publish(broker, 'y1')
    consumer.finishAll()
  }
  publish(broker, 'x2')
  assert.equal(received(broker, consumer), '')
  finish(consumer, 'x1')
  assert.equal(received(broker, consumer), 'x2')
})

test("a new key passes a busy key's backlog even if the consumer takes one message at a time", () => {
  const broker = orderedBroker()
  publish(broker, 'x1', 'x2', 'x3', 'x4', 'y1')
  assert.equal(drain(broker), 'x1 y1 x2 x3 x4')
})
