import assert from 'node:assert/strict'
import { test } from 'node:test'

import { bodiesOf, drain } from '../support/manual-broker.ts'
import { type MemoryBroker, withChannels } from '../support/memory-broker.ts'
import { seek } from '../support/seek.ts'
import { add, TRACKED } from './jobs.ts'

function tracked(...channels: string[]): MemoryBroker {
  const broker = withChannels(...channels)
  broker.t.changeSettings(TRACKED)
  return broker
}

async function settle(broker: MemoryBroker): Promise<void> {
  broker.pass(50)
  await new Promise(setImmediate)
  broker.pass(2_000)
}

test('emptying a channel frees the ids of its waiting and deferred messages, also after a kill', async () => {
  const broker = tracked('c')
  add(broker, 'waiting', 'old')
  add(broker, 'deferred', 'old', 9_000)
  broker.run()
  broker.t.emptyChannel(broker.channel('t', 'c'))
  await settle(broker)
  assert.deepEqual([broker.channel('t', 'c').own.pendingCount, broker.t.stats().depth], [0, 0])
  for (const one of [broker.afterKill(), broker]) {
    const stored = ['waiting', 'deferred', 'waiting'].map((id) => add(one, id, id))
    assert.deepEqual(stored, [true, true, false])
    assert.deepEqual(bodiesOf(drain(one, 't', 'c')), ['deferred', 'waiting'])
  }
})

const DISCARDS: Record<string, (broker: MemoryBroker) => unknown> = {
  'emptying the channel': (broker) => broker.t.emptyChannel(broker.c),
  'a seek to the end': (broker) => seek(broker, 'end'),
  'deleting the channel': (broker) => broker.t.deleteChannel(broker.c.name),
}

for (const [name, discard] of Object.entries(DISCARDS)) {
  test(`${name} frees the ids of waiting messages only, also if a kill follows at once`, () => {
    const broker = tracked('c')
    const ids = ['finished', 'running', 'retried', 'waiting', 'deferred']
    for (const id of ids) add(broker, id, id, id === 'deferred' ? 9_000 : 0)
    const consumer = broker.consume('c', { readyCount: 3 })
    broker.run()
    consumer.setReady(0)
    consumer.finish(consumer.deliveries[0]!)
    consumer.requeue(consumer.newest, 5_000)
    discard(broker)
    for (const one of [broker.afterKill(), broker])
      assert.deepEqual(
        ids.filter((id) => add(one, id, 'new')),
        ['retried', 'waiting', 'deferred'],
      )
  })
}

test('emptying a topic frees the ids of the messages that it withholds', async () => {
  const broker = tracked()
  add(broker, 'a', 'old')
  broker.run()
  broker.t.empty()
  await settle(broker)
  assert.equal(broker.t.stats().depth, 0)
  for (const one of [broker.afterKill(), broker]) {
    assert.ok(add(one, 'a', 'new'))
    assert.deepEqual(bodiesOf(drain(one, 't', 'c')), ['new'])
  }
})

test('an id stays taken while another channel has its message, also after a kill', async () => {
  const broker = tracked('c', 'd')
  add(broker, 'a', 'old')
  broker.run()
  broker.t.emptyChannel(broker.channel('t', 'c'))
  await settle(broker)
  for (const one of [broker.afterKill(), broker]) {
    assert.deepEqual(bodiesOf(drain(one, 't', 'd')), ['old'])
    assert.ok(!add(one, 'a', 'new'))
  }
})

test('an id stays taken if another channel has handled its message, unless that is ephemeral', async () => {
  for (const [other, isFreed] of [
    ['d', false],
    ['d#ephemeral', true],
  ] as const) {
    const broker = tracked('c', other)
    add(broker, 'a', 'old')
    broker.run()
    assert.deepEqual(bodiesOf(drain(broker, 't', other)), ['old'])
    broker.t.emptyChannel(broker.channel('t', 'c'))
    await settle(broker)
    assert.equal(add(broker, 'a', 'new'), isFreed, other)
  }
})
