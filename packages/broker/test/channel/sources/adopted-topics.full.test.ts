import assert from 'node:assert/strict'
import { suite, test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'
import { Random, SEED } from '@tsq/testing'

import { adopt, adoptAgain, otherNode } from '../../support/adoption.ts'
import { bodies, type Consumer } from '../../support/consumer.ts'
import { replicator } from '../../support/null-replicator.ts'
import { MemoryBroker, withChannels } from '../../support/memory-broker.ts'
import { seek } from '../../support/seek.ts'

/** A surviving node and one that will fail, each with messages in channel `c` of topic `t`. */
function twoNodes(ownCount: number, deadCount: number): { own: MemoryBroker; dead: MemoryBroker } {
  const own = new MemoryBroker()
  const dead = otherNode()
  own.channel('t', 'c')
  dead.channel('t', 'c')
  if (ownCount > 0) own.mpub(bodies(1, ownCount).map((body) => `own ${body}`))
  if (deadCount > 0) dead.mpub(bodies(1, deadCount))
  return { own, dead }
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
    const { own, dead } = twoNodes(100, 100)
    const adopted = adopt(own, dead)
    const consumer = own.consume('c', { readyCount: 5 })
    const received: string[] = []
    while (received.length < 200) {
      own.run()
      assert.equal(consumer.inFlight + consumer.inFlightElsewhere, 5)
      received.push(...consumer.finishAll())
    }
    assert.equal(new Set(received).size, 200)
    assert.equal(adopted.unsettled, 0)
  })

  void test('that is already subscribed gets the adopted messages automatically', () => {
    const { own, dead } = twoNodes(0, 3)
    const consumer = own.consume()
    own.run()
    adopt(own, dead)
    own.run()
    assert.deepEqual(consumer.takeBodies(), ['m1', 'm2', 'm3'])
  })

  void test('gets messages from both logs alternately while both have a backlog', () => {
    const { own, dead } = twoNodes(1_000, 1_000)
    adopt(own, dead)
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

  void test('gets local messages while it keeps requeuing an adopted one', () => {
    const { own, dead } = twoNodes(10, 1)
    adopt(own, dead)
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

  void test('requeues, touches and times out adopted messages like any other', () => {
    const { own, dead } = twoNodes(0, 2)
    adopt(own, dead)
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

  void test('gets local messages after an adopted message in flight times out', () => {
    const { own, dead } = twoNodes(0, 1)
    adopt(own, dead)
    const consumer = own.consume('c', { readyCount: 1, msgTimeoutMs: 1_000 })
    const other = own.consume('c', { readyCount: 0 })
    own.run()
    assert.deepEqual(consumer.takeBodies(), ['m1'])
    own.pub('own')
    assert.deepEqual(consumer.takeBodies(), [])
    own.advance(1_100)
    other.setReady(1)
    own.run()
    assert.deepEqual([...consumer.takeBodies(), ...other.takeBodies()].toSorted(), ['m1', 'own'])
  })

  void test("cannot respond to another consumer's message", () => {
    const { own, dead } = twoNodes(0, 1)
    adopt(own, dead)
    const consumer = own.consume()
    own.run()
    const other = own.consume()
    const [held] = consumer.take()
    assert.equal(other.finish(held!), 'not owned')
    assert.equal(other.requeue(held!, 0), 'not owned')
    assert.equal(consumer.finish(held!), 'done')
    assert.equal(consumer.finish(held!), 'not in flight')
    assert.equal(consumer.finish({ id: '0'.repeat(16) }), 'not in flight')
  })

  void test('has its messages from both logs requeued when its connection is lost', () => {
    const { own, dead } = twoNodes(2, 2)
    adopt(own, dead)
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
    const dead = otherNode(7)
    dead.channel('t', 'c')
    dead.mpub(['adopted'])
    const own = withChannels('c')
    own.mpub(['own'])
    adopt(own, dead)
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
  void test('that the node lacks are created with their pause state, and announced', () => {
    const dead = otherNode()
    dead.channel('t', 'a')
    dead.t.setChannelPaused(dead.channel('t', 'b'), true)
    dead.topic('paused').setPaused(true)
    const own = new MemoryBroker()
    const announced: string[] = []
    own.watcher = {
      topicCreated: ({ name }) => announced.push(name),
      topicDeleted: () => undefined,
      channelCreated: (topic, { name }) => announced.push(`${topic.name} ${name}`),
      channelDeleted: () => undefined,
    }
    adopt(own, dead)
    assert.deepEqual(announced.toSorted(), ['paused', 't', 't a', 't b'])
    assert.equal(own.channel('t', 'a').isPaused, false)
    assert.equal(own.channel('t', 'b').isPaused, true)
    assert.equal(own.topic('paused').isPaused, true)
  })

  void test('that both nodes have follow the local pause state', () => {
    const { own, dead } = twoNodes(0, 1)
    dead.t.setPaused(true)
    dead.t.setChannelPaused(dead.c, true)
    dead.pub('held back')
    adopt(own, dead)
    const consumer = own.consume()
    own.run()
    assert.deepEqual(consumer.takeBodies(), ['m1', 'held back'])
  })

  void test('a channel created later gets what the adopted topic kept for its first one', () => {
    const dead = otherNode()
    dead.pub('kept')
    const own = new MemoryBroker()
    const adopted = adopt(own, dead)
    assert.equal(own.t.stats().depth, 1)
    assert.equal(adopted.unsettled, 1)
    const consumer = own.consume()
    own.run()
    assert.deepEqual(consumer.finishAll(), ['kept'])
    assert.equal(own.t.stats().depth, 0)
  })

  void test('all local channels get what the adopted topic kept for its first one', () => {
    const dead = otherNode()
    dead.pub('kept')
    const own = withChannels('a', 'b')
    adopt(own, dead)
    for (const name of ['a', 'b']) assert.equal(own.channel('t', name).stats().depth, 1)
    assert.equal(own.channel('t', 'later').stats().depth, 0)
  })

  void test('all adopted channels get what the local topic kept for its first one', () => {
    const dead = otherNode()
    dead.channel('t', 'a')
    dead.channel('t', 'b')
    const own = new MemoryBroker()
    own.pub('kept')
    adopt(own, dead)
    for (const name of ['a', 'b']) assert.equal(own.channel('t', name).stats().depth, 1)
  })

  void test('are paused and unpaused together', () => {
    const { own, dead } = twoNodes(1, 1)
    adopt(own, dead)
    own.t.setChannelPaused(own.c, true)
    const consumer = own.consume()
    own.run()
    assert.deepEqual(consumer.take(), [])
    own.t.setChannelPaused(own.c, false)
    own.run()
    assert.equal(consumer.take().length, 2)
  })

  void test('are emptied together', () => {
    const { own, dead } = twoNodes(2, 3)
    adopt(own, dead)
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

  void test('are deleted together, and do not come back', async () => {
    const { own, dead } = twoNodes(1, 1)
    dead.channel('t', 'gone')
    dead.topic('gone')
    adopt(own, dead)
    const consumer = own.consume('gone')
    own.t.deleteChannel('gone' as ChannelName)
    assert.ok(consumer.isClosed)
    own.delete('gone')
    await own.close()
    const next = new MemoryBroker({}, own.files, own.clock)
    adoptAgain(next)
    assert.deepEqual([...next.t.channels.keys()], ['c'])
    assert.equal(next.find('gone'), undefined)
  })
})

void suite('an adopted backlog', () => {
  void test('counts in the statistics of the local topic and channel', () => {
    const { own, dead } = twoNodes(2, 3)
    dead.dpub('later', 60_000)
    adopt(own, dead)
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

  void test('is settled once no message is pending, deferred or in flight', () => {
    const { own, dead } = twoNodes(1, 1)
    dead.dpub('later', 5_000)
    const adopted = adopt(own, dead)
    let settled = 0
    adopted.onSettled = () => (settled += 1)
    const consumer = own.consume()
    own.advance(3_000)
    const held = consumer.take()
    assert.equal(adopted.unsettled, 2)
    for (const delivery of held) consumer.finish(delivery)
    own.advance(1_000)
    assert.equal(adopted.unsettled, 1)
    own.advance(2_000)
    assert.equal(settled, 0)
    assert.deepEqual(consumer.finishAll(), ['later'])
    own.advance(5_000)
    assert.equal(settled, 1)
  })

  void test('is not settled while a topic keeps messages for its first channel', () => {
    const dead = otherNode()
    dead.pub('kept')
    const own = new MemoryBroker()
    const adopted = adopt(own, dead)
    adopted.onSettled = () => assert.fail('a message is pending for the first channel')
    own.advance(5_000)
  })

  void test('can come from several nodes', () => {
    const { own, dead } = twoNodes(10, 10)
    const third = otherNode(9)
    third.channel('t', 'c')
    third.mpub(bodies(11, 20))
    const first = adopt(own, dead)
    const second = adopt(own, third)
    const consumer = own.consume('c', { readyCount: 3 })
    assert.equal(new Set(consumeAll(own, consumer)).size, 30)
    assert.equal(first.unsettled + second.unsettled, 0)
  })

  void test('can be detached, which revokes its messages in flight while local ones continue', async () => {
    const { own, dead } = twoNodes(3, 2)
    const adopted = adopt(own, dead)
    const consumer = own.consume()
    own.run()
    const held = consumer.take()
    const [gone, kept] = held.filter(({ body }) => !body.startsWith('own'))
    assert.equal(consumer.finish(kept!), 'done')
    const { finishCount } = own.c.stats()
    await adopted.close()
    assert.equal(consumer.inFlightElsewhere, 0)
    assert.equal(consumer.finish(gone!), 'not in flight')
    assert.equal(own.c.stats().finishCount, finishCount, 'counters never fall')
    assert.ok(own.c.sources.isSingle)
    for (const delivery of held) {
      if (delivery.body.startsWith('own')) assert.equal(consumer.finish(delivery), 'done')
    }
    own.pub('next')
    assert.deepEqual(consumer.finishAll(), ['next'])

    const again = adoptAgain(own)
    own.run()
    assert.deepEqual(consumer.takeBodies(), [gone!.body], 'closing wrote a checkpoint')
    assert.equal(again.unsettled, 1)
  })

  void test('is served as soon as its topic can be created', () => {
    const { dead } = twoNodes(0, 2)
    const own = new MemoryBroker()
    own.isDraining = true
    const adopted = adopt(own, dead)
    own.advance(2_000)
    assert.deepEqual([own.size, adopted.unsettled], [0, 2])
    own.isDraining = false
    own.advance(10_000)
    const consumer = own.consume()
    own.run()
    assert.deepEqual(consumer.takeBodies(), ['m1', 'm2'])
  })

  void test('survives the loss of the local topics, and is served alongside their replacements', async () => {
    const { dead } = twoNodes(0, 2)
    const own = new MemoryBroker({}, undefined, undefined, replicator)
    own.replicated.open()
    const adopted = adopt(own, dead)
    own.pub('lost')
    const consumer = own.consume()
    own.run()
    assert.equal(consumer.take().length, 3)
    const working = setInterval(() => own.run(), 1)
    const closing = own.replicated.close()
    consumer.leave()
    await closing
    clearInterval(working)
    for (const topic of own.replicated.closedTopics()) {
      for (const name of topic.checkpoints.keys()) topic.settleChannel(name, topic.end())
    }
    own.replicated.open(true)
    own.advance(1_000)
    assert.equal(adopted.unsettled, 2)
    const next = own.consume()
    own.run()
    assert.deepEqual(next.takeBodies(), ['m1', 'm2'])
  })

  void test('accepts no publishes', () => {
    const { own, dead } = twoNodes(0, 1)
    const [topic] = adopt(own, dead).topics
    assert.throws(
      () => topic!.intake.publish(Buffer.from('x'), 0, 1, 0),
      /adopted topics take no publishes/,
    )
  })
})

void suite('settings and replays of a topic that has adopted another', () => {
  const HISTORY = { topics: [{ match: 't', retain_for: '1d' }] }

  /** Both have history: the consumer has finished all. */
  function withHistory(): { own: MemoryBroker; consumer: Consumer } {
    const dead = new MemoryBroker({ ...HISTORY, nodeId: 8 })
    dead.channel('t', 'c')
    dead.mpub(['dead 1', 'dead 2'])
    const own = new MemoryBroker(HISTORY)
    own.advance(60_000)
    adopt(own, dead)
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
      'dead 1',
      'dead 2',
      'own 1',
      'own 2',
    ])
    // A seek to an adopted message replays everything published since, in either log.
    const second = again.find(({ body }) => body === 'dead 2')!
    assert.equal(seek(own, second.id), 3)
    own.run()
    assert.deepEqual(consumer.takeBodies().toSorted(), ['dead 2', 'own 1', 'own 2'])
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

  void test('channel settings apply to adopted messages and free their disk space', () => {
    const { own, dead } = twoNodes(0, 1_000)
    const adopted = adopt(own, dead)
    own.advance(60_000)
    assert.equal(own.c.stats().depth, 1_000)
    own.t.changeSettings({ ttl: '30s' })
    own.advance(60_000)
    assert.equal(own.c.stats().expiredCount, 1_000)
    assert.equal(adopted.unsettled, 0)
  })
})

/** The first letter of a name is its key. */
const keyed = (name: string) => JSON.stringify([name[0], name])
const nameIn = (body: string) => (JSON.parse(body) as string[])[1]!

function orderedNodes(adoptedNames: string[], readyCount = 10) {
  const { own, dead } = twoNodes(0, 0)
  own.topic('t').changeSettings({ order_by: 'json:/0' })
  dead.mpub(adoptedNames.map(keyed))
  const adopted = adopt(own, dead)
  const consumer = own.consume('c', { readyCount })
  const held = new Map<string, string>()
  const next = () => {
    own.run()
    return consumer
      .take()
      .map(({ id, body }) => {
        held.set(nameIn(body), id)
        return nameIn(body)
      })
      .toSorted()
  }
  const finish = (name: string) => {
    assert.equal(
      own.channel('t', 'c').respond(consumer, Buffer.from(held.get(name)!), 0, { verb: 'finish' }),
      'done',
    )
    held.delete(name)
  }
  return { own, adopted, held, next, finish }
}

void suite('order_by across an adoption', () => {
  void test('a key waits for its adopted messages, and other keys do not', () => {
    const { own, next, finish } = orderedNodes(['a1', 'a2'])
    own.mpub(['a3', 'b1'].map(keyed))
    assert.deepEqual(next(), ['a1', 'b1'])
    finish('a1')
    assert.deepEqual(next(), ['a2'])
    finish('a2')
    assert.deepEqual(next(), ['a3'])
  })

  void test('a key stops waiting when the backlog goes to another node, or order_by is turned off', () => {
    for (const isLost of [true, false]) {
      const { own, adopted, next } = orderedNodes(['a1'])
      own.pub(keyed('a2'))
      assert.deepEqual(next(), ['a1'])
      if (isLost) void adopted.close()
      else own.topic('t').changeSettings({ order_by: 'off' })
      assert.deepEqual(next(), ['a2'])
    }
  })

  void test('every key stays in order under random publishes, finishes and drops', () => {
    const random = new Random(SEED)
    for (let round = 0; round < 100; round++) {
      let count = 0
      const nextName = () => `${random.pick(['a', 'b', 'c', 'd'])}${count++}`
      const pending = new Set(Array.from({ length: random.between(1, 20) }, nextName))
      const { own, held, next, finish } = orderedNodes([...pending], random.pick([1, 2, 10]))
      const published: string[] = []
      for (let step = 0; step < 40 || pending.size > 0; step++) {
        if (step < 40 && random.chance(0.7)) {
          published.push(nextName())
          pending.add(published.at(-1)!)
          own.pub(keyed(published.at(-1)!))
        }
        for (const name of next())
          assert.equal(
            name,
            [...pending].find((one) => one[0] === name[0]),
          )
        assert.equal(held.size > 0, pending.size > 0, 'the channel is stalled')
        if (published.length > 0 && random.chance(0.2)) {
          const at = random.below(published.length)
          if (own.channel('t', 'c').own.admin.take([at + 1], false).length > 0)
            pending.delete(published[at]!)
        }
        if (held.size === 0 || random.chance(0.4)) continue
        const done = random.pick([...held.keys()])
        pending.delete(done)
        finish(done)
      }
      assert.equal(own.channel('t', 'c').stats().depth, 0)
    }
  })
})
