import assert from 'node:assert/strict'
import { suite, test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import type { Topic } from '../../src/topic/topic.ts'
import { freshFiles, ManualBroker } from '../support/manual-broker.ts'

function publish(topic: Topic, text: string, delayMs = 0): void {
  const body = Buffer.from(text)
  topic.intake.publish(body, 0, body.length, delayMs)
}

function channelDepth(topic: Topic, name: string): number {
  return topic.channel(name as ChannelName).stats().depth
}

for (const name of ['orders', 'orders#ephemeral']) {
  void suite(`a held topic (${name})`, () => {
    void test('acknowledges publishes, and all channels created meanwhile start at its first message', () => {
      const broker = new ManualBroker(freshFiles())
      const topic = broker.topic(name)
      topic.suspendFanout()
      publish(topic, 'one')
      broker.run()
      assert.equal(topic.intake.outcomeOf(topic.endSequence - 1, topic.endSequence), 'acknowledged')
      topic.channel('a' as ChannelName)
      publish(topic, 'two')
      broker.run()
      topic.channel('b' as ChannelName)
      assert.equal(topic.stats().depth, 2)
      assert.equal(channelDepth(topic, 'a'), 0)
      topic.resumeFanout()
      assert.equal(topic.stats().depth, 0)
      assert.equal(channelDepth(topic, 'a'), 2)
      assert.equal(channelDepth(topic, 'b'), 2)
      assert.equal(channelDepth(topic, 'c'), 0, 'a later channel begins at the end')
    })

    void test('keeps its messages for the first channel if none was created', () => {
      const broker = new ManualBroker(freshFiles())
      const topic = broker.topic(name)
      topic.suspendFanout()
      publish(topic, 'one')
      broker.run()
      topic.resumeFanout()
      assert.equal(topic.stats().depth, 1)
      assert.equal(channelDepth(topic, 'a'), 1)
    })

    void test('stays paused when released', () => {
      const broker = new ManualBroker(freshFiles())
      const topic = broker.topic(name)
      topic.suspendFanout()
      topic.channel('a' as ChannelName)
      topic.setPaused(true)
      publish(topic, 'one')
      broker.run()
      topic.resumeFanout()
      assert.equal(channelDepth(topic, 'a'), 0)
      topic.setPaused(false)
      assert.equal(channelDepth(topic, 'a'), 1)
    })

    void test('stays held when unpaused', () => {
      const broker = new ManualBroker(freshFiles())
      const topic = broker.topic(name)
      topic.suspendFanout()
      topic.setPaused(true)
      topic.channel('a' as ChannelName)
      publish(topic, 'one')
      broker.run()
      topic.setPaused(false)
      topic.channel('b' as ChannelName)
      topic.resumeFanout()
      assert.equal(channelDepth(topic, 'a'), 1)
      assert.equal(channelDepth(topic, 'b'), 1)
    })

    void test('can be emptied, and deleted', () => {
      const broker = new ManualBroker(freshFiles())
      const topic = broker.topic(name)
      topic.suspendFanout()
      topic.channel('a' as ChannelName)
      publish(topic, 'one')
      broker.run()
      topic.empty()
      publish(topic, 'two')
      broker.run()
      topic.channel('b' as ChannelName)
      broker.delete(name)
      topic.resumeFanout()
      assert.equal(broker.find(name), undefined)
    })
  })
}

void test('a held ephemeral topic keeps no more than --mem-queue-size', () => {
  const broker = new ManualBroker(freshFiles(), { memQueueSize: 10 })
  const topic = broker.topic('orders#ephemeral')
  topic.suspendFanout()
  const early = topic.channel('a#ephemeral' as ChannelName)
  for (let i = 0; i < 100; i++) {
    publish(topic, `${i}`)
    broker.run()
    assert.ok(topic.stats().depth <= 10)
    assert.ok(early.stats().depth <= 10)
  }
  const late = topic.channel('b' as ChannelName)
  topic.resumeFanout()
  broker.run()
  assert.equal(early.stats().messageCount, 100)
  assert.equal(early.stats().depth, 10)
  assert.equal(late.stats().depth, 10)
})

void test('deferred messages of a held topic are deferred in every channel', () => {
  const broker = new ManualBroker(freshFiles())
  const topic = broker.topic('orders')
  topic.suspendFanout()
  topic.channel('a' as ChannelName)
  publish(topic, 'later', 1_000)
  broker.run()
  topic.channel('b' as ChannelName)
  topic.resumeFanout()
  for (const name of ['a', 'b']) {
    const { deferredCount, depth } = topic.channel(name as ChannelName).stats()
    assert.deepEqual({ deferredCount, depth }, { deferredCount: 1, depth: 0 }, name)
  }
})

for (const isKilled of [true, false]) {
  void test(`held messages survive a ${isKilled ? 'crash' : 'restart'}`, async () => {
    const files = freshFiles()
    const broker = new ManualBroker(files)
    const topic = broker.topic('orders')
    topic.suspendFanout()
    publish(topic, 'one')
    broker.run()
    topic.channel('a' as ChannelName)
    publish(topic, 'two')
    broker.run()
    if (!isKilled) await broker.close()
    const again = new ManualBroker(files.clone())
    assert.equal(channelDepth(again.topic('orders'), 'a'), 2)
    await again.close()
  })
}
