// A queue's channel `c` keeps its ids. The channel `archive` only reads copies of the jobs.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { DECLARED, encodeDeclared } from '../../src/settings/declared.ts'
import { type MemoryBroker, withSettings } from '../support/memory-broker.ts'
import { add, cancel, consumeAll, replace, REUSE, TRACKED } from './jobs.ts'

const OF_QUEUE = { max_reported_attempts: 5 }

function archivedQueue(): MemoryBroker {
  const broker = withSettings({ ...TRACKED, dedupe_for: '1h' })
  broker.t.changeSettings({ ...OF_QUEUE, [DECLARED]: encodeDeclared(OF_QUEUE) }, broker.c.name)
  broker.channel('t', 'archive')
  return broker
}

for (const archiver of ['stopped', 'running']) {
  test(`the id of a finished job is free although a ${archiver} archiver has the job`, () => {
    const broker = archivedQueue()
    if (archiver === 'running') broker.consume('archive', { msgTimeoutMs: 600_000 })
    add(broker, 'a', 'first', 0, REUSE)
    assert.deepEqual(consumeAll(broker, 'c'), ['first'])
    broker.pass(10_000)
    for (const one of [broker.afterKill(), broker]) {
      assert.equal(add(one, 'a', 'second', 0, REUSE), true)
      assert.equal(add(one, 'a', 'second', 0, REUSE), false)
      assert.deepEqual(consumeAll(one, 'c'), ['second'])
    }
  })
}

test('without a queue, every durable channel keeps an id', () => {
  const broker = withSettings(TRACKED)
  broker.channel('t', 'c')
  broker.channel('t', 'archive')
  add(broker, 'a', 'first')
  assert.deepEqual(consumeAll(broker, 'c'), ['first'])
  assert.equal(add(broker, 'a', 'first', 0, REUSE), false)
})

test("a replacement does not wait for an archiver's delivery", () => {
  const broker = archivedQueue()
  broker.consume('archive')
  add(broker, 'a', 'old')
  broker.run()
  assert.equal(replace(broker, 'a', 'new'), 'replaced')
  broker.run()
  for (const one of [broker.afterKill(), broker]) assert.deepEqual(consumeAll(one, 'c'), ['new'])
})

test('a replacement of a waiting job still reaches the archive, also after a kill', () => {
  const broker = archivedQueue()
  add(broker, 'a', 'old')
  broker.pass(10_000)
  replace(broker, 'a', 'new')
  broker.run()
  broker.t.own.saver.saveChannel(broker.c.own, true)
  for (const one of [broker.afterKill(), broker])
    assert.deepEqual(consumeAll(one, 'archive'), ['new'])
})

test('cancelling a job frees its id although the archiver has it in flight', async () => {
  const broker = archivedQueue()
  broker.consume('archive')
  add(broker, 'a', 'job')
  broker.run()
  await cancel(broker, 'a')
  for (const one of [broker.afterKill(), broker]) assert.equal(add(one, 'a', 'job'), true)
})

test("cancelling only the archive's copy leaves the id of a finished job taken", async () => {
  const broker = archivedQueue()
  add(broker, 'a', 'job')
  consumeAll(broker, 'c')
  await cancel(broker, 'a')
  for (const one of [broker.afterKill(), broker]) assert.equal(add(one, 'a', 'job'), false)
})

test('emptying the queue frees its ids although the archive has the jobs', () => {
  const broker = archivedQueue()
  add(broker, 'a', 'job')
  broker.run()
  broker.t.emptyChannel(broker.c)
  broker.pass(10_000)
  for (const one of [broker.afterKill(), broker]) assert.equal(add(one, 'a', 'job'), true)
})
