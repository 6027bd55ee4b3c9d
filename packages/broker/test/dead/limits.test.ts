import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { deadLetters, MemoryBroker } from '../support/memory-broker.ts'

const C = 'c' as ChannelName
const MINUTE_MS = 60_000

function withLimits(limits: object): MemoryBroker {
  const broker = new MemoryBroker()
  broker.channel('t', 'c')
  broker.t.changeSettings({ max_attempts: 1, ...limits }, C)
  return broker
}

function fail(broker: MemoryBroker, ...bodies: string[]): void {
  const consumer = broker.consume()
  broker.pub(...bodies)
  for (const delivery of consumer.take()) consumer.requeue(delivery, 0)
  broker.run()
  consumer.leave()
}

const kept = (broker: MemoryBroker): number => broker.channel('t.c.dead', 'kept').own.pendingCount

test('max_dead keeps the newest dead letters, also after a restart', async () => {
  const first = withLimits({ max_dead: 2 })
  fail(first, 'a', 'b', 'c')
  assert.equal(kept(first), 2)
  const broker = await first.reopen()
  fail(broker, 'd')
  assert.deepEqual(deadLetters(broker), ['c', 'd'])
})

test('max_dead=none keeps none, and a kill does not bring their messages back', () => {
  const first = withLimits({ max_dead: 'none' })
  fail(first, 'a', 'b')
  assert.equal(kept(first), 0)
  const broker = first.afterKill()
  broker.run()
  assert.deepEqual([kept(broker), broker.c.own.pendingCount], [0, 0])
})

test('a limit applies at once to existing dead letters, and 0 lifts it', () => {
  const broker = withLimits({})
  fail(broker, 'a', 'b', 'c')
  broker.t.changeSettings({ max_dead: 1 }, C)
  broker.run()
  assert.equal(kept(broker), 1)
  broker.t.changeSettings({ max_dead: 0 }, C)
  fail(broker, 'd')
  assert.deepEqual(deadLetters(broker), ['c', 'd'])
})

test('keep_dead_for discards a dead letter after that time, and at most an eighth later', () => {
  const broker = withLimits({ keep_dead_for: '80m' })
  fail(broker, 'old')
  broker.pass(40 * MINUTE_MS)
  fail(broker, 'new')
  broker.pass(39 * MINUTE_MS)
  assert.equal(kept(broker), 2)
  broker.pass(11 * MINUTE_MS)
  assert.equal(kept(broker), 1)
  broker.pass(40 * MINUTE_MS)
  assert.equal(kept(broker), 0)
})

test('the limits end with their channel or topic', () => {
  for (const remove of [
    (one: MemoryBroker) => one.t.deleteChannel(C),
    (one: MemoryBroker) => one.delete('t'),
  ]) {
    const broker = withLimits({ keep_dead_for: '1m' })
    fail(broker, 'a')
    remove(broker)
    broker.pass(10 * MINUTE_MS)
    assert.equal(kept(broker), 1)
  }
})

test("the dead-letter topic's own limits take precedence", () => {
  const broker = withLimits({ max_dead: 1, keep_dead_for: '1m' })
  broker.topic('t.c.dead').changeSettings({ max_depth: 2, when_full: 'drop_oldest', ttl: '1d' })
  fail(broker, 'a', 'b', 'c')
  broker.pass(10 * MINUTE_MS)
  assert.deepEqual(deadLetters(broker), ['b', 'c'])
})
