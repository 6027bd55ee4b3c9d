// Each preview is compared with what the change then does.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { doAll } from '../../src/base/steps.ts'
import { MAX_COUNT_MS } from '../../src/history/counting.ts'
import type { SettingOverrides } from '../../src/settings/overrides.ts'
import { previewChange } from '../../src/topic/change-preview.ts'
import { MemoryBroker, withChannels, withSettings } from '../support/memory-broker.ts'

type ByChannel = Record<string, SettingOverrides>

const only = (type: string) => ({ filter: `json:/type in ${type}` })

function steps(broker: MemoryBroker, topic: SettingOverrides, byName: ByChannel = {}) {
  const channels = new Map(Object.entries(byName) as [ChannelName, SettingOverrides][])
  return previewChange(broker, broker.t, { topic, channels }, broker.clock)
}

function discards(broker: MemoryBroker, topic: SettingOverrides, channels?: ByChannel): string[] {
  return doAll(steps(broker, topic, channels)).discards.map(
    ({ channel = '-', setting, count }) => `${channel} ${setting} ${count}`,
  )
}

function consumed(broker: MemoryBroker): string[] {
  const consumer = broker.consume()
  broker.run()
  return consumer.finishAll()
}

test('a ttl discards the old messages, and the retries that will be old when they are due', () => {
  const broker = withChannels('c')
  broker.pub('old')
  broker.dpub('delayed', 100_000)
  broker.pass(20_000)
  broker.pub('late retry', 'early retry', 'young')
  const consumer = broker.consume('c', { readyCount: 3 })
  broker.run()
  consumer.setReady(0)
  const [old, late, early] = consumer.take()
  consumer.requeue(old!, 0)
  consumer.requeue(late!, 30_000)
  consumer.requeue(early!, 1_000)
  assert.deepEqual(discards(broker, { ttl: '1h' }), [])
  assert.deepEqual(discards(broker, { ttl: '10s' }, { c: { ttl: 'off' } }), [])
  assert.deepEqual(discards(broker, { ttl: '10s', when_expired: 'dead_letter' }), [])
  assert.deepEqual(discards(broker, { ttl: '10s', when_expired: 'dead_letter', max_dead: 1 }), [
    'c ttl 1',
  ])
  assert.deepEqual(discards(broker, { ttl: '10s' }), ['c ttl 2'])

  broker.t.changeSettings({ ttl: '10s' })
  consumer.setReady(10)
  for (let second = 0; second < 100; second++) {
    broker.pass(1_000)
    consumer.finishAll()
  }
  assert.equal(broker.c.stats().expiredCount, 2)
})

test('resetting an exemption discards by the inherited value, or by the ttl of a message', () => {
  const broker = withChannels('c')
  broker.t.changeSettings({ ttl: 'off' }, broker.c.name)
  broker.publish('t', 'own', 0, { '##ttl': 1_000 })
  broker.pub('plain')
  broker.pass(5_000)
  assert.deepEqual(discards(broker, {}, { c: { ttl: null } }), ['c ttl 1'])
  assert.deepEqual(discards(broker, { ttl: '2s' }, { c: { ttl: null } }), ['c ttl 2'])
})

test('ending dead letters for expired messages discards them', () => {
  const broker = withSettings({ ttl: '1s', when_expired: 'dead_letter' })
  broker.channel('t', 'c')
  broker.pub('a')
  broker.pass(2_000)
  assert.deepEqual(discards(broker, { when_expired: 'drop' }), ['c ttl 1'])
})

test('max_depth discards what exceeds it, without the deferred messages', () => {
  for (const [max_depth, lost] of [
    [10, 0],
    [7, 3],
    ['1MB', 0],
    ['5KB', 6],
  ] as const) {
    const broker = withChannels('c')
    broker.mpub(Array.from({ length: 10 }, () => 'x'.repeat(1_000)))
    broker.dpub('later', 60_000)
    assert.deepEqual(discards(broker, { max_depth }), [])
    const change = { max_depth, when_full: 'drop_oldest' }
    assert.deepEqual(discards(broker, change), lost === 0 ? [] : [`c max_depth ${lost}`])
    broker.t.changeSettings(change)
    broker.run()
    assert.equal(consumed(broker).length, 10 - lost)
  }
})

test('history is lost only if it is finished and beyond the new limit', () => {
  const broker = withChannels('c')
  broker.t.changeSettings({ retain_for: '1d' })
  broker.pub('a', 'b')
  consumed(broker)
  broker.c.subscribers[0]!.close()
  broker.pub('waiting')
  broker.pass(120_000)
  assert.deepEqual(discards(broker, { retain_for: '1h', retain_bytes: '1MB' }), [])
  for (const retain_for of ['1m', 0, null])
    assert.deepEqual(discards(broker, { retain_for }), ['- retain_for 2'])
})

test('retain_bytes discards the oldest segments', () => {
  const broker = new MemoryBroker({ maxBytesPerFile: 100_000 })
  broker.t.changeSettings({ retain_for: '1d' })
  const consumer = broker.consume()
  for (let i = 0; i < 15; i++) {
    broker.pub('x'.repeat(100_000))
    consumer.finishAll()
  }
  broker.pass(5_000)
  assert.deepEqual(discards(broker, { retain_bytes: '2MiB' }), [])
  const predicted = discards(broker, { retain_bytes: '1MiB' })
  broker.t.changeSettings({ retain_bytes: '1MiB' })
  broker.pass(5_000)
  assert.deepEqual(predicted, [`- retain_bytes ${broker.t.log.firstSequence - 1}`])
})

test('limits on dead letters count the stored ones', () => {
  const broker = withSettings({ max_attempts: 1 })
  const consumer = broker.consume()
  broker.pub('a', 'b', 'c')
  for (const message of consumer.take()) consumer.requeue(message, 0)
  broker.pass(10_000)
  assert.deepEqual(discards(broker, { max_dead: 3, keep_dead_for: '1m' }), [])
  assert.deepEqual(discards(broker, { max_dead: 1 }), ['c max_dead 2'])
  assert.deepEqual(discards(broker, {}, { c: { keep_dead_for: '5s' } }), ['c keep_dead_for 3'])
})

test('the first channels of a topic lose the messages that none of their filters matches', () => {
  const broker = new MemoryBroker()
  broker.t.deleteChannel(broker.c.name)
  broker.mpub(['a', 'b', 'b'].map((type) => JSON.stringify({ type })))
  assert.deepEqual(discards(broker, {}, { a: only('a'), b: only('b') }), [])
  assert.deepEqual(doAll(steps(broker, {}, { b: only('b'), z: only('z') })), {
    discards: [{ setting: 'filter', count: 1, unchecked: 0 }],
    filters: [
      { channel: 'b', checked: 2, hasMatch: true },
      { channel: 'z', checked: 3, hasMatch: false },
    ],
  })
})

test('a long backlog is not read for a ttl that it is too young for, and is unchecked if time runs out', () => {
  const broker = withChannels('c')
  broker.mpub(Array.from({ length: 10_000 }, () => 'x'))
  broker.pass(5_000)
  const stalled = (ttl: string) => {
    const work = steps(broker, { ttl })
    work.next()
    broker.clock.stall(MAX_COUNT_MS)
    return doAll(work).discards
  }
  assert.deepEqual(stalled('1h'), [])
  const { count, unchecked } = stalled('1s')[0]!
  assert.ok(unchecked > 0)
  assert.equal(count + unchecked, 10_000)
})
