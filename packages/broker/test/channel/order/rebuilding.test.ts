import assert from 'node:assert/strict'
import { test } from 'node:test'

import { largestKeys } from '../../../src/peek/largest-keys.ts'
import { doAll } from '../../../src/base/steps.ts'
import { MemoryBroker } from '../../support/memory-broker.ts'
import {
  body,
  checkpoint,
  deliveryOf,
  drain,
  finish,
  kill,
  nameOf,
  ORDER,
  orderedBroker,
  publish,
  publishLater,
  received,
} from './keyed-broker.ts'

test('held messages are delivered immediately when ordering is turned off', () => {
  const broker = orderedBroker()
  const consumer = broker.consume()
  publish(broker, 'x1', 'x2', 'x3')
  assert.equal(received(broker, consumer), 'x1')
  broker.t.changeSettings({ order_by: 'off' })
  assert.equal(received(broker, consumer), 'x2 x3')
  assert.equal(broker.c.stats().heldCount, 0)
  finish(consumer, 'x1', 'x2', 'x3')
  assert.equal(broker.c.stats().inFlightCount, 0)
})

test('a message that came due behind one in flight does not overtake it after a crash', () => {
  const broker = orderedBroker()
  const consumer = broker.consume()
  publishLater(broker, 'x1', 1_000)
  publish(broker, 'x2')
  assert.equal(received(broker, consumer), 'x2')
  broker.advance(1_500)
  checkpoint(broker)
  const next = kill(broker)
  const reader = next.consume()
  assert.equal(received(next, reader), 'x2')
  finish(reader, 'x2')
  assert.equal(received(next, reader), 'x1')
})

test('turning ordering on also orders messages that were requeued before', () => {
  const broker = new MemoryBroker()
  broker.advance(1)
  const consumer = broker.consume()
  publish(broker, 'x1', 'x2')
  consumer.requeue(deliveryOf(consumer, 'x1'), 2_000)
  consumer.requeue(deliveryOf(consumer, 'x2'), 1_000)
  broker.t.changeSettings(ORDER)
  consumer.take()
  broker.advance(1_500)
  assert.equal(received(broker, consumer), '')
  broker.advance(1_000)
  assert.equal(received(broker, consumer), 'x1')
  finish(consumer, 'x1')
  assert.equal(received(broker, consumer), 'x2')
})

test('turning ordering on or off does not shorten a requeue delay', () => {
  const broker = new MemoryBroker()
  broker.advance(1)
  const consumer = broker.consume()
  publish(broker, 'x1', 'x2', 'x3')
  assert.equal(received(broker, consumer), 'x1 x2 x3')
  broker.t.changeSettings(ORDER)
  consumer.requeue(deliveryOf(consumer, 'x1'), 0)
  consumer.requeue(deliveryOf(consumer, 'x2'), 5_000)
  consumer.requeue(deliveryOf(consumer, 'x3'), 20_000)
  assert.equal(received(broker, consumer), 'x1')
  checkpoint(broker)
  const next = kill(broker)
  finish(consumer, 'x1')
  assert.equal(received(broker, consumer), '')
  broker.advance(2_100)
  assert.equal(received(broker, consumer), 'x2')
  broker.t.changeSettings({ order_by: 'off' })
  assert.equal(received(broker, consumer), '')
  broker.advance(15_000)
  assert.equal(received(broker, consumer), 'x3')

  const other = next.consume()
  assert.equal(received(next, other), 'x1')
  next.t.changeSettings({ order_by: 'off' })
  assert.equal(received(next, other), '')
})

test('an uncounted requeue keeps its position after a crash', () => {
  const broker = new MemoryBroker()
  broker.advance(1)
  const consumer = broker.consume('c', { readyCount: 1 })
  publish(broker, 'x1', 'x2')
  assert.equal(received(broker, consumer), 'x1')
  consumer.setReady(0)
  consumer.requeue(deliveryOf(consumer, 'x1'), 10_000, false)
  checkpoint(broker)
  broker.t.changeSettings(ORDER)
  broker.run()
  const next = kill(broker)
  const reader = next.consume()
  assert.equal(received(next, reader), '')
  next.advance(10_000)
  assert.equal(received(next, reader), 'x1')
})

test('a message delivered ahead of the cursor before ordering began has its place in the log', () => {
  const broker = new MemoryBroker()
  const { c } = broker
  broker.advance(1)
  publish(broker, '1', '2')
  publishLater(broker, 'x1', 100)
  publish(broker, 'x2')
  broker.advance(200)
  const consumer = broker.consume('c', { readyCount: 1 })
  broker.run()
  finish(consumer, '1')
  broker.run()
  assert.equal(nameOf(consumer.newest), 'x1')
  assert.equal(c.own.cursor, 2, 'it is ahead of the cursor')
  consumer.requeue(consumer.newest, 20_000)
  broker.t.changeSettings(ORDER)
  consumer.setReady(10)
  broker.run()
  assert.equal(nameOf(consumer.newest), '2')
  checkpoint(broker)
  const next = kill(broker)
  const reader = next.consume()
  next.advance(20_000)
  assert.equal(received(next, reader), '2 x1')
  finish(reader, 'x1')
  assert.equal(received(next, reader), 'x2')
})

test('order holds after a seek', () => {
  const broker = orderedBroker({ retain_for: '1d' })
  const consumer = broker.consume()
  publish(broker, 'x1', 'x2', 'x3')
  assert.equal(received(broker, consumer), 'x1')
  broker.c.own.admin.seek(1)
  assert.equal(received(broker, consumer), 'x1')
  assert.equal(broker.c.stats().heldCount, 2)
  broker.c.own.admin.empty()
  publish(broker, 'x4', 'x5')
  assert.equal(received(broker, consumer), 'x4')
})

test('a message lost in a crash does not block its key', () => {
  const broker = new MemoryBroker({ ackAfter: 'memory' })
  broker.t.changeSettings(ORDER)
  broker.c.setPaused(false)
  broker.advance(1)
  const before = broker.consume()
  publish(broker, 'x1')
  assert.equal(received(broker, before), 'x1')
  // The checkpoint is written before the message.
  broker.advance(1_100)
  const next = kill(broker)
  assert.equal(next.c.stats().depth, 0)
  const consumer = next.consume()
  publish(next, 'x2')
  assert.equal(received(next, consumer), 'x2')
})

const INTERRUPTIONS: Record<
  string,
  (broker: MemoryBroker) => MemoryBroker | Promise<MemoryBroker>
> = {
  nothing: (broker) => broker,
  'a restart': (broker) => broker.reopen(),
  'a crash before any checkpoint': kill,
  'a change of fair_by': (broker) => {
    broker.t.changeSettings({ fair_by: 'json:/k' })
    return broker
  },
  'a seek': (broker) => {
    broker.c.own.admin.seek(1)
    return broker
  },
}

for (const [name, interrupt] of Object.entries(INTERRUPTIONS)) {
  test(`delayed and single-channel messages keep their place in a key after ${name}`, async () => {
    const broker = orderedBroker()
    publishLater(broker, 'x9', 300)
    for (const tied of ['x4', 'x5', 'x6', 'x7']) publishLater(broker, tied, 100)
    publish(broker, 'x1')
    broker.t.intake.publishFor(broker.c.name, Buffer.from(body('x2')), false)
    publish(broker, 'x3')
    // It is published at their due time, before their timer fires.
    broker.clock.stall(100)
    publish(broker, 'x8')
    broker.advance(300)
    assert.equal(drain(await interrupt(broker)), 'x1 x2 x3 x4 x5 x6 x7 x8 x9')
  })
}

for (const [before, change] of [
  [ORDER, { fair_by: 'json:/name' }],
  [{ order_by: 'off' }, ORDER],
  [{ order_by: 'json:/name' }, ORDER],
] as const) {
  test(`a message in flight blocks only its own key when ${JSON.stringify(before)} gets ${JSON.stringify(change)}`, () => {
    const broker = orderedBroker(before)
    const consumer = broker.consume()
    publish(broker, 'x1')
    broker.t.changeSettings(change)
    publish(broker, 'x2', 'y1')
    assert.equal(received(broker, consumer), 'x1 y1')
    finish(consumer, 'x1')
    assert.equal(received(broker, consumer), 'x2')
  })
}

test('when ordering begins, a requeued message waits for a later one of its key that is in flight', () => {
  const broker = orderedBroker({ order_by: 'off' })
  const consumer = broker.consume()
  publish(broker, 'x1', 'x2')
  assert.equal(received(broker, consumer), 'x1 x2')
  broker.t.changeSettings(ORDER)
  consumer.requeue(deliveryOf(consumer, 'x1'), 0)
  assert.equal(received(broker, consumer), '')
  finish(consumer, 'x2')
  assert.equal(received(broker, consumer), 'x1')
})

for (const [name, interrupt] of Object.entries(INTERRUPTIONS)) {
  test(`a delayed publish that comes due in a pause of the topic keeps its place after ${name}`, async () => {
    const broker = orderedBroker()
    publishLater(broker, 'x3', 100)
    broker.t.setPaused(true)
    publish(broker, 'x1')
    publishLater(broker, 'x2', 50)
    broker.advance(200)
    publish(broker, 'x4')
    broker.t.setPaused(false)
    broker.advance(1)
    assert.equal(drain(await interrupt(broker)), 'x1 x2 x3 x4')
  })
}

test('a pause of the topic does not stop a delayed publish that the channel already has', () => {
  const broker = orderedBroker()
  const consumer = broker.consume()
  publishLater(broker, 'x1', 100)
  broker.t.setPaused(true)
  publish(broker, 'x2')
  broker.advance(200)
  assert.equal(received(broker, consumer), 'x1')
  broker.t.setPaused(false)
  assert.equal(received(broker, consumer), '')
  finish(consumer, 'x1')
  assert.equal(received(broker, consumer), 'x2')
})

test('a delayed publish waits for earlier messages that are not replicated yet', () => {
  const broker = orderedBroker()
  const { fanout, log } = broker.t.own
  const consumer = broker.consume()
  publishLater(broker, 'x2', 100)
  let replicated = log.endSequence
  Object.defineProperty(fanout, 'endSequence', { get: () => replicated })
  publish(broker, 'x1')
  broker.advance(200)
  assert.equal(received(broker, consumer), '')
  replicated = log.endSequence
  fanout.releaseAcked()
  assert.equal(received(broker, consumer), 'x1')
  finish(consumer, 'x1')
  assert.equal(received(broker, consumer), 'x2')
})

test('listing the keys does not give the next indexed message the key of another', () => {
  const broker = orderedBroker()
  const consumer = broker.consume()
  publish(broker, 'x1', 'x2', 'y1')
  assert.equal(received(broker, consumer), 'x1 y1')
  assert.deepEqual(doAll(largestKeys(broker.c, 10)), [{ key: 'x', waiting: 1, inFlight: 1 }])
  broker.c.own.admin.seek(3)
  publish(broker, 'y2')
  assert.equal(received(broker, consumer), 'y1')
})
