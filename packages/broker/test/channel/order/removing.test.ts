import assert from 'node:assert/strict'
import { test } from 'node:test'

import { cancelMessage } from '../../../src/topic/cancelling.ts'
import { MemoryBroker } from '../../support/memory-broker.ts'
import {
  body,
  deliveryOf,
  finish,
  kill,
  ORDER,
  orderedBroker,
  publish,
  publishLater,
  received,
} from './keyed-broker.ts'

test("cancelling a held message leaves its key's queue intact", async () => {
  const broker = orderedBroker()
  const consumer = broker.consume()
  publish(broker, 'x1')
  const { from } = broker.publish('t', body('x2'))
  publish(broker, 'x3')
  assert.equal(received(broker, consumer), 'x1')
  const response = cancelMessage(broker.t, broker.t.intake.idOf(from))
  broker.advance(2_000)
  assert.deepEqual(await response, { cancelled: ['c'], late: [] })
  assert.equal(received(broker, consumer), '')
  const next = kill(broker)
  assert.equal(received(next, next.consume()), 'x1')
  finish(consumer, 'x1')
  assert.equal(received(broker, consumer), 'x3')
  finish(consumer, 'x3')
  assert.equal(broker.c.own.pendingCount, 0)
})

test('due messages are delivered even if the cursor jumps over expired ones', () => {
  const broker = new MemoryBroker({ maxBytesPerFile: 200 })
  broker.t.changeSettings({ ...ORDER, ttl: '1h' })
  const { c } = broker
  broker.advance(1)
  publish(broker, 'x1')
  publishLater(broker, 'x2', 3_500_000)
  publish(broker, ...Array.from({ length: 20 }, (_, i) => `y${i}`))
  const consumer = broker.consume('c', { readyCount: 0 })
  broker.advance(3_700_000)
  publish(broker, 'z1')
  c.own.usage.passExpired()
  consumer.setReady(100)
  assert.deepEqual(received(broker, consumer).split(' ').toSorted(), ['x2', 'z1'])
})

test('held messages are dropped before new ones', () => {
  const broker = orderedBroker({ max_depth: 3, when_full: 'drop_oldest' })
  const consumer = broker.consume('c', { readyCount: 1 })
  publish(broker, 'x1')
  publish(broker, 'x2', 'x3')
  assert.equal(received(broker, consumer), 'x1')
  consumer.setReady(2)
  publish(broker, 'x4', 'x5')
  assert.equal(broker.c.stats().heldCount, 3)
  consumer.setReady(1)
  publish(broker, 'y1')
  consumer.setReady(10)
  assert.equal(received(broker, consumer), 'y1')
  finish(consumer, 'x1')
  const rest: string[] = []
  for (let name = received(broker, consumer); name !== ''; name = received(broker, consumer)) {
    rest.push(name)
    finish(consumer, name)
  }
  assert.deepEqual(rest, ['x4', 'x5'])
  assert.equal(broker.c.stats().droppedCount, 2)
})

test('a dead letter frees its key', () => {
  const broker = orderedBroker({ max_attempts: 1 })
  const consumer = broker.consume()
  publish(broker, 'x1', 'x2')
  consumer.requeue(deliveryOf(consumer, 'x1'), 60_000)
  consumer.take()
  assert.equal(received(broker, consumer), 'x2')
  assert.equal(broker.channel('t.c.dead', 'kept').stats().depth, 1)
})

test('a dead letter that is pending when ordering is turned on still settles its message', () => {
  const broker = new MemoryBroker({ ackAfter: 'fsync' })
  broker.t.changeSettings({ max_attempts: 1 })
  broker.advance(1)
  const consumer = broker.consume()
  publish(broker, 'x1', 'x2')
  consumer.take()
  consumer.requeue(deliveryOf(consumer, 'x1'), 0)
  const dead = broker.topic('t.c.dead')
  while (dead.endSequence === 1) assert.ok(broker.clock.step())
  assert.equal(broker.c.stats().deadCount, 0)
  broker.t.changeSettings(ORDER)
  broker.advance(100)
  finish(consumer, 'x2')
  assert.equal(received(broker, consumer), '')
  assert.equal(broker.channel('t.c.dead', 'kept').stats().depth, 1)
})

test("an expired message leaves its key's queue", () => {
  const broker = orderedBroker({ ttl: '10s' })
  const consumer = broker.consume('c', { msgTimeoutMs: 60_000 })
  publish(broker, 'x1', 'x2')
  broker.advance(9_000)
  publish(broker, 'x3')
  broker.advance(2_000)
  finish(consumer, 'x1')
  consumer.take()
  assert.equal(received(broker, consumer), 'x3')
  assert.equal(broker.c.stats().expiredCount, 1)
})

test('a message dropped by sampling frees its key', () => {
  const broker = orderedBroker()
  const consumer = broker.consume('c', { sampleRate: 50 })
  publish(broker, ...Array.from({ length: 200 }, (_, i) => `x${i}`))
  const order: number[] = []
  for (let name = received(broker, consumer); name !== ''; name = received(broker, consumer)) {
    assert.ok(!name.includes(' '))
    order.push(Number(name.slice(1)))
    finish(consumer, name)
  }
  assert.deepEqual(
    order,
    order.toSorted((a, b) => a - b),
  )
  assert.ok(order.length > 50 && order.length < 150)
  const { depth, droppedCount } = broker.c.stats()
  assert.deepEqual([depth, droppedCount], [0, 200 - order.length])
})

test('the queue of a stalled key stays bounded while its oldest messages are dropped', () => {
  const broker = orderedBroker({ max_depth: 100, when_full: 'drop_oldest' })
  const consumer = broker.consume('c', { msgTimeoutMs: 600_000 })
  publish(broker, 'x0')
  for (let i = 0; i < 100; i++) {
    publish(broker, ...Array.from({ length: 100 }, (_, j) => `x${i * 100 + j + 1}`))
  }
  const { depth, droppedCount } = broker.c.stats()
  assert.deepEqual([depth, droppedCount], [100, 9_900])
  assert.equal(broker.c.own.scheduler!.index.entries.count, 100)
  finish(consumer, 'x0')
  consumer.take()
  assert.equal(received(broker, consumer), 'x9901')
})
