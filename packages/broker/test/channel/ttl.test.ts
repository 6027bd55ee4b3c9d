import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { bodiesOf, drain, freshFiles, ManualBroker } from '../support/broker.ts'
import { bodies } from '../support/consumer.ts'
import { FaultyFiles, inputOutput, noSpace } from '../support/faulty-files.ts'
import { MemoryBroker } from '../support/memory-broker.ts'

const TTL = { topics: [{ match: 't', ttl: '30s' }] }

function balance(broker: MemoryBroker): void {
  const stats = broker.c.stats()
  const { depth, inFlightCount, deferredCount, finishCount, droppedCount, expiredCount } = stats
  const known = depth + inFlightCount + deferredCount + finishCount + droppedCount + expiredCount
  assert.equal(stats.messageCount, known)
}

test('expired messages are counted and not delivered', () => {
  const broker = new MemoryBroker(TTL)
  const consumer = broker.consume('c', { readyCount: 0 })
  broker.mpub(bodies(1, 20_000))
  broker.advance(20_000)
  broker.mpub(bodies(20_001, 20_003))
  broker.advance(10_001)
  consumer.setReady(10)
  broker.run()
  assert.deepEqual(consumer.finishAll(), ['m20001', 'm20002', 'm20003'])
  assert.equal(broker.c.stats().expiredCount, 20_000)
  balance(broker)
})

test('the TTL keeps running while a message awaits redelivery', () => {
  const broker = new MemoryBroker(TTL)
  const consumer = broker.consume()
  broker.pub('late', 'soon', 'done')
  const [late, soon, done] = consumer.take()
  consumer.requeue(late!, 31_000)
  consumer.requeue(soon!, 20_000)
  broker.advance(20_000)
  assert.deepEqual(consumer.takeBodies(), ['soon'])
  broker.advance(11_000)
  // A message in flight does not expire, and may be finished.
  assert.equal(consumer.finish(done!), 'done')
  assert.deepEqual(consumer.takeBodies(), [])
  assert.equal(broker.c.stats().expiredCount, 1)
  balance(broker)
})

test('the TTL of a deferred message starts when it is due', () => {
  const broker = new MemoryBroker(TTL)
  const consumer = broker.consume()
  broker.dpub('d', 100_000)
  broker.advance(100_000)
  const [delivery] = consumer.take()
  assert.equal(delivery?.body, 'd')
  consumer.requeue(delivery, 29_000)
  broker.advance(29_000)
  consumer.requeue(consumer.take()[0]!, 2_000)
  broker.advance(2_000)
  assert.deepEqual(consumer.take(), [])
})

test('the TTL also starts at the due time in an ordered channel', () => {
  const broker = new MemoryBroker({ topics: [{ match: 't', ttl: '5m', order_by: 'json:/k' }] })
  broker.consume('c', { readyCount: 0 })
  for (const body of ['{"k":1,"n":1}', '{"k":1,"n":2}']) broker.dpub(body, 240_000)
  broker.advance(240_000)
  broker.t.changeSettings({ order_by: 'off' })
  broker.advance(230_000)
  assert.equal(broker.c.stats().depth, 2)
  broker.advance(500_000)
  assert.equal(broker.c.stats().expiredCount, 2)
  balance(broker)
})

test('a channel without consumers frees its disk space within two minutes', () => {
  const broker = new MemoryBroker(TTL)
  const consumer = broker.consume('c', { readyCount: 50 })
  const count = Number(process.env['TSQ_MESSAGES'] ?? 20_000)
  for (let i = 0; i < count; i += 1_000) broker.mpub(bodies(i + 1, i + 1_000))
  consumer.setReady(0)
  for (const delivery of consumer.take()) consumer.requeue(delivery, 0)
  broker.run()
  broker.advance(29_000)
  assert.equal(broker.c.stats().depth, count)
  broker.advance(121_000)
  assert.equal(broker.t.log.diskBytes, 0)
  assert.equal(broker.c.stats().expiredCount, count)
  balance(broker)
})

test('a channel can turn the TTL off, and a replay delivers only unexpired messages', () => {
  const broker = new MemoryBroker({ topics: [{ match: 't', ttl: '30s', retain_for: '1h' }] })
  const all = broker.channel('t', 'all')
  broker.t.changeSettings({ ttl: 'off' }, 'all' as ChannelName)
  const consumer = broker.consume('c', { readyCount: 0 })
  broker.pub('old')
  broker.advance(31_000)
  broker.pub('new')
  consumer.setReady(10)
  broker.run()
  assert.deepEqual(consumer.finishAll(), ['new'])
  assert.deepEqual(broker.consume('all').takeBodies(), [])
  broker.run()
  assert.equal(all.stats().inFlightCount, 2)
})

test('the shorter of the channel TTL and the message TTL applies', () => {
  const broker = new MemoryBroker()
  const consumer = broker.consume('c', { readyCount: 0 })
  const all = broker.consume('all', { readyCount: 0 })
  broker.t.changeSettings({ ttl: 'off' }, 'all' as ChannelName)
  broker.publish('t', 'short', 0, { '##ttl': '1000' })
  broker.publish('t', 'long', 0, { '##ttl': '60000' })
  broker.publish('t', 'none', 0, { '##key': 'k' })
  broker.run()
  broker.advance(2_000)
  for (const one of [consumer, all]) one.setReady(10)
  broker.run()
  assert.deepEqual(consumer.finishAll(), ['long', 'none'])
  assert.deepEqual(all.finishAll(), ['short', 'long', 'none'])

  consumer.setReady(0)
  broker.t.changeSettings({ ttl: '10s' })
  broker.publish('t', 'long', 0, { '##ttl': '60000' })
  broker.publish('t', 'again', 0, { '##ttl': '5000' })
  broker.run()
  consumer.setReady(10)
  broker.run()
  const [long, again] = consumer.take()
  consumer.requeue(long!, 6_000)
  consumer.requeue(again!, 6_000)
  broker.advance(6_000)
  assert.deepEqual(consumer.takeBodies(), ['long'])
})

test('a topic without channels frees its disk space too', () => {
  const broker = new MemoryBroker(TTL)
  for (let i = 0; i < 20; i++) broker.mpub(bodies(1, 1_000))
  broker.advance(150_000)
  assert.equal(broker.t.log.diskBytes, 0)
  broker.pub('new')
  assert.equal(broker.t.stats().depth, 1)
  assert.deepEqual(broker.consume().takeBodies(), [])
  broker.run()
  assert.equal(broker.c.stats().inFlightCount, 1)
})

test('a paused topic frees its disk space once the messages have expired for every channel', () => {
  const broker = new MemoryBroker(TTL)
  const consumer = broker.consume()
  const other = broker.channel('t', 'other')
  broker.t.changeSettings({ ttl: '10m' }, other.name)
  broker.t.setPaused(true)
  broker.mpub(bodies(1, 1_000))
  broker.advance(150_000)
  assert.equal(broker.t.stats().depth, 1_000)
  broker.advance(600_000)
  assert.deepEqual([broker.t.stats().depth, broker.t.log.diskBytes], [0, 0])
  assert.equal(broker.c.stats().expiredCount, 1_000)
  assert.equal(other.stats().expiredCount, 1_000)
  assert.deepEqual(consumer.take(), [])
  balance(broker)
})

test('a deferred message survives when a paused topic expires the messages around it', () => {
  const broker = new MemoryBroker(TTL)
  const consumer = broker.consume()
  broker.t.setPaused(true)
  broker.pub('old')
  broker.dpub('deferred', 400_000)
  broker.advance(420_000)
  assert.deepEqual(consumer.take(), [])
  assert.equal(broker.t.stats().depth, 1)
  broker.t.setPaused(false)
  broker.advance(1)
  assert.equal(consumer.newest.body, 'deferred')
  balance(broker)
})

test('messages that expired in a paused topic do not return after a crash', () => {
  const broker = new MemoryBroker(TTL)
  broker.c.setPaused(false)
  broker.t.setPaused(true)
  broker.dpub('deferred', 1_000)
  broker.mpub(bodies(1, 10))
  while (broker.t.stats().depth > 0) broker.advance(100)
  const before = broker.c.savedCount
  while (broker.c.savedCount === before) broker.advance(100)
  assert.equal(broker.c.stats().depth, 1)
  const next = broker.afterKill()
  assert.deepEqual([next.t.stats().depth, next.c.stats().depth], [0, 1])
})

test("a topic's first channel gets messages that are not due yet, however old they are", () => {
  const broker = new MemoryBroker(TTL)
  broker.dpub('deferred', 1_000_000)
  broker.advance(900_000)
  const consumer = broker.consume()
  broker.advance(100_001)
  assert.equal(consumer.newest.body, 'deferred')
  balance(broker)
})

test('new messages do not expire together with older ones delayed by a full disk', () => {
  const files = new FaultyFiles(freshFiles())
  const broker = new ManualBroker(files, { ...TTL, ackAfter: 'memory' })
  broker.channel('t', 'c')
  broker.publish('t', 'old')
  files.fail('writev', noSpace)
  broker.advance(70_000)
  files.heal()
  broker.publish('t', 'new')
  broker.run()
  broker.advance(25_000)
  assert.deepEqual(bodiesOf(drain(broker, 't', 'c')), ['new'])
})

test('messages whose time cannot be read now do not count as expired', async () => {
  const broker = new MemoryBroker({ topics: [{ match: 't', ttl: '1h' }], maxBytesPerFile: 2_000 })
  const consumer = broker.consume('c', { readyCount: 0 })
  for (const body of bodies(1, 100)) broker.pub(body)
  consumer.leave()
  await broker.close()
  const files = new FaultyFiles(broker.files)
  const next = new ManualBroker(files, { topics: [{ match: 't', ttl: '1h' }] }, broker.clock)
  files.fail('read', inputOutput)
  next.advance(120_000)
  files.heal()
  next.advance(60_000)
  assert.equal(next.channel('t', 'c').stats().depth, 100)
})
