import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { TopicFull } from '../../src/log/outcomes.ts'
import { bodies } from '../support/consumer.ts'
import { noSpace } from '../support/faulty-files.ts'
import { MemoryBroker, withSettings } from '../support/memory-broker.ts'

const c = 'c' as ChannelName

/** Publishes a message. Returns why it was refused, or the empty string. */
function publishError(broker: MemoryBroker): string {
  try {
    broker.pub('more')
    return ''
  } catch (error) {
    assert.ok(error instanceof TopicFull)
    return error.message
  }
}

test('a topic refuses publishes while a channel is full', () => {
  const broker = withSettings({ max_depth: 3 })
  const consumer = broker.consume('c', { readyCount: 0 })
  const other = broker.consume('other')
  // The limit is checked once per turn, and a batch is accepted as a whole.
  broker.mpub(bodies(1, 2))
  broker.mpub(bodies(3, 5))
  assert.equal(publishError(broker), 't/c is full: 5 waiting, max_depth is 3')
  assert.equal(broker.t.stats().refusedCount, 1)
  assert.equal(other.take().length, 5)
  // Messages in flight do not count.
  consumer.setReady(3)
  broker.run()
  assert.equal(publishError(broker), '')
  broker.t.changeSettings({ max_depth: 0 }, c)
  broker.mpub(bodies(6, 20))
  assert.equal(publishError(broker), '')
})

test('deferred, requeued and unreleased messages count towards max_depth', () => {
  const broker = withSettings({ max_depth: 3 })
  const consumer = broker.consume()
  broker.dpub('d', 60_000)
  broker.pub('m')
  consumer.requeue(consumer.take()[0]!, 60_000)
  assert.equal(publishError(broker), '')
  broker.t.setPaused(true)
  assert.equal(publishError(broker), '')
  assert.match(publishError(broker), /t\/c is full: 3 wait/)
})

test('max_depth also limits a topic without channels', () => {
  const refusing = withSettings({ max_depth: 3 })
  refusing.mpub(bodies(1, 3))
  assert.equal(publishError(refusing), 't is full: 3 waiting, max_depth is 3')

  const topics = [{ match: 't', max_depth: 3, when_full: 'drop_oldest' }]
  const dropping = new MemoryBroker({ topics })
  dropping.mpub(bodies(1, 10))
  assert.equal(dropping.t.stats().depth, 3)
  const consumer = dropping.consume()
  dropping.run()
  assert.deepEqual(consumer.takeBodies(), ['m8', 'm9', 'm10'])
})

test('unreleased messages of a paused topic are dropped once every channel would drop them', () => {
  const topics = [{ match: 't', max_depth: 3, when_full: 'drop_oldest' }]
  const broker = new MemoryBroker({ topics, maxBytesPerFile: 1_000 })
  const [consumer, other] = [broker.consume(), broker.consume('other')]
  broker.t.changeSettings({ max_depth: 5 }, other.channel.name)
  broker.t.setPaused(true)
  broker.dpub('d', 1_000)
  for (const body of bodies(1, 500)) broker.pub(body)
  assert.equal(broker.t.stats().depth, 5)
  assert.ok(broker.t.log.diskBytes < 2_000, 'the disk is freed')
  broker.t.setPaused(false)
  broker.run()
  assert.deepEqual(other.takeBodies(), bodies(496, 500))
  broker.advance(1_000)
  assert.deepEqual(other.takeBodies(), ['d'])
  const { messageCount, droppedCount } = other.channel.stats()
  assert.deepEqual([messageCount, droppedCount], [501, 495])
  assert.equal(consumer.take().length, 6)
})

test('with drop_oldest only the full channel loses messages, oldest first', () => {
  const broker = new MemoryBroker()
  const consumer = broker.consume('c', { readyCount: 2 })
  const other = broker.consume('other', { readyCount: 0 })
  broker.t.changeSettings({ max_depth: 3, when_full: 'drop_oldest' }, c)
  broker.mpub(bodies(1, 10))
  const [first, second] = consumer.take()
  assert.equal(broker.c.stats().depth, 3)
  assert.equal(broker.c.stats().droppedCount, 5)
  // Requeued messages are older than undelivered ones.
  consumer.setReady(0)
  consumer.requeue(first!, 0)
  consumer.requeue(second!, 0)
  broker.run()
  assert.equal(broker.c.stats().droppedCount, 7)
  consumer.setReady(10)
  broker.run()
  assert.deepEqual(consumer.takeBodies(), ['m8', 'm9', 'm10'])
  assert.equal(broker.channel('t', 'other').stats().depth, 10)
  assert.deepEqual(other.take(), [])
})

test('a lower limit applies immediately, even in an idle channel', () => {
  const broker = new MemoryBroker()
  broker.consume('c', { readyCount: 0 })
  broker.mpub(bodies(1, 10))
  const waiting = new MemoryBroker()
  waiting.mpub(bodies(1, 10))
  for (const { t } of [broker, waiting]) {
    t.changeSettings({ max_depth: 3, when_full: 'drop_oldest' })
  }
  broker.run()
  assert.equal(broker.c.stats().depth, 3)
  assert.equal(waiting.t.stats().depth, 3)
})

test('deferred messages are not dropped', () => {
  const broker = new MemoryBroker()
  const consumer = broker.consume('c', { readyCount: 0 })
  broker.t.changeSettings({ max_depth: 2, when_full: 'drop_oldest' })
  for (let i = 1; i <= 10; i++) {
    broker.dpub(`d${i}`, 1_000)
    broker.mpub([`a${i}`, `b${i}`, `c${i}`])
    assert.equal(broker.c.stats().depth, 2)
    assert.equal(broker.c.stats().deferredCount, i)
  }
  consumer.setReady(100)
  broker.run()
  assert.deepEqual(consumer.takeBodies(), ['b10', 'c10'])
  broker.t.changeSettings({ max_depth: 0 })
  broker.advance(1_000)
  assert.equal(consumer.takeBodies().length, 10)
})

test('deferred messages do not evict waiting ones', () => {
  const broker = new MemoryBroker()
  const consumer = broker.consume('c', { readyCount: 0 })
  broker.t.changeSettings({ max_depth: 3, when_full: 'drop_oldest' })
  broker.pub('m1', 'm2')
  for (let i = 1; i <= 10; i++) broker.dpub(`d${i}`, 1_000)
  assert.equal(broker.c.stats().depth, 2)
  broker.pub('m3', 'm4', 'm5')
  assert.equal(broker.c.stats().droppedCount, 2)
  consumer.setReady(100)
  broker.run()
  assert.deepEqual(consumer.takeBodies(), ['m3', 'm4', 'm5'])
})

test('max_depth in bytes measures the log from the cursor on', () => {
  const broker = new MemoryBroker({ maxBytesPerFile: 20_000 })
  const consumer = broker.consume('c', { readyCount: 0 })
  broker.t.changeSettings({ max_depth: '100KB' })
  const body = 'x'.repeat(10_000)
  let accepted = 0
  while (publishError(broker) === '') {
    broker.pub(body)
    accepted += 1
  }
  assert.equal(accepted, 11)
  assert.match(publishError(broker), /^t\/c is full: 11\d{4} bytes waiting, max_depth is 100KB$/)
  broker.t.changeSettings({ when_full: 'drop_oldest' })
  for (let i = 0; i < 20; i++) broker.pub(body)
  const { depth, droppedCount } = broker.c.stats()
  assert.equal(depth, 10)
  assert.equal(depth + droppedCount, 42)
  broker.t.own.deleteUnneeded()
  assert.ok(broker.t.log.diskBytes < 130_000, 'the disk is freed')
  assert.deepEqual(consumer.take(), [])
})

const LARGE = 'x'.repeat(10_000)

for (const kind of ['deferred', 'requeued', 'held']) {
  test(`max_depth in bytes counts ${kind} messages, also after a restart`, async () => {
    let broker = withSettings({ max_depth: '100KB', order_by: 'key' })
    const consumer = broker.consume()
    let accepted = 0
    assert.throws(() => {
      for (; accepted < 50; accepted++) {
        // Small finished messages in between must not hide the large ones.
        broker.mpub(bodies(1, 100))
        consumer.finishAll()
        broker.publish(
          't',
          LARGE,
          kind === 'deferred' ? 30_000 : 0,
          kind === 'held' ? { '##key': 'k' } : undefined,
        )
        broker.run()
        for (const message of consumer.take()) consumer.requeue(message, 30_000)
      }
    }, /is full/)
    assert.equal(accepted, 11)
    const bytes = broker.c.own.waitingBytes()
    broker = await broker.reopen()
    broker.run()
    assert.equal(broker.c.own.waitingBytes(), bytes)
    for (const limit of [0, '100KB']) broker.t.changeSettings({ max_depth: limit })
    broker.run()
    assert.throws(() => broker.pub('m'), /is full/)
    const next = broker.consume()
    do broker.advance(30_000)
    while (next.finishAll().length > 0)
    assert.equal(broker.c.own.waitingBytes(), 0)
    broker.pub('m')
  })
}

test('drop_oldest in bytes drops requeued messages', () => {
  const broker = withSettings({ max_depth: '100KB', when_full: 'drop_oldest' })
  const consumer = broker.consume()
  for (let i = 0; i < 30; i++) broker.pub(`${i} ${LARGE}`)
  consumer.leave()
  broker.run()
  assert.equal(broker.c.stats().droppedCount, 20)
  const next = broker.consume()
  broker.run()
  assert.match(next.takeBodies()[0]!, /^20 /)
})

const SMALL = JSON.stringify({ k: 'slow' })

/** Ways to leave small waiting messages among large ones that do not wait. Each adds one small message. */
const AMONG_LARGE: Record<string, (broker: MemoryBroker) => void> = {
  'finished by key': (broker) => {
    broker.t.changeSettings({ fair_by: 'json:/k', max_per_key: 1 })
    const consumer = broker.consume()
    broker.mpub([SMALL, JSON.stringify({ k: 'busy', LARGE })])
    for (const one of consumer.take()) if (one.body !== SMALL) consumer.finish(one)
    consumer.leave()
  },
  cancelled: (broker) => {
    broker.mpub([SMALL, LARGE])
    broker.c.own.admin.take([broker.t.endSequence - 1], false)
  },
  'for another channel': (broker) => {
    broker.pub(SMALL)
    broker.t.intake.publishFor(broker.channel('t', 'other').name, Buffer.from(LARGE), false)
  },
  'emptied from the paused topic': (broker) => {
    broker.pub(SMALL)
    broker.t.setPaused(true)
    broker.pub(LARGE)
    broker.t.empty()
    broker.t.setPaused(false)
  },
}

for (const [kind, add] of Object.entries(AMONG_LARGE)) {
  for (const whenFull of ['refuse', 'drop_oldest']) {
    test(`${whenFull} does not count large messages that are ${kind}`, async () => {
      let broker = withSettings({ when_full: whenFull })
      broker.t.changeSettings({ max_depth: '50KB' }, broker.c.name)
      for (let i = 0; i < 30; i++) add(broker)
      broker.t.changeSettings({ fair_by: 'off', max_per_key: 0 })
      for (const depth of [31, 32]) {
        assert.equal(publishError(broker), '')
        assert.equal(broker.c.own.pendingCount, depth)
        assert.ok(broker.c.own.waitingBytes() > depth * 40)
        broker = await broker.reopen()
      }
    })
  }
}

test('a finished message does not count as part of the small ones in its batch', () => {
  const broker = withSettings({ max_depth: '5KB', when_full: 'drop_oldest' })
  broker.consume('c', { readyCount: 1 })
  broker.mpub([LARGE.repeat(10), ...bodies(1, 50)])
  assert.equal(broker.c.stats().depth, 50)
})

test('held messages are dropped down to the limit when their keys are no longer indexed', async () => {
  const before = withSettings({ when_full: 'drop_oldest' })
  before.t.changeSettings({ fair_by: 'key' }, before.c.name)
  for (let i = 0; i < 100; i++) before.pub(LARGE)
  before.t.changeSettings({ fair_by: 'off' }, c)
  const broker = await before.reopen()
  broker.t.changeSettings({ max_depth: '100KB' })
  broker.run()
  assert.equal(broker.c.stats().depth, 10)
})

for (const limit of [5, '1KB']) {
  test(`deferred messages evict no others from a paused topic with max_depth=${limit}`, async () => {
    const first = withSettings({ max_depth: limit, when_full: 'drop_oldest' })
    first.channel('t', 'c')
    first.t.setPaused(true)
    first.pub('a', 'b')
    for (let i = 0; i < 40; i++) first.dpub('later', 600_000)
    const broker = await first.reopen()
    broker.pub('c')
    assert.equal(broker.c.stats().droppedCount, 0)
    const copy = broker.afterKill()
    copy.t.setPaused(false)
    const consumer = copy.consume()
    copy.run()
    assert.deepEqual(consumer.takeBodies(), ['a', 'b', 'c'])
    // The limit still holds for the others.
    for (let i = 0; i < 200; i++) broker.pub('flood')
    const { droppedCount, deferredCount } = broker.c.stats()
    assert.equal(deferredCount, 40)
    assert.ok(limit === 5 ? droppedCount === 198 : droppedCount > 170, String(droppedCount))
  })
}

test('a limit that was lifted while the disk was full stays lifted after a shutdown', async (t) => {
  const first = new MemoryBroker()
  first.t.changeSettings({ max_depth: 1, when_full: 'drop_oldest' }, first.c.name)
  const replace = t.mock.method(first.files, 'replace', () => {
    throw noSpace()
  })
  first.t.changeSettings({ max_depth: null }, c)
  assert.match(String(first.t.own.saver.settingsError), /ENOSPC/)
  replace.mock.restore()
  first.pub('a', 'b', 'c')
  const broker = await first.reopen()
  broker.run()
  assert.equal(broker.c.stats().depth, 3)
})
