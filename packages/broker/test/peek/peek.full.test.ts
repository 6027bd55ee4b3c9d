import assert from 'node:assert/strict'
import { suite, test } from 'node:test'

import type { Channel } from '../../src/channel/channel.ts'
import type { PeekState } from '../../src/peek/listing.ts'
import { peekChannel, type Peeked, type PeekedMessage, peekTopic } from '../../src/peek/peek.ts'
import { doAll } from '../../src/base/steps.ts'
import { bodies } from '../support/consumer.ts'
import { MemoryBroker, withChannels } from '../support/memory-broker.ts'

const LIMITS = { limit: 10, maxBytes: 1_000 }

function peek(channel: Channel, state: PeekState, limits = LIMITS): Peeked {
  return doAll(peekChannel(channel.own.view(), state, limits, (owner) => `owner ${owner}`))
}

function peekMessages(
  channel: Channel,
  state: PeekState = 'waiting',
  limits = LIMITS,
): readonly PeekedMessage[] {
  return peek(channel, state, limits).messages
}

function bodyOf(message: PeekedMessage): string {
  return Buffer.from(message.body_base64, 'base64').toString()
}

function peekBodies(channel: Channel, state: PeekState = 'waiting'): string[] {
  return peekMessages(channel, state).map(bodyOf)
}

void suite('peek', () => {
  void test('shows waiting messages, oldest first, without consuming them', () => {
    const broker = withChannels('c')
    broker.pub('a', 'b', 'c')
    const before = broker.c.stats()
    const [first] = peekMessages(broker.c)
    assert.deepEqual(peekBodies(broker.c), ['a', 'b', 'c'])
    assert.deepEqual(broker.c.stats(), before)
    const consumer = broker.consume()
    broker.run()
    const [delivered] = consumer.deliveries
    assert.deepEqual(
      [first?.id, first?.timestamp_ns, first?.attempts],
      [delivered?.id, String(delivered?.timestampNs), 0],
    )
    assert.equal(delivered?.attempts, 1, 'a peek is not a delivery')
  })

  void test('shows the client and deadline of messages in flight', () => {
    const broker = new MemoryBroker()
    const consumer = broker.consume('c', { readyCount: 2, msgTimeoutMs: 5_000 })
    broker.pub('a', 'b', 'c')
    const held = peekMessages(broker.c, 'in_flight')
    assert.deepEqual(held.map(bodyOf), ['a', 'b'])
    assert.deepEqual(
      held.map(({ client, attempts, due }) => [client, attempts, due! - broker.clock.wallMs()]),
      [
        [`owner ${consumer.id}`, 1, 5_000],
        [`owner ${consumer.id}`, 1, 5_000],
      ],
    )
    assert.deepEqual(peekBodies(broker.c), ['c'])
    consumer.finish(consumer.take()[0]!)
    broker.run()
    assert.deepEqual(peekBodies(broker.c, 'in_flight'), ['b', 'c'])
  })

  void test('shows requeued messages with their attempts, before new ones', () => {
    const broker = new MemoryBroker()
    const consumer = broker.consume('c', { readyCount: 1 })
    broker.pub('a', 'b')
    consumer.readyCount = 0
    consumer.requeue(consumer.take()[0]!, 0)
    broker.run()
    assert.deepEqual(
      peekMessages(broker.c).map((message) => [bodyOf(message), message.attempts]),
      [
        ['a', 1],
        ['b', 0],
      ],
    )
  })

  void test('shows deferred messages by due time, separately from waiting ones', () => {
    const broker = withChannels('c')
    broker.dpub('late', 3_000)
    broker.pub('now')
    broker.dpub('soon', 1_000)
    const deferred = peekMessages(broker.c, 'deferred')
    assert.deepEqual(
      deferred.map((message) => [bodyOf(message), message.due! - broker.clock.wallMs()]),
      [
        ['soon', 1_000],
        ['late', 3_000],
      ],
    )
    assert.deepEqual(peekBodies(broker.c), ['now'])
    broker.advance(1_000)
    assert.deepEqual(peekBodies(broker.c), ['soon', 'now'], 'it came due ahead of the cursor')
  })

  void test('omits messages that were finished ahead of the cursor', () => {
    const broker = new MemoryBroker()
    const consumer = broker.consume('c', { readyCount: 0 })
    broker.pub('a')
    broker.dpub('d', 100)
    broker.pub('b')
    broker.advance(100)
    consumer.readyCount = 2
    broker.c.ready(consumer)
    broker.run()
    const [, deferred] = consumer.take()
    assert.equal(deferred?.body, 'd')
    consumer.readyCount = 0
    consumer.finish(deferred)
    broker.run()
    assert.deepEqual(peekBodies(broker.c), ['b'])
  })

  void test('reads messages from disk across segments, without changing the tail', () => {
    const broker = new MemoryBroker({
      tailBytesPerTopic: 1024 * 1024,
      tailBytes: 2 * 1024 * 1024,
      maxBytesPerFile: 50_000,
    })
    broker.channel('t', 'c')
    const all = bodies(1, 1_000).map((body) => body.padEnd(4_000, '.'))
    for (let i = 0; i < all.length; i += 50) broker.mpub(all.slice(i, i + 50))
    assert.ok(broker.c.stats().backendDepth > 500, 'most of it is only on disk')
    assert.ok(broker.segments().length > 5)
    const shown = peekMessages(broker.c, 'waiting', { limit: 100, maxBytes: 4 })
    assert.deepEqual(
      shown.map(bodyOf),
      all.slice(0, 100).map((body) => body.slice(0, 4)),
    )
    assert.ok(shown.every((one) => one.truncated && one.body_bytes === 4_000))
    const consumer = broker.consume()
    broker.run()
    assert.deepEqual(consumer.takeBodies(), all)
  })

  void test('shows the pending messages after a restart', async () => {
    const broker = new MemoryBroker()
    const consumer = broker.consume('c', { readyCount: 1 })
    broker.pub('a', 'b')
    broker.dpub('d', 60_000)
    consumer.finish(consumer.take()[0]!)
    broker.run()
    const reopened = await broker.reopen()
    assert.deepEqual(peekBodies(reopened.c), ['b'])
    assert.deepEqual(peekBodies(reopened.c, 'deferred'), ['d'])
  })

  void test('skips holes in the log', () => {
    const broker = withChannels('c')
    broker.pub('a')
    const killed = broker.afterKill()
    killed.run()
    killed.pub('b')
    assert.deepEqual(peekBodies(killed.c), ['a', 'b'])
  })

  void test('shows nothing of a damaged batch', async () => {
    const broker = new MemoryBroker({ maxBytesPerFile: 200 })
    broker.channel('t', 'c')
    broker.mpub(bodies(1, 10))
    broker.pub('last')
    await broker.close()
    const file = broker.files.allFiles().find((name) => name.endsWith('.log'))!
    const content = Buffer.from(broker.files.readWhole(file)!)
    broker.files.put(file, content.fill(0, 100))
    const reopened = new MemoryBroker({}, broker.files)
    assert.deepEqual(peekBodies(reopened.c), ['last'])
  })

  void test('shows the remaining messages of ephemeral topics and channels', () => {
    const broker = new MemoryBroker({ memQueueSize: 3 })
    broker.channel('t#ephemeral', 'c#ephemeral')
    broker.publishMany('t#ephemeral', bodies(1, 5))
    broker.run()
    assert.deepEqual(peekBodies(broker.channel('t#ephemeral', 'c#ephemeral')), bodies(3, 5))
  })

  void test('shows what a topic keeps for its first channel', () => {
    const broker = new MemoryBroker()
    broker.pub('a', 'b')
    broker.dpub('d', 1_000)
    assert.deepEqual(doAll(peekTopic(broker.t.log, LIMITS)).messages.map(bodyOf), ['a', 'b'])
  })

  void test('stops at its limits, however large the backlog', () => {
    const broker = withChannels('c')
    broker.mpub(bodies(1, 100))
    assert.equal(peekMessages(broker.c, 'waiting', { limit: 7, maxBytes: 10 }).length, 7)
    broker.consume('c', { readyCount: 50 })
    broker.run()
    const held = peekMessages(broker.c, 'in_flight', { limit: 3, maxBytes: 10 })
    assert.deepEqual(held.map(bodyOf), bodies(1, 3))
    broker.c.setPaused(true)
    assert.equal(peekBodies(broker.c)[0], 'm51')
  })

  void test('shows the deferred messages that are due first, regardless of publish order', () => {
    const broker = withChannels('c')
    for (let i = 100; i > 0; i--) broker.dpub(`due ${i}`, i * 1_000)
    const first = peekMessages(broker.c, 'deferred', { limit: 3, maxBytes: 10 })
    assert.deepEqual(first.map(bodyOf), ['due 1', 'due 2', 'due 3'])
  })

  void test('reports when the search is incomplete', () => {
    const broker = withChannels('c')
    broker.pub('first')
    assert.deepEqual([peek(broker.c, 'waiting').complete], [true])
    for (let i = 0; i < 100_000; i++) broker.dpub('later', 60_000)
    broker.pub('behind them all')
    const { messages, complete } = peek(broker.c, 'waiting')
    assert.deepEqual([messages.map(bodyOf), complete], [['first'], false])
    const one = peek(broker.c, 'waiting', { limit: 1, maxBytes: 10 })
    assert.equal(one.complete, true, 'as many as were asked for')
  })
})
