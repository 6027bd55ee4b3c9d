// The id of a job that has died.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { doAll } from '../../src/base/steps.ts'
import { DeadLetterQueue, type Taken } from '../../src/dead/dead-letter-queue.ts'
import { locateMessage } from '../../src/peek/locate.ts'
import { resolvePublishId } from '../../src/peek/publish-id.ts'
import { bodiesOf, drain } from '../support/manual-broker.ts'
import { MemoryBroker } from '../support/memory-broker.ts'
import { add, replace, REUSE, TRACKED } from './jobs.ts'

function setUp(): MemoryBroker {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ ...TRACKED, max_attempts: 1 })
  broker.channel('t', 'c')
  return broker
}

/** Adds a job and fails it. Its dead letter is stored in the next turn. */
function fail(broker: MemoryBroker, id: string, body: string, headers: object = REUSE): void {
  assert.ok(add(broker, id, body, 0, headers))
  const consumer = broker.consume()
  broker.run()
  for (const delivery of consumer.take()) consumer.requeue(delivery, 0)
  consumer.leave()
}

async function returnAll(broker: MemoryBroker): Promise<Taken> {
  broker.run()
  const queue = new DeadLetterQueue(broker.topic('t.c.dead'), async (steps) => doAll(steps))
  const timer = setInterval(() => broker.advance(100), 1)
  return queue.return(broker.t, 'c' as ChannelName, {}, 100).finally(() => clearInterval(timer))
}

test('an id is free as soon as its job is called dead', () => {
  for (const addAgain of [
    (broker: MemoryBroker) => add(broker, 'a', 'new', 0, REUSE),
    (broker: MemoryBroker) => replace(broker, 'a', 'new') === 'added',
  ]) {
    const broker = setUp()
    fail(broker, 'a', 'old')
    const { channels } = locateMessage(broker.t, resolvePublishId(broker.t, 'a')[0]!, 0)!
    assert.equal(channels.get('c' as ChannelName)?.state, 'dead')
    assert.ok(addAgain(broker))
    broker.run()
    assert.ok(!add(broker, 'a', 'third', 0, REUSE))
    assert.deepEqual(bodiesOf(drain(broker, 't', 'c')), ['new'])
    assert.equal(broker.channel('t.c.dead', 'kept').stats().depth, 1)
  }
})

test('a dead letter stays dead while a later job has its id, and does not block the others', async () => {
  for (const delayMs of [0, 5_000]) {
    const broker = setUp()
    fail(broker, 'a', 'old')
    fail(broker, 'b', 'other')
    add(broker, 'a', 'new', delayMs, REUSE)
    assert.deepEqual(await returnAll(broker), { count: 1, left: 0, idTaken: 1 })
    broker.pass(delayMs)
    const consumer = broker.consume()
    broker.run()
    const running = consumer.take()
    assert.deepEqual(bodiesOf(running), ['new', 'other'])
    assert.deepEqual(await returnAll(broker), { count: 0, left: 0, idTaken: 1 })
    for (const delivery of running) consumer.finish(delivery)
    consumer.leave()
    assert.deepEqual(await returnAll(broker), { count: 1, left: 0 })
    assert.deepEqual(bodiesOf(drain(broker, 't', 'c')), ['old'])
  }
})

test('of two dead letters with one id, one is returned at a time', async () => {
  const broker = setUp()
  fail(broker, 'a', 'first')
  fail(broker, 'a', 'second')
  assert.deepEqual(await returnAll(broker), { count: 1, left: 0, idTaken: 1 })
})

test('of the versions of a job, only the latest is returned, however often all are', async () => {
  for (const others of [{}, REUSE]) {
    const broker = setUp()
    for (const body of ['v1', 'v2', 'v3']) fail(broker, 'a', body, { ...others, '##replace': body })
    assert.deepEqual(await returnAll(broker), { count: 1, left: 0, idTaken: 2 })
    assert.deepEqual(bodiesOf(drain(broker, 't', 'c')), ['v3'])
    assert.deepEqual(await returnAll(broker), { count: 0, left: 0, idTaken: 2 })
    assert.equal(broker.channel('t.c.dead', 'kept').stats().depth, 2)
  }
})

test('an earlier version stays behind a later dead letter, even without its mark', async (t) => {
  const broker = setUp()
  fail(broker, 'a', 'v1', {})
  fail(broker, 'a', 'v2', { '##replace': 'v2' })
  t.mock.method(broker.topic('t.c.dead').own.kept!, 'isOutdated', () => false)
  assert.deepEqual(await returnAll(broker), { count: 1, left: 0, idTaken: 1 })
  assert.deepEqual(bodiesOf(drain(broker, 't', 'c')), ['v2'])
})

test('without track_ids, every dead letter of an id is returned', async () => {
  const broker = setUp()
  broker.t.changeSettings({ track_ids: false })
  fail(broker, 'a', 'created', {})
  broker.pass(60_000)
  fail(broker, 'a', 'paid', {})
  assert.deepEqual(await returnAll(broker), { count: 2, left: 0 })
})

test('a dead letter is returned while its message waits in another channel', async () => {
  const broker = setUp()
  broker.channel('t', 'other')
  fail(broker, 'a', 'old')
  assert.deepEqual(await returnAll(broker), { count: 1, left: 0 })
})
