// Interactions between settings: one test for each pair.

import assert from 'node:assert/strict'
import { suite, test } from 'node:test'

import { cancelMessage } from '../../src/topic/cancelling.ts'
import { PublishFailure } from '../../src/log/outcomes.ts'
import { bodies } from '../support/consumer.ts'
import { deadLetters, MemoryBroker, withSettings } from '../support/memory-broker.ts'
import { seek } from '../support/seek.ts'

const HOUR_MS = 3_600_000
const BODY = 'x'.repeat(10_000)

void suite('history', () => {
  void test('and max_depth: history does not count', () => {
    const broker = withSettings(
      { retain_for: '1d', max_depth: '100KB' },
      { maxBytesPerFile: 20_000 },
    )
    const consumer = broker.consume()
    for (let i = 0; i < 30; i++) {
      broker.pub(BODY)
      consumer.finishAll()
    }
    assert.ok(broker.t.log.diskBytes > 300_000, 'history is kept')
    assert.equal(broker.c.stats().depth, 0)
  })

  void test('and dedupe_by: segments are retained for the longer of the two times', () => {
    for (const [retainFor, dedupeFor] of [
      ['10m', '2h'],
      ['2h', '10m'],
    ]) {
      const broker = withSettings({
        retain_for: retainFor,
        dedupe_by: 'body',
        dedupe_for: dedupeFor,
      })
      const consumer = broker.consume()
      broker.pub('m')
      consumer.finishAll()
      broker.advance(1.9 * HOUR_MS)
      assert.equal(broker.segments().length, 1)
      broker.advance(0.5 * HOUR_MS)
      assert.deepEqual(broker.segments(), [])
    }
  })

  void test('can be replayed after a channel was emptied, but not after the topic was', () => {
    const broker = withSettings({ retain_for: '1d' })
    broker.pub('gone')
    broker.t.empty()
    const consumer = broker.consume('c', { readyCount: 0 })
    broker.pub('emptied')
    broker.t.emptyChannel(broker.c)
    consumer.setReady(10)
    assert.equal(seek(broker, 'beginning'), 1)
    assert.deepEqual(consumer.takeBodies(), ['emptied'])
    broker.delete('t')
    assert.equal(seek(broker, 'beginning'), 0)
  })
})

void suite('a replay', () => {
  void test('and deferred messages: due ones are replayed in log order, others at their due time', () => {
    const broker = withSettings({ retain_for: '1d' })
    const consumer = broker.consume()
    broker.dpub('due', 1_000)
    broker.pub('m')
    broker.dpub('later', HOUR_MS)
    broker.advance(1_000)
    consumer.finishAll()
    seek(broker, 'beginning')
    assert.deepEqual(consumer.finishAll(), ['due', 'm'])
    broker.advance(HOUR_MS)
    assert.deepEqual(consumer.finishAll(), ['later'])
  })

  void test('and ttl: expired messages stay expired, unless the channel has ttl=off', () => {
    const broker = withSettings({ retain_for: '1d', ttl: '30s' })
    const consumer = broker.consume()
    broker.pub('old')
    consumer.finishAll()
    broker.advance(31_000)
    broker.pub('new')
    consumer.finishAll()
    seek(broker, 'beginning')
    assert.deepEqual(consumer.finishAll(), ['new'])
    assert.equal(broker.c.stats().expiredCount, 1)
    broker.t.changeSettings({ ttl: 'off' }, broker.c.name)
    seek(broker, 'beginning')
    assert.deepEqual(consumer.finishAll(), ['old', 'new'])
  })

  void test('and max_depth: it is refused if the channel would be full', () => {
    const broker = withSettings({ retain_for: '1d', max_depth: 10 })
    const consumer = broker.consume()
    for (const body of bodies(1, 15)) broker.pub(body)
    consumer.finishAll()
    const full =
      't/c would have 15 messages waiting, max_depth is 10: set max_depth=0 for the channel first'
    assert.throws(() => seek(broker, 'beginning'), { message: full })
    assert.deepEqual(consumer.take(), [])
    broker.t.changeSettings({ max_depth: '1KB', when_full: 'drop_oldest' })
    assert.throws(() => seek(broker, 'beginning'), /would have \d+ bytes waiting, max_depth is 1KB/)
    assert.equal(seek(broker, 'end'), 0)
    broker.t.changeSettings({ max_depth: 0 }, broker.c.name)
    assert.equal(seek(broker, 'beginning'), 15)
  })

  void test('and dead letters: existing ones stay, and a message that fails again gets a new one', () => {
    const broker = withSettings({ retain_for: '1d', max_attempts: 1 })
    const consumer = broker.consume()
    broker.pub('m')
    const failDelivery = (): void => {
      const { id, attempts } = consumer.take()[0]!
      assert.equal(attempts, 1)
      consumer.requeue({ id }, 0)
      broker.run()
    }
    failDelivery()
    broker.advance(2_000)
    seek(broker, 'beginning')
    // The dead letter is for the delivery before the seek, so it settles nothing after a crash.
    assert.equal(broker.afterKill().c.stats().depth, 1)
    failDelivery()
    assert.equal(broker.afterKill().c.stats().depth, 0)
    assert.deepEqual(deadLetters(broker), ['m', 'm'])
  })

  void test('and an ephemeral channel: it replays what exists, and pins no segment', () => {
    const broker = withSettings({ retain_for: '1h' }, { memQueueSize: 10, maxBytesPerFile: 2_000 })
    const first = broker.consume()
    for (const body of bodies(1, 100)) broker.pub(body.padEnd(100))
    first.finishAll()
    const late = broker.consume('late#ephemeral', { readyCount: 5 })
    assert.equal(seek(broker, 'beginning', late.channel), 100)
    assert.equal(late.finishAll().length, 5)
    broker.advance(2 * HOUR_MS)
    assert.deepEqual(broker.segments(), [])
    late.setReady(1_000)
    broker.pub('new')
    assert.equal(late.takeBodies().at(-1), 'new')
  })

  void test('and an ephemeral channel that copies another: it gets all its pending messages', () => {
    const broker = withSettings({}, { memQueueSize: 10 })
    broker.consume('c', { readyCount: 0 })
    broker.mpub(bodies(1, 100))
    const copy = broker.consume('copy#ephemeral', { readyCount: 200 })
    assert.equal(seek(broker, 'channel:c', copy.channel), 100)
    assert.equal(copy.takeBodies().length, 100)
  })

  void test('and a paused topic: it replays up to where the pause began', () => {
    const broker = withSettings({ retain_for: '1d' })
    const consumer = broker.consume()
    broker.pub('before')
    consumer.finishAll()
    broker.t.setPaused(true)
    broker.pub('held')
    assert.equal(seek(broker, 'beginning'), 1)
    assert.deepEqual(consumer.finishAll(), ['before'])
    broker.t.setPaused(false)
    broker.run()
    assert.deepEqual(consumer.finishAll(), ['held'])
  })

  void test('and cancelled messages: a replay leaves them out', () => {
    const broker = withSettings({ retain_for: '1d' })
    const consumer = broker.consume('c', { readyCount: 0 })
    const { from } = broker.publish('t', 'cancelled')
    broker.pub('m')
    void cancelMessage(broker.t, broker.t.intake.idOf(from))
    broker.advance(2_000)
    consumer.setReady(10)
    broker.run()
    assert.deepEqual(consumer.finishAll(), ['m'])
    assert.equal(seek(broker, 'beginning'), 1)
    assert.deepEqual(consumer.finishAll(), ['m'])
  })

  void test('and dedupe_by: replayed messages are not deduplicated', () => {
    const broker = withSettings({ retain_for: '1d', dedupe_by: 'body' })
    const consumer = broker.consume()
    broker.pub('m', 'm')
    assert.deepEqual(consumer.finishAll(), ['m'])
    seek(broker, 'beginning')
    assert.deepEqual(consumer.finishAll(), ['m'])
    broker.pub('m')
    assert.deepEqual(consumer.take(), [], 'its id is still remembered')
  })
})

void suite('ttl', () => {
  void test('and deferred messages: the TTL starts when they are due', () => {
    const broker = withSettings({ ttl: '30s' })
    const consumer = broker.consume()
    broker.publish('t', 'own', 100_000, { '##ttl': '5000' })
    broker.dpub('d', 100_000)
    broker.advance(100_000)
    const [own, other] = consumer.take()
    assert.deepEqual([own!.body, other!.body], ['own', 'd'])
    for (const delivery of [own!, other!]) consumer.requeue(delivery, 6_000)
    broker.advance(6_000)
    assert.deepEqual(consumer.takeBodies(), ['d'])
  })

  void test('and waiting messages: the TTL keeps running, whatever they wait for', () => {
    const broker = withSettings({ ttl: '30s', rate: 0.1 })
    const consumer = broker.consume()
    broker.pub('requeued', 'slowed')
    consumer.requeue(consumer.take()[0]!, 31_000)
    broker.t.setChannelPaused(broker.c, true)
    broker.advance(31_000)
    broker.t.setChannelPaused(broker.c, false)
    broker.run()
    assert.deepEqual(consumer.take(), [])
    assert.equal(broker.c.stats().expiredCount, 2)
  })

  void test('and messages in flight: a last failure after the TTL still makes a dead letter', () => {
    const broker = withSettings({ ttl: '30s', max_attempts: 1 })
    const consumer = broker.consume('c', { msgTimeoutMs: HOUR_MS })
    broker.pub('finished', 'failed')
    const [finished, failed] = consumer.take()
    broker.advance(31_000)
    assert.equal(consumer.finish(finished!), 'done')
    consumer.requeue(failed!, 0)
    broker.run()
    assert.deepEqual(consumer.take(), [])
    const { finishCount, expiredCount, deadCount } = broker.c.stats()
    assert.deepEqual([finishCount, expiredCount, deadCount], [1, 0, 1])
  })

  void test('and dead letters: expired messages are not dead-lettered, and dead letters do not expire', () => {
    const broker = withSettings({ max_attempts: 1 })
    const consumer = broker.consume()
    broker.publish('t', 'm', 0, { '##ttl': '5000' })
    broker.run()
    consumer.requeue(consumer.take()[0]!, 0)
    broker.run()
    broker.advance(HOUR_MS)
    assert.deepEqual(deadLetters(broker), ['m'])
  })

  void test('and dedupe_by: the id of an expired message is still remembered', () => {
    const broker = withSettings({ ttl: '10ms', dedupe_by: 'body' })
    const consumer = broker.consume('c', { readyCount: 0 })
    broker.pub('m')
    broker.advance(1_000)
    broker.pub('m')
    consumer.setReady(10)
    broker.run()
    assert.deepEqual(consumer.take(), [])
    assert.equal(broker.t.stats().duplicateCount, 1)
  })
})

void suite('max_depth', () => {
  void test('and a paused channel: it fills, and then refuses', () => {
    const broker = withSettings({ max_depth: 3 })
    broker.consume()
    broker.t.setChannelPaused(broker.c, true)
    broker.pub('m1', 'm2', 'm3')
    assert.throws(() => broker.pub('m4'), PublishFailure)
  })

  void test('and dead letters: they are accepted even if their topic is full', () => {
    const topics = [{ match: 't' }, { match: '*.dead', max_depth: 1 }]
    const broker = new MemoryBroker({ topics })
    broker.t.changeSettings({ max_attempts: 1 })
    const consumer = broker.consume()
    broker.mpub(bodies(1, 3))
    for (const delivery of consumer.take()) {
      consumer.requeue(delivery, 0)
      broker.run()
    }
    assert.throws(() => broker.publish('t.c.dead', 'm'), /is full/)
    assert.deepEqual(deadLetters(broker), bodies(1, 3))
  })

  void test('and dedupe_by: a full topic acknowledges a duplicate, and a refused publish records no id', () => {
    const broker = withSettings({ max_depth: 1, dedupe_by: 'body' })
    const consumer = broker.consume('c', { readyCount: 0 })
    broker.pub('first')
    broker.pub('first')
    assert.throws(() => broker.pub('more'), /is full/)
    consumer.setReady(1)
    broker.run()
    broker.pub('more')
    assert.equal(broker.t.stats().messageCount, 2)
  })
})

void suite('rate', () => {
  void test('and topology: near consumers go first among those that are ready', () => {
    const broker = withSettings({ rate: 10 }, { prefersNear: true })
    const [far, near] = [broker.consume('c', { readyCount: 3 }), broker.consume()]
    Object.assign(near, { locality: { kind: 'zone', rank: 2 } })
    broker.mpub(bodies(1, 2))
    assert.deepEqual([far.take().length, near.take().length], [0, 2])
    broker.mpub(bodies(3, 4))
    assert.deepEqual([far.take().length, near.take().length], [0, 0])
  })
})
