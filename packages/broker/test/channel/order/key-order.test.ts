import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MemoryBroker } from '../../support/memory-broker.ts'
import {
  body,
  deliveryOf,
  drain,
  finish,
  nameOf,
  ORDER,
  orderedBroker,
  publish,
  publishLater,
  received,
} from './keyed-broker.ts'

test('messages of one key are delivered one at a time and do not block other keys', () => {
  const broker = orderedBroker()
  const consumer = broker.consume()
  const other = broker.consume()
  publish(broker, 'x1', 'x2', 'y1', 'x3', 'y2', 'z1', '7')
  const both = `${received(broker, consumer)} ${received(broker, other)}`.trim().split(' ')
  assert.deepEqual(both.toSorted(), ['7', 'x1', 'y1', 'z1'])
  const { depth, heldCount, inFlightCount } = broker.c.stats()
  assert.deepEqual([depth, heldCount, inFlightCount], [3, 3, 4])
  const holder = consumer.deliveries.some((one) => nameOf(one) === 'x1') ? consumer : other
  finish(holder, 'x1')
  const next = `${received(broker, consumer)}${received(broker, other)}`
  assert.equal(next, 'x2')
  assert.equal([...consumer.deliveries, ...other.deliveries].at(-1)!.attempts, 1)
})

test('a failing message blocks only its own key', () => {
  const broker = orderedBroker()
  const consumer = broker.consume('c', { msgTimeoutMs: 1_000 })
  publish(broker, 'x1', 'x2', 'y1', 'y2', 'z1', 'z2')
  assert.equal(received(broker, consumer), 'x1 y1 z1')
  consumer.requeue(deliveryOf(consumer, 'x1'), 0)
  consumer.requeue(deliveryOf(consumer, 'y1'), 5_000)
  assert.equal(received(broker, consumer), 'x1')
  finish(consumer, 'x1')
  assert.equal(received(broker, consumer), 'x2')
  finish(consumer, 'x2')
  // z1 times out.
  broker.advance(1_500)
  assert.equal(received(broker, consumer), 'z1')
  consumer.leave()
  const next = broker.consume()
  assert.equal(received(broker, next), '')
  broker.advance(1_000)
  assert.equal(received(broker, next), 'z1')
  finish(next, 'z1')
  assert.equal(received(broker, next), 'z2')
  broker.advance(4_000)
  assert.equal(received(broker, next), 'y1')
  finish(next, 'y1')
  assert.equal(received(broker, next), 'y2')
})

test('order holds in an ephemeral topic, and while the channel is paused', () => {
  for (const [topic, channel] of [
    ['t#ephemeral', 'c'],
    ['t', 'c#ephemeral'],
  ] as const) {
    const broker = new MemoryBroker({ topics: [{ match: '*', ...ORDER }] })
    const consumer = broker.subscribe(topic, channel)
    for (const name of ['a1', 'a2', 'b1', 'a3']) broker.publish(topic, body(name))
    assert.equal(received(broker, consumer), 'a1 b1')
    consumer.channel.setPaused(true)
    finish(consumer, 'a1')
    assert.equal(received(broker, consumer), '')
    consumer.channel.setPaused(false)
    assert.equal(received(broker, consumer), 'a2')
    consumer.requeue(deliveryOf(consumer, 'a2'), 1_000)
    assert.equal(received(broker, consumer), '')
    broker.advance(1_000)
    assert.equal(received(broker, consumer), 'a2')
    finish(consumer, 'a2')
    assert.equal(received(broker, consumer), 'a3')
  }
})

test('a key waits for the retry backoff of its message', () => {
  const broker = orderedBroker({ retry: '1s..10s' })
  const consumer = broker.consume()
  publish(broker, 'a1', 'a2', 'b1')
  consumer.requeue(deliveryOf(consumer, 'a1'), 0)
  finish(consumer, 'b1')
  assert.equal(received(broker, consumer), 'a1 b1')
  broker.advance(999)
  assert.equal(received(broker, consumer), '')
  broker.advance(1)
  assert.equal(received(broker, consumer), 'a1')
})

test('a ##key header takes precedence over the body', () => {
  const broker = orderedBroker()
  const consumer = broker.consume()
  for (const name of ['x1', 'y1', 'z1']) broker.publish('t', body(name), 0, { '##key': 'same' })
  publish(broker, 'x2')
  assert.equal(received(broker, consumer), 'x1 x2')
  broker.t.changeSettings({ order_by: 'key' })
  publish(broker, 'x3', 'x4')
  assert.equal(received(broker, consumer), 'x3 x4')
  finish(consumer, 'x1', 'x2')
  assert.equal(received(broker, consumer), 'y1')
})

test("a delayed publish joins the end of its key's queue when it is due", () => {
  const broker = orderedBroker()
  const consumer = broker.consume()
  publishLater(broker, 'x1', 1_000)
  publish(broker, 'x2', 'x3')
  assert.equal(received(broker, consumer), 'x2')
  broker.advance(1_500)
  publish(broker, 'x4')
  for (const name of ['x2', 'x3', 'x1']) {
    finish(consumer, name)
    broker.run()
  }
  assert.equal(received(broker, consumer), 'x3 x1 x4')
})

test('a message that waits is not overtaken by a later one that comes due', () => {
  const broker = orderedBroker()
  broker.c.setPaused(true)
  publish(broker, 'x1')
  publishLater(broker, 'x2', 1_000)
  publishLater(broker, '3', 1_000)
  broker.advance(1_500)
  const consumer = broker.consume('c', { readyCount: 1 })
  broker.c.setPaused(false)
  // A message without a key is never held.
  assert.match(received(broker, consumer), /^(x1|3)$/)
  consumer.setReady(10)
  broker.run()
  const names = consumer.deliveries.map(nameOf)
  assert.deepEqual(names.toSorted(), ['3', 'x1'])
  finish(consumer, 'x1')
  broker.run()
  assert.equal(nameOf(consumer.newest), 'x2')
})

test('a queue of due messages is delivered without further timers', () => {
  const broker = orderedBroker({ order_by: 'off' })
  const consumer = broker.consume()
  publish(broker, 'x1', 'x2', 'x3')
  for (const delivery of consumer.take()) consumer.requeue(delivery, 1_000)
  broker.t.changeSettings(ORDER, broker.c.name)
  broker.run()
  broker.advance(1_000)
  for (const name of ['x1', 'x2', 'x3']) {
    assert.equal(received(broker, consumer), name)
    finish(consumer, name)
  }
})

test('a delayed publish that came due during a pause precedes a later single-channel message', () => {
  const broker = orderedBroker()
  broker.t.setPaused(true)
  publishLater(broker, 'x1', 100)
  broker.advance(1_000)
  broker.t.intake.publishFor(broker.c.name, Buffer.from(body('x2')), false)
  publish(broker, 'x3')
  broker.t.setPaused(false)
  // The channel's turn comes before the overdue timer.
  broker.c.dispatch()
  assert.equal(drain(broker), 'x1 x2 x3')
})
