import assert from 'node:assert/strict'
import { test } from 'node:test'

import { BROKER_DEFAULTS } from '../../src/settings/options.ts'
import { MemoryLimits } from '../../src/publishing/memory-limits.ts'
import { MemoryBroker } from '../support/memory-broker.ts'

const EPHEMERAL = 'e#ephemeral'
const MIB = 1024 * 1024

test('deferred publishes are refused at --max-deferred, until some come due', () => {
  const broker = new MemoryBroker({ maxDeferred: 2 })
  const consumer = broker.consume()
  broker.dpub('m1', 1_000)
  broker.dpub('m2', 5_000)
  const message = 't/c is full: 2 deferred, --max-deferred is 2'
  assert.throws(() => broker.publish('t', 'refused', 1_000), { message })
  assert.throws(() => broker.publish('t', 'refused', 1_000, { a: 'b' }), { message })
  assert.equal(broker.t.stats().refusedCount, 2)
  broker.pub('now')
  broker.advance(1_001)
  broker.dpub('m3', 1_000)
  broker.advance(5_000)
  assert.deepEqual(consumer.finishAll(), ['now', 'm1', 'm3', 'm2'])
})

test('ephemeral topics are refused at --max-ephemeral-bytes, until they are consumed', () => {
  const broker = new MemoryBroker({ maxEphemeralBytes: MIB })
  const consumer = broker.subscribe(EPHEMERAL, 'c', { readyCount: 0 })
  const body = 'x'.repeat(400_000)
  for (let i = 0; i < 3; i++) broker.publishAndRun(EPHEMERAL, body)
  const message =
    /^ephemeral topics are full: they take \d+ bytes, --max-ephemeral-bytes is 1048576$/
  assert.throws(() => broker.publish(EPHEMERAL, 'm'), { message })
  assert.throws(() => broker.publishMany('other#ephemeral', ['m']), { message })
  assert.equal(broker.publishAndRun('t', body), 'acknowledged')
  consumer.setReady(10)
  broker.run()
  assert.equal(consumer.finishAll().length, 3)
  broker.advance(1_100)
  assert.equal(broker.publishAndRun(EPHEMERAL, 'm'), 'acknowledged')
})

test('by default, any number of deferred messages is accepted, with one warning', (t) => {
  const broker = new MemoryBroker()
  const stats = broker.c.stats()
  broker.dpub('m1', 1_000)
  assert.deepEqual(broker.notes, [])
  t.mock.method(broker.c, 'stats', () => ({ ...stats, deferredCount: 20_000_000 }))
  broker.dpub('m2', 1_000)
  broker.dpub('m3', 1_000)
  assert.equal(broker.t.stats().messageCount, 3)
  assert.equal(broker.notes.length, 1)
  assert.match(broker.notes[0]!, /^t\/c has 20000000 deferred messages.*set --max-deferred/)
})

test('by default, ephemeral topics may fill the memory, with one warning', () => {
  const { logger, notes } = new MemoryBroker()
  const limits = new MemoryLimits(BROKER_DEFAULTS, 1_000, logger)
  for (const ephemeralBytes of [749, 750, 2_000]) limits.checkEphemeral({ ephemeralBytes })
  assert.equal(notes.length, 1)
  assert.match(notes[0]!, /take 750 of 1000 bytes of memory; set --max-ephemeral-bytes/)
})

test('a deleted ephemeral topic counts for nothing, with the deferred messages that it kept', () => {
  const broker = new MemoryBroker()
  const consumer = broker.subscribe(EPHEMERAL, 'c')
  for (let i = 0; i < 40; i++) {
    broker.publish(EPHEMERAL, 'later', 60_000)
    broker.publishAndRun(EPHEMERAL, 'x'.repeat(100_000))
    consumer.finishAll()
  }
  assert.ok(broker.logContext.metrics.ephemeralBytes > 0)
  broker.delete(EPHEMERAL)
  assert.equal(broker.logContext.metrics.ephemeralBytes, 0)
})
