import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { Consumer } from '../support/consumer.ts'
import { MemoryBroker } from '../support/memory-broker.ts'

/** Delivers and requeues once more. Returns the attempt count of that delivery. */
function fail(broker: MemoryBroker, consumer: Consumer, delayMs = 0): number | undefined {
  const [delivery] = consumer.take()
  if (delivery !== undefined) consumer.requeue(delivery, delayMs)
  broker.run()
  return delivery?.attempts
}

test('retry doubles the delay up to its maximum', () => {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ retry: '100ms..300ms' })
  const consumer = broker.consume()
  broker.pub('m')
  for (const waitMs of [100, 200, 300, 300]) {
    fail(broker, consumer)
    broker.advance(waitMs - 1)
    assert.equal(consumer.take().length, 0, `${waitMs} ms have not passed`)
    broker.advance(1)
    assert.equal(consumer.deliveries.length, consumer.newest.attempts)
  }
})

test('a delay requested by the client overrides retry', () => {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ retry: '10s..1m' })
  const consumer = broker.consume()
  broker.pub('m')
  fail(broker, consumer, 50)
  broker.advance(50)
  assert.equal(consumer.take().length, 1)
})

test('force_retry replaces the delay of a failure, but not that of a postponement', () => {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ force_retry: true })
  const consumer = broker.consume()
  broker.pub('m')
  const assertReturnsAfter = (ms: number): void => {
    const { length } = consumer.deliveries
    broker.advance(ms - 1)
    assert.equal(consumer.deliveries.length, length)
    broker.advance(1)
    assert.equal(consumer.deliveries.length, length + 1)
  }
  fail(broker, consumer, 700)
  assertReturnsAfter(700)
  broker.t.changeSettings({ retry: '100ms..10s' })
  fail(broker, consumer, 90_000)
  assertReturnsAfter(200)
  fail(broker, consumer, 10)
  assertReturnsAfter(400)
  broker.c.respond(consumer, Buffer.from(consumer.newest.id), 0, {
    verb: 'requeue',
    delayMs: 5_000,
    how: 'postponed',
  })
  assertReturnsAfter(5_000)
})

test('max_reported_attempts changes what consumers see, and not when a message is dead-lettered', () => {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ max_attempts: 7, max_reported_attempts: 5 })
  const consumer = broker.consume('c', { mayDiscard: true })
  broker.pub('m')
  const seen = Array.from({ length: 8 }, () => fail(broker, consumer))
  assert.deepEqual(seen, [1, 2, 3, 4, 5, 5, 5, undefined])
  assert.equal(broker.c.stats().deadCount, 1)
})

test('max_attempts implies max_reported_attempts, unless that is stated', () => {
  for (const [settings, highest] of [
    [{ max_attempts: 7 }, 5],
    [{ message_retries: true }, 5],
    [{ max_attempts: 7, max_reported_attempts: 0 }, 7],
    [{}, 7],
  ] as const) {
    const broker = new MemoryBroker()
    broker.t.changeSettings(settings)
    const consumer = broker.consume('c', { mayDiscard: true })
    broker.pub('m')
    const seen = Array.from({ length: 7 }, () => fail(broker, consumer))
    assert.equal(seen.at(-1), highest, JSON.stringify(settings))
    const shown = broker.t.settings.view(broker.c.name).settings['max_reported_attempts']
    assert.equal(shown, highest === 5 ? 5 : 0)
  }
})

test('retry also applies to timeouts and lost connections', () => {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ retry: '1s..10s' })
  const slow = broker.consume('c', { msgTimeoutMs: 500 })
  broker.pub('m')
  broker.advance(520)
  assert.equal(slow.deliveries.length, 1)
  broker.advance(1_000)
  assert.equal(slow.newest.attempts, 2)
  slow.leave()
  const other = broker.consume()
  broker.advance(1_999)
  assert.equal(other.take().length, 0)
  broker.advance(1)
  assert.equal(other.take().length, 1)
})

test('an uncounted requeue keeps the attempt count and never dead-letters', () => {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ max_attempts: 2 })
  const consumer = broker.consume()
  broker.pub('m')
  for (let i = 0; i < 5; i++) {
    const [delivery] = consumer.take()
    assert.equal(delivery!.attempts, 1)
    broker.c.respond(consumer, Buffer.from(delivery!.id), 0, {
      verb: 'requeue',
      delayMs: 0,
      how: 'postponed',
    })
    broker.run()
  }
  broker.t.changeSettings({ count_requeues: 'no' })
  for (let i = 0; i < 5; i++) assert.equal(fail(broker, consumer), 1)
  broker.t.changeSettings({ count_requeues: null })
  assert.equal(fail(broker, consumer), 1)
  assert.equal(fail(broker, consumer), 2)
  assert.equal(fail(broker, consumer), undefined)
  assert.equal(broker.c.stats().deadCount, 1)
})

test('the attempt count never exceeds max_attempts, even if that was lowered while the message waited', () => {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ max_attempts: 5 })
  const consumer = broker.consume()
  broker.pub('m')
  fail(broker, consumer)
  fail(broker, consumer, 1_000)
  broker.t.changeSettings({ max_attempts: 1 })
  broker.advance(1_000)
  assert.equal(fail(broker, consumer), 1)
  broker.run()
  assert.equal(broker.c.stats().deadCount, 1)
})
