// A channel that delivers from the node's own log and from partitions.

import assert from 'node:assert/strict'
import { suite, test } from 'node:test'

import { addPartition, openShard, otherNode } from '../../support/partitions.ts'
import { bodies, type Consumer } from '../../support/consumer.ts'
import { MemoryBroker, withChannels } from '../../support/memory-broker.ts'
import { seek } from '../../support/seek.ts'

/** A node and one that writes its partition, each with messages in channel `c` of topic `t`. */
function twoNodes(
  ownCount: number,
  otherCount: number,
): { own: MemoryBroker; other: MemoryBroker } {
  const own = new MemoryBroker()
  const other = otherNode()
  own.channel('t', 'c')
  other.channel('t', 'c')
  if (ownCount > 0) own.mpub(bodies(1, ownCount).map((body) => `own ${body}`))
  if (otherCount > 0) other.mpub(bodies(1, otherCount))
  return { own, other }
}

/** Finishes every delivery until there are no more, and returns the bodies. */
function consumeAll(own: MemoryBroker, consumer: Consumer): string[] {
  const received: string[] = []
  for (;;) {
    own.run()
    const more = consumer.finishAll()
    if (more.length === 0) return received
    received.push(...more)
  }
}

void suite('a consumer of the own channel', () => {
  void test('gets the messages of both, and never holds more than its ready count', () => {
    const { own, other } = twoNodes(100, 100)
    addPartition(own, other)
    const consumer = own.consume('c', { readyCount: 5 })
    const received: string[] = []
    while (received.length < 200) {
      own.run()
      assert.equal(consumer.inFlight + consumer.inFlightElsewhere, 5)
      received.push(...consumer.finishAll())
    }
    assert.equal(new Set(received).size, 200)
  })

  void test('that is already subscribed gets the messages of a new partition', () => {
    const { own, other } = twoNodes(0, 3)
    const consumer = own.consume()
    own.run()
    addPartition(own, other)
    own.run()
    assert.deepEqual(consumer.takeBodies(), ['m1', 'm2', 'm3'])
  })

  void test('gets messages from both logs alternately while both have a backlog', () => {
    const { own, other } = twoNodes(1_000, 1_000)
    addPartition(own, other)
    const consumer = own.consume('c', { readyCount: 1 })
    const from: boolean[] = []
    for (let i = 0; i < 40; i++) {
      own.run()
      from.push(consumer.finishAll()[0]!.startsWith('own'))
    }
    // The first turns have only the own log, since the other is being read from disk.
    const ownCount = from.filter((isOwn) => isOwn).length
    assert.ok(ownCount >= 18 && ownCount <= 22, `${ownCount} of 40 were own messages`)
  })

  void test('gets local messages while it keeps requeuing one of the partition', () => {
    const { own, other } = twoNodes(10, 1)
    addPartition(own, other)
    const consumer = own.consume('c', { readyCount: 1 })
    const received: string[] = []
    for (let i = 0; i < 30 && received.length < 10; i++) {
      own.run()
      const [delivery] = consumer.take()
      if (delivery!.body.startsWith('own')) {
        consumer.finish(delivery!)
        received.push(delivery!.body)
      } else {
        assert.equal(consumer.requeue(delivery!, 0), 'done')
      }
    }
    assert.equal(received.length, 10)
  })

  void test('requeues, touches and times out messages of the partition like any other', () => {
    const { own, other } = twoNodes(0, 2)
    addPartition(own, other)
    const consumer = own.consume('c', { msgTimeoutMs: 1_000 })
    own.run()
    const [first, second] = consumer.take()
    assert.equal(consumer.requeue(first!, 500), 'done')
    own.advance(600)
    const [again] = consumer.take()
    assert.deepEqual([again!.id, again!.attempts], [first!.id, 2])
    assert.equal(consumer.touch(second!), 'done')
    own.advance(600)
    assert.deepEqual(consumer.take(), [], 'the touched one has not timed out yet')
    own.advance(500)
    assert.equal(consumer.take().length, 2, 'both have timed out')
    assert.equal(consumer.inFlightElsewhere, 2)
    const { requeueCount, timeoutCount, inFlightCount } = own.c.stats()
    assert.deepEqual(
      { requeueCount, timeoutCount, inFlightCount },
      { requeueCount: 1, timeoutCount: 2, inFlightCount: 2 },
    )
  })

  void test('gets local messages after a message of the partition times out', () => {
    const { own, other } = twoNodes(0, 1)
    addPartition(own, other)
    const consumer = own.consume('c', { readyCount: 1, msgTimeoutMs: 1_000 })
    const rival = own.consume('c', { readyCount: 0 })
    own.run()
    assert.deepEqual(consumer.takeBodies(), ['m1'])
    own.pub('own')
    assert.deepEqual(consumer.takeBodies(), [])
    own.advance(1_100)
    rival.setReady(1)
    own.run()
    assert.deepEqual([...consumer.takeBodies(), ...rival.takeBodies()].toSorted(), ['m1', 'own'])
  })

  void test("cannot respond to another consumer's message", () => {
    const { own, other } = twoNodes(0, 1)
    addPartition(own, other)
    const consumer = own.consume()
    own.run()
    const rival = own.consume()
    const [held] = consumer.take()
    assert.equal(rival.finish(held!), 'not owned')
    assert.equal(rival.requeue(held!, 0), 'not owned')
    assert.equal(consumer.finish(held!), 'done')
    assert.equal(consumer.finish(held!), 'not in flight')
    assert.equal(consumer.finish({ id: '0'.repeat(16) }), 'not in flight')
  })

  void test('has its messages from both logs requeued when its connection is lost', () => {
    const { own, other } = twoNodes(2, 2)
    addPartition(own, other)
    const consumer = own.consume()
    own.run()
    assert.equal(consumer.deliveries.length, 4)
    consumer.leave()
    assert.equal(consumer.inFlight + consumer.inFlightElsewhere, 0)
    const next = own.consume()
    own.run()
    assert.deepEqual(
      next.take().map(({ attempts }) => attempts),
      [2, 2, 2, 2],
    )
  })

  void test('can respond to messages that have the same id in both logs, as in a copied data path', () => {
    const other = otherNode(7)
    other.channel('t', 'c')
    other.mpub(['other'])
    const own = withChannels('c')
    own.mpub(['own'])
    addPartition(own, other)
    const consumer = own.consume()
    own.run()
    const [one, two] = consumer.take()
    assert.equal(one!.id, two!.id)
    assert.equal(consumer.finish(one!), 'done')
    assert.equal(consumer.finish(two!), 'done')
    assert.equal(consumer.finish(two!), 'not in flight')
  })
})

void suite('topics and channels', () => {
  void test('that both logs have follow the local pause state', () => {
    const { own, other } = twoNodes(0, 1)
    other.t.setPaused(true)
    other.t.setChannelPaused(other.c, true)
    other.pub('held back')
    addPartition(own, other)
    const consumer = own.consume()
    own.run()
    assert.deepEqual(consumer.takeBodies(), ['m1', 'held back'])
  })

  void test('all local channels get what the partition kept for its first one', () => {
    const other = otherNode()
    other.pub('kept')
    const own = withChannels('a', 'b')
    addPartition(own, other)
    for (const name of ['a', 'b']) assert.equal(own.channel('t', name).stats().depth, 1)
    assert.equal(own.channel('t', 'later').stats().depth, 0)
  })

  void test('are paused and unpaused together', () => {
    const { own, other } = twoNodes(1, 1)
    addPartition(own, other)
    own.t.setChannelPaused(own.c, true)
    const consumer = own.consume()
    own.run()
    assert.deepEqual(consumer.take(), [])
    own.t.setChannelPaused(own.c, false)
    own.run()
    assert.equal(consumer.take().length, 2)
  })

  void test('are emptied together', () => {
    const { own, other } = twoNodes(2, 3)
    addPartition(own, other)
    const consumer = own.consume('c', { readyCount: 2 })
    own.run()
    own.t.emptyChannel(own.c)
    const { depth, inFlightCount, droppedCount } = own.c.stats()
    assert.deepEqual(
      { depth, inFlightCount, droppedCount },
      { depth: 0, inFlightCount: 0, droppedCount: 5 },
    )
    assert.equal(consumer.room(), 2)
  })
})

void suite('the backlog of a partition', () => {
  void test('counts in the statistics of the local topic and channel', () => {
    const { own, other } = twoNodes(2, 3)
    other.dpub('later', 60_000)
    addPartition(own, other)
    const consumer = own.consume('c', { readyCount: 4 })
    own.run()
    const { depth, inFlightCount, deferredCount } = own.c.stats()
    assert.deepEqual(
      { depth, inFlightCount, deferredCount },
      { depth: 1, inFlightCount: 4, deferredCount: 1 },
    )
    consumer.finishAll()
    assert.equal(own.c.stats().finishCount, 4)
  })

  void test('is delivered beside that of another', () => {
    const { own, other } = twoNodes(10, 10)
    const third = otherNode(9)
    third.channel('t', 'c')
    third.mpub(bodies(11, 20))
    addPartition(own, other)
    addPartition(own, third)
    const consumer = own.consume('c', { readyCount: 3 })
    assert.equal(new Set(consumeAll(own, consumer)).size, 30)
  })

  void test('can be detached, which revokes its messages in flight while local ones continue', async () => {
    const { own, other } = twoNodes(3, 2)
    const shard = addPartition(own, other)
    const consumer = own.consume()
    own.run()
    const held = consumer.take()
    const [gone, kept] = held.filter(({ body }) => !body.startsWith('own'))
    assert.equal(consumer.finish(kept!), 'done')
    const { finishCount } = own.c.stats()
    await shard.close()
    assert.equal(consumer.inFlightElsewhere, 0)
    assert.equal(consumer.finish(gone!), 'not in flight')
    assert.equal(own.c.stats().finishCount, finishCount, 'counters never fall')
    assert.ok(own.c.sources.isSingle)
    for (const delivery of held) {
      if (delivery.body.startsWith('own')) assert.equal(consumer.finish(delivery), 'done')
    }
    own.pub('next')
    assert.deepEqual(consumer.finishAll(), ['next'])

    openShard(own, 8)
    own.run()
    assert.deepEqual(consumer.takeBodies(), [gone!.body], 'closing wrote a checkpoint')
  })
})

void suite('settings and replays of a topic with a partition', () => {
  const HISTORY = { topics: [{ match: 't', retain_for: '1d' }] }

  /** Both have history: the consumer has finished all. */
  function withHistory(): { own: MemoryBroker; consumer: Consumer } {
    const other = new MemoryBroker({ ...HISTORY, nodeId: 8 })
    other.channel('t', 'c')
    other.mpub(['other 1', 'other 2'])
    const own = new MemoryBroker(HISTORY)
    own.advance(60_000)
    addPartition(own, other)
    const consumer = own.consume()
    own.pub('own 1', 'own 2')
    own.run()
    assert.equal(consumer.finishAll().length, 4)
    return { own, consumer }
  }

  void test('a seek replays messages from both logs', () => {
    const { own, consumer } = withHistory()
    assert.equal(seek(own, 'beginning'), 4)
    own.run()
    const again = consumer.take()
    assert.deepEqual(again.map(({ body }) => body).toSorted(), [
      'other 1',
      'other 2',
      'own 1',
      'own 2',
    ])
    // A seek to a message of the partition replays everything published since, in either log.
    const second = again.find(({ body }) => body === 'other 2')!
    assert.equal(seek(own, second.id), 3)
    own.run()
    assert.deepEqual(consumer.takeBodies().toSorted(), ['other 2', 'own 1', 'own 2'])
    assert.equal(seek(own, 'end'), 0)
    assert.equal(consumer.finish(second), 'not in flight')
    assert.equal(consumer.inFlight + consumer.inFlightElsewhere, 0)
  })

  void test("a new channel copies another channel's position in both logs", () => {
    const { own } = withHistory()
    seek(own, 'beginning')
    assert.equal(seek(own, 'channel:c', own.channel('t', 'copy')), 4)
    const copy = own.consume('copy')
    own.run()
    own.run()
    assert.equal(copy.take().length, 4)
  })

  void test('channel settings apply to messages of the partition', () => {
    const { own, other } = twoNodes(0, 1_000)
    addPartition(own, other)
    own.advance(60_000)
    assert.equal(own.c.stats().depth, 1_000)
    own.t.changeSettings({ ttl: '30s' })
    own.advance(60_000)
    assert.equal(own.c.stats().expiredCount, 1_000)
  })
})
