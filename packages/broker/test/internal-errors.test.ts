import assert from 'node:assert/strict'
import { test } from 'node:test'

import { BrokenInvariant } from '../src/base/assert.ts'
import { Redelivery } from '../src/channel/delivery/redelivery.ts'
import { Window } from '../src/window/window.ts'
import { Segment } from '../src/log/disk/segment.ts'
import { Segments } from '../src/log/disk/segments.ts'
import { freshFiles, ManualBroker } from './support/manual-broker.ts'
import { FaultyFiles, noSpace } from './support/faulty-files.ts'
import { MemoryBroker } from './support/memory-broker.ts'

test('an internal error in one channel is logged, disconnects its consumers and affects no other', () => {
  const broker = new MemoryBroker()
  broker.logsInternalErrors = true
  const consumer = broker.consume()
  const other = broker.consume('other')
  const elsewhere = broker.subscribe('elsewhere', 'c')
  consumer.deliver = () => {
    throw new Error('broken')
  }
  const ticket = broker.publish('t', 'm1')
  broker.publish('elsewhere', 'm2')
  broker.run()
  assert.equal(broker.outcome('t', ticket), 'acknowledged')
  assert.deepEqual(other.takeBodies(), ['m1'])
  assert.deepEqual(
    elsewhere.deliveries.map(({ body }) => body),
    ['m2'],
  )
  assert.match(broker.notes.join(), /internal error.*broken/)
  assert.ok(consumer.isClosed)
  consumer.leave()
  const next = broker.consume()
  broker.run()
  assert.deepEqual(next.takeBodies(), ['m1'], 'the interrupted delivery is repeated')
})

test('an internal error during redelivery loses no message', (t) => {
  const broker = new MemoryBroker()
  broker.logsInternalErrors = true
  const consumer = broker.consume()
  broker.pub('m1', 'm2')
  for (const delivery of consumer.take()) consumer.requeue(delivery, 0)
  const redeliver = t.mock.method(Window.prototype, 'redeliver')
  redeliver.mock.mockImplementationOnce(() => assert.fail('broken'), 1)
  broker.run()
  assert.ok(consumer.isClosed)
  consumer.leave()
  const next = broker.consume()
  broker.advance(60_000)
  assert.deepEqual(next.takeBodies().toSorted(), ['m1', 'm2'])
  assert.equal(broker.c.stats().inFlightCount, 2)
})

test('an internal error in a commit fails its publishes, and later ones are accepted', () => {
  const broker = new MemoryBroker()
  broker.logsInternalErrors = true
  const { log } = broker.t
  const commit = log.commit.bind(log)
  log.commit = () => {
    throw new Error('broken')
  }
  const ticket = broker.publish('t', 'm1')
  let acks = 0
  broker.t.intake.awaitAck({ acked: () => (acks += 1) })
  broker.run()
  assert.equal(broker.outcome('t', ticket), 'internal error')
  assert.equal(acks, 1)
  log.commit = commit
  assert.equal(broker.publishAndRun('t', 'm2'), 'acknowledged')
})

test('an internal error in a checkpoint is not a disk failure, and other channels are still saved', () => {
  const broker = new MemoryBroker()
  broker.logsInternalErrors = true
  const broken = broker.consume('broken')
  const other = broker.consume('other')
  broken.channel.own.checkpoints.snapshot = () => {
    throw new Error('broken')
  }
  for (const body of ['m1', 'm2']) {
    broker.pub(body)
    broken.finishAll()
    other.finishAll()
    broker.advance(3_000)
    assert.match(broker.notes.join(), /internal error.*broken/)
    assert.equal(broker.failure(), undefined)
    assert.equal(other.channel.own.checkpoints.isUnsaved, false)
  }
  assert.deepEqual(broker.afterKill().consume('other').takeBodies(), [])
})

test('an internal error in one topic does not prevent the others from closing', async () => {
  const broker = new MemoryBroker({ ackAfter: 'memory' })
  broker.logsInternalErrors = true
  for (let i = 0; i < 40; i++) broker.publish(`t${i}`, 'm')
  broker.run()
  broker.topic('t0').log.close = () => Promise.reject(new Error('broken'))
  const next = await broker.reopen()
  assert.match(broker.notes.join(), /internal error.*broken/)
  const consumer = next.subscribe('t39', 'c')
  next.run()
  assert.equal(consumer.deliveries.length, 1)
})

test('a channel that throws in every turn is logged once a second', () => {
  const broker = new MemoryBroker()
  broker.logsInternalErrors = true
  for (let i = 0; i < 100; i++) {
    broker.consume().deliver = () => {
      throw new Error('broken')
    }
    broker.pub('m')
    broker.advance(20)
  }
  assert.ok(broker.notes.length <= 3, `${broker.notes.length}`)
})

test('an internal error in a timer is logged, and its work is still done', () => {
  const files = new FaultyFiles(freshFiles())
  const broker = new ManualBroker(files)
  broker.logsInternalErrors = true
  const topic = broker.topic('t')
  files.fail('writev', noSpace)
  broker.publish('t', 'm')
  broker.run()
  topic.own.deleteUnneeded = () => {
    throw new Error('broken')
  }
  broker.advance(1_000)
  assert.match(broker.notes.join(), /internal error.*broken/)
  files.heal()
  broker.advance(1_000)
  assert.equal(broker.failure(), undefined)
})

test('an internal error in a sync fails its publishes, and later ones are synced', (t) => {
  const broker = new MemoryBroker({ ackAfter: 'fsync' })
  broker.logsInternalErrors = true
  const syncLater = t.mock.method(Segments.prototype, 'syncLater')
  syncLater.mock.mockImplementationOnce(() => assert.fail('broken'))
  assert.equal(broker.publishAndRun('t', 'm1'), 'broken')
  broker.advance(1_000)
  assert.equal(broker.publishAndRun('t', 'm2'), 'acknowledged')
})

test('an internal error in a write is not a disk failure, and other topics are written', (t) => {
  for (const ackAfter of ['write', 'memory'] as const) {
    const broker = new MemoryBroker({ ackAfter, tailBytesPerTopic: 1_000 })
    broker.logsInternalErrors = true
    broker.publish('t', 'm1')
    const write = t.mock.method(Segments.prototype, 'write')
    write.mock.mockImplementation(() => {
      throw new BrokenInvariant('broken')
    })
    broker.run()
    broker.advance(2_000)
    assert.match(broker.notes.join(), /internal error.*broken/)
    assert.equal(broker.failure(), undefined)
    const body = 'm'.repeat(1_000)
    if (ackAfter === 'memory') assert.throws(() => broker.publish('t', body), /broken/)
    write.mock.restore()
    const next = broker.publish('elsewhere', 'm2')
    broker.advance(2_000)
    assert.equal(broker.outcome('elsewhere', next), 'acknowledged')
    assert.equal(broker.publishAndRun('t', body), 'acknowledged')
    assert.equal(broker.t.log.failure, undefined)
  }
})

test('a message that throws when it comes due is retried, and the others continue', (t) => {
  const broker = new MemoryBroker()
  broker.logsInternalErrors = true
  const consumer = broker.consume('c', { msgTimeoutMs: 5_000 })
  for (const [method, start] of [
    ['pushFirst', (body: string): void => broker.dpub(body, 5_000)],
    ['pushBehind', (body: string): void => broker.pub(body)],
  ] as const) {
    start('m1')
    start('m2')
    consumer.take()
    const push = t.mock.method(Redelivery.prototype, method)
    push.mock.mockImplementationOnce(() => assert.fail('broken'))
    broker.advance(5_010)
    assert.deepEqual(consumer.finishAll(), ['m2'])
    broker.advance(1_000)
    assert.deepEqual(consumer.finishAll(), ['m1'])
    const { depth, deferredCount, inFlightCount } = broker.c.stats()
    assert.deepEqual([depth, deferredCount, inFlightCount, consumer.inFlight], [0, 0, 0, 0])
  }
})

test('an internal error after a disk read is logged, and the read is retried', async (t) => {
  const broker = new MemoryBroker()
  broker.consume().leave()
  broker.pub('m')
  const next = await broker.reopen()
  next.logsInternalErrors = true
  const consumer = next.consume()
  const readableEnd = t.mock.method(Segment.prototype, 'readableEnd')
  // The first call plans the read; the second follows it.
  readableEnd.mock.mockImplementationOnce(() => assert.fail('broken'), 1)
  next.run()
  assert.match(next.notes.join(), /internal error.*broken/)
  next.advance(1_000)
  assert.deepEqual(consumer.takeBodies(), ['m'])
})

test("an exception in one publisher's callback does not prevent the others' responses", () => {
  const broker = new MemoryBroker()
  broker.logsInternalErrors = true
  broker.publish('t', 'm')
  let acks = 0
  broker.t.intake.awaitAck({ acked: () => assert.fail('broken') })
  broker.t.intake.awaitAck({ acked: () => (acks += 1) })
  broker.run()
  assert.equal(acks, 1)
  assert.match(broker.notes.join(), /internal error.*broken/)
})
