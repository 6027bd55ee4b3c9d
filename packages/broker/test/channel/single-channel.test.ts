import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { bodiesOf, drain } from '../support/manual-broker.ts'
import { bodies, Consumer } from '../support/consumer.ts'
import { type MemoryBroker, withChannels } from '../support/memory-broker.ts'

const HOUR_MS = 3_600_000

function publishFor(broker: MemoryBroker, channel: string, ...all: readonly string[]): void {
  for (const body of all) {
    broker.t.intake.publishFor(channel as ChannelName, Buffer.from(body), false)
  }
  broker.run()
}

test('a single-channel message is delivered immediately, and counted only in its channel', () => {
  const broker = withChannels('c', 'other')
  const consumer = broker.consume('c', { readyCount: 1 })
  const other = broker.consume('other')
  broker.mpub(bodies(1, 3))
  publishFor(broker, 'c', 'one', 'two')
  broker.pub('m4')
  assert.equal(consumer.channel.stats().depth, 5)
  consumer.setReady(10)
  broker.run()
  assert.deepEqual(
    consumer.take().map(({ body, attempts }) => [body, attempts]),
    [
      ['m1', 1],
      ['one', 1],
      ['two', 1],
      ['m2', 1],
      ['m3', 1],
      ['m4', 1],
    ],
  )
  assert.deepEqual(other.takeBodies(), bodies(1, 4))
  assert.equal(consumer.channel.stats().messageCount, 6)
  assert.equal(other.channel.stats().messageCount, 4)
  assert.equal(other.channel.stats().depth, 0)
})

test('no other channel gets it after a restart or a crash', async () => {
  const broker = withChannels('c', 'other')
  publishFor(broker, 'c', 'one')
  broker.pub('m')
  const killed = broker.afterKill()
  const next = await broker.reopen()
  for (const later of [killed, next]) {
    assert.equal(later.channel('t', 'other').stats().depth, 1)
    assert.deepEqual(bodiesOf(drain(later, 't', 'c')), ['m', 'one'])
    assert.deepEqual(bodiesOf(drain(later, 't', 'other')), ['m'])
  }
})

test('it stays addressed to its channel while the topic is paused', () => {
  const broker = withChannels('c', 'other')
  broker.t.setPaused(true)
  publishFor(broker, 'c', 'one')
  broker.pub('m')
  broker.t.setPaused(false)
  const counts = ['c', 'other'].map((name) => broker.channel('t', name).stats().messageCount)
  assert.deepEqual(counts, [2, 1])
  assert.deepEqual(bodiesOf(drain(broker, 't', 'other')), ['m'])
  assert.deepEqual(bodiesOf(drain(broker, 't', 'c')), ['m', 'one'])
})

test('a replay delivers it in log order, and other channels still skip it', () => {
  const broker = withChannels('c', 'other')
  broker.t.changeSettings({ retain_for: '1h' })
  broker.mpub(bodies(1, 2))
  publishFor(broker, 'c', 'one')
  broker.pub('m3')
  const replayed = ['c', 'other'].map((name) => {
    const channel = broker.channel('t', name)
    channel.own.admin.empty()
    channel.own.admin.seek(1)
    assert.equal(channel.stats().messageCount, name === 'c' ? 8 : 6)
    const consumer = new Consumer(channel)
    broker.run()
    return consumer.takeBodies()
  })
  assert.deepEqual(replayed, [
    ['m1', 'm2', 'one', 'm3'],
    ['m1', 'm2', 'm3'],
  ])
  // Messages published after the replay began do not wait for its end.
  publishFor(broker, 'c', 'two')
  assert.equal(broker.c.stats().inFlightCount, 5)
})

test('it is exempt from deduplication, as a duplicate and as an original', () => {
  const broker = withChannels('c', 'other')
  broker.t.changeSettings({ dedupe_by: 'body' })
  broker.pub('m', 'm')
  publishFor(broker, 'c', 'm', 'new')
  broker.pub('new')
  const killed = broker.afterKill()
  assert.deepEqual(bodiesOf(drain(killed, 't', 'c')), ['m', 'm', 'new', 'new'])
})

test('its id is not added to the deduplication window at startup', () => {
  const broker = withChannels('c', 'other')
  broker.t.changeSettings({ dedupe_by: 'body' })
  publishFor(broker, 'c', 'm')
  const killed = broker.afterKill()
  killed.pub('m')
  assert.equal(killed.t.stats().duplicateCount, 0)
  killed.pub('m')
  assert.equal(killed.t.stats().duplicateCount, 1)
})

test('a wrong clock does not turn a deferred message into a single-channel one', () => {
  const broker = withChannels('c', 'other')
  // As on a machine without a battery-backed clock.
  broker.clock.setWall(1_000)
  broker.dpub('m', HOUR_MS)
  broker.advance(HOUR_MS)
  assert.equal(broker.channel('t', 'other').stats().depth, 1)
})
