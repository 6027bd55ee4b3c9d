import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'

import { MemoryBroker } from '@tsq/broker/testing'
import { silentLogger } from '@tsq/daemon'
import type { ChannelName } from '@tsq/protocol'

import { MissedChannels } from '../../src/lookup/missed-channels.ts'

const NEW = 'new' as ChannelName

/** A node with one old message and two new ones. @param others the channels of other nodes, as `node/channel`. */
function returned(others: string, values: Record<string, unknown> = {}) {
  const broker = new MemoryBroker()
  const consumer = broker.consume()
  broker.pub('old')
  const state = { isLookupdUp: true, isDiskFull: false }
  const channels = others
    .split(' ')
    .map((one) => ({ topic: 't', node: one[0]!, channel: one.slice(2) }))
  const copy = { revision: 1, topic: { ttl: '1h' }, channels: { new: values } }
  const missed = new MissedChannels(broker.list(), {
    clock: broker.clock,
    logger: silentLogger(),
    requestTimeoutMs: 5_000,
    signal: new AbortController().signal,
    settings: { ask: async () => ({ kind: 'answered', copy }) },
    isDiskFull: () => state.isDiskFull,
    query: async () => ({
      channels: state.isLookupdUp ? channels : [],
      isComplete: state.isLookupdUp,
    }),
  })
  broker.pub('1', '2')
  assert.deepEqual(consumer.finishAll(), ['old', '1', '2'])
  const pass = async (ms: number): Promise<void> => {
    await setImmediate()
    broker.advance(ms)
  }
  return { broker, missed, state, pass }
}

for (const [others, values, isLearned] of [
  ['a/c a/new', {}, true],
  ['a/new b/new d/c', {}, true],
  ['a/new b/c#ephemeral', {}, true],
  ['a/new b/c', {}, false],
  ['a/new#ephemeral', {}, false],
  ['a/new', { alert_after: 'never' }, false],
  ['a/new b/new', { alert_after: 'never' }, true],
] as const) {
  test(`${others} with ${JSON.stringify(values)} gives ${isLearned ? 'a' : 'no'} new channel`, async () => {
    const { broker, missed } = returned(others, values)
    await missed.learn()
    assert.deepEqual([...broker.t.channels.keys()], isLearned ? ['c', 'new'] : ['c'])
  })
}

test('a channel that is learned late has its settings, and exactly the messages since the start', async () => {
  const { broker, missed, state, pass } = returned('a/new', { max_attempts: 3 })
  state.isLookupdUp = false
  const learning = missed.learn()
  await pass(60_000)
  state.isLookupdUp = true
  await learning
  const { maxAttempts, ttl } = broker.t.channels.get(NEW)!.settings
  assert.deepEqual([maxAttempts, ttl], [3, 'unset'])
  const consumer = broker.consume('new')
  await pass(100)
  assert.deepEqual(consumer.finishAll(), ['1', '2'])
})

test('a channel that is deleted meanwhile stays deleted', async () => {
  const { broker, missed } = returned('a/new')
  missed.channelDeleted(broker.t, NEW)
  await missed.learn()
  assert.equal(broker.t.channels.size, 1)
})

for (const isDiskFull of [true, false]) {
  test(`without nsqlookupd, messages are kept until ${isDiskFull ? 'the disk is full' : 'ten minutes have passed'}`, async () => {
    const { broker, missed, state, pass } = returned('a/new')
    Object.assign(state, { isLookupdUp: false, isDiskFull })
    const learning = missed.learn()
    await pass(isDiskFull ? 0 : 600_000)
    await learning
    assert.equal(broker.t.channel(NEW).stats().depth, 0)
  })
}
