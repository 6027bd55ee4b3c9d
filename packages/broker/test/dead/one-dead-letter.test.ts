import assert from 'node:assert/strict'
import { test } from 'node:test'

import { C, complete, deadCount, deadOf, dropCall, fail, retryCall } from '../dedupe/calls.ts'
import { add, REUSE, TRACKED } from '../dedupe/jobs.ts'
import { recordsIn } from '../finished/reading.ts'
import { bodiesOf, drain } from '../support/manual-broker.ts'
import { type MemoryBroker, withSettings } from '../support/memory-broker.ts'

function withDead(ids: readonly string[], settings = {}): MemoryBroker {
  const broker = withSettings({ ...TRACKED, max_attempts: 1, ...settings })
  broker.channel('t', 'c')
  fail(broker, ...ids)
  broker.pass(2_000)
  return broker
}

test('a retry and a drop are durable without waiting for a round of checkpoints', async () => {
  const broker = withDead(['a', 'b', 'c'], { keep_finished: '1d' })
  assert.equal(await complete(broker, retryCall(broker, 'a', 'retry')), 'done')
  assert.equal(await complete(broker, dropCall(broker, 'b', 'drop')), 'done')
  const next = broker.afterKill()
  assert.deepEqual(
    recordsIn(next).map(({ name, ending }) => [name, ending]),
    [['b', 'dropped']],
  )
  assert.ok(add(next, 'b', 'new'), 'the id is free')
  assert.deepEqual([deadCount(next), bodiesOf(drain(next, 't', 'c'))], [1, ['a', 'new']])
})

test('a repeated call gets the first answer, and leaves a later death alone', async () => {
  for (const call of [retryCall, dropCall]) {
    const first = withDead(['a'])
    const both = Promise.all([1, 2].map(() => call(first, 'a', 'token')))
    assert.deepEqual(await complete(first, both), ['done', 'done'])
    assert.equal(await complete(first, call(first, 'a', 'other')), 'absent')
    const consumer = first.consume()
    if (call === dropCall) add(first, 'a', 'again')
    first.pass(10)
    assert.equal(consumer.deliveries.length, 1)
    consumer.requeue(consumer.newest, 0)
    first.pass(2_000)
    for (const broker of [first.afterKill(), first]) {
      assert.equal(await complete(broker, call(broker, 'a', 'token')), 'done')
      assert.equal(deadCount(broker), 1)
    }
  }
})

test('a dead letter is found by its message id too', async () => {
  const broker = withDead(['a', 'b'])
  const messageId = broker.t.intake.idOf(2)
  const retried = await complete(broker, deadOf(broker).returnOne(broker.t, C, { messageId }))
  assert.deepEqual(retried, { outcome: 'done', messageId })
  assert.deepEqual(bodiesOf(drain(broker, 't', 'c')), ['b'])
})

test('a retry keeps the dead letter while its id is taken, or the channel is full', async () => {
  const broker = withDead(['a', 'b'], { max_depth: 1, when_full: 'drop_oldest' })
  add(broker, 'a', 'new', 0, REUSE)
  broker.pass(10)
  const id = { messageId: broker.t.intake.idOf(1) }
  assert.equal(
    (await complete(broker, deadOf(broker).returnOne(broker.t, C, id))).outcome,
    'id_taken',
  )
  assert.equal(await complete(broker, retryCall(broker, 'b', 'token')), 'full')
  assert.equal(deadCount(broker), 2)
})

test('a drop removes every dead letter with the id, also if the id was used again', async () => {
  const broker = withDead(['a', 'b'])
  fail(broker, 'a')
  fail(broker, 'a')
  add(broker, 'a', 'pending', 0, REUSE)
  broker.pass(2_000)
  for (const one of [broker.afterKill(), broker]) {
    assert.equal(await complete(one, dropCall(one, 'a', 'token')), 'done')
    assert.deepEqual([deadCount(one), bodiesOf(drain(one, 't', 'c'))], [1, ['pending']])
  }
})

test('a call reads no other dead letters once they are indexed', async (t) => {
  const ids = Array.from({ length: 2_000 }, (_, i) => `job-${i}`)
  const broker = await withDead(ids).reopen()
  await complete(broker, dropCall(broker, 'job-0', 'indexes'))
  const { log } = broker.topic('t.c.dead').own
  const exists = t.mock.method(log, 'exists')
  assert.equal(await complete(broker, dropCall(broker, 'job-1000', 'drop')), 'done')
  assert.equal(await complete(broker, retryCall(broker, 'job-1999', 'retry')), 'done')
  assert.ok(exists.mock.callCount() < 50, `${exists.mock.callCount()} letters were visited`)
})
