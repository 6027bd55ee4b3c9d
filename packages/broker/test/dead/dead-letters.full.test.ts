import assert from 'node:assert/strict'
import { test } from 'node:test'

import { deadTopicName } from '../../src/base/dead-letter-names.ts'
import { PublishFailure } from '../../src/log/outcomes.ts'
import { Random } from '@tsq/testing'
import { drain } from '../support/manual-broker.ts'
import { bodies, type Consumer } from '../support/consumer.ts'
import { deadLetters, MemoryBroker } from '../support/memory-broker.ts'

const DEAD = 't.c.dead'

function withMaxAttempts(maxAttempts = 1): MemoryBroker {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ max_attempts: maxAttempts })
  return broker
}

function requeueAll(broker: MemoryBroker, consumer: Consumer): void {
  for (const delivery of consumer.take()) consumer.requeue(delivery, 0)
  broker.run()
}

test('a message is dead-lettered with its failure reason after max_attempts', () => {
  const broker = withMaxAttempts(3)
  const consumer = broker.consume()
  broker.publish('t', 'm', 0, { a: 1, big: 12 })
  broker.run()
  for (let i = 0; i < 2; i++) requeueAll(broker, consumer)
  const { id } = consumer.newest
  assert.equal(consumer.newest.attempts, 3)
  // Regardless of the delay that the client requests.
  consumer.requeue(consumer.newest, 60_000)
  broker.run()
  const reader = broker.subscribe(DEAD, 'kept', { takesHeaders: true })
  broker.run()
  assert.equal(reader.newest.body, 'm')
  assert.deepEqual(JSON.parse(reader.newest.headers!), {
    a: 1,
    big: 12,
    '##dead_from': 't/c',
    '##dead_id': `${id}/${broker.c.own.epoch}`,
    '##dead_attempts': '3',
    '##dead_at': new Date(broker.clock.wallMs()).toISOString(),
    '##dead_why': 'requeued',
  })
  const { depth, inFlightCount, deferredCount, deadCount } = broker.c.stats()
  assert.deepEqual([depth, inFlightCount, deferredCount, deadCount], [0, 0, 0, 1])
})

test('a dead letter has the error of its last delivery only, and a rejection needs no attempts', () => {
  const broker = withMaxAttempts(2)
  const consumer = broker.consume()
  const report = (isRejected: boolean, error: string | undefined): void => {
    broker.c.respond(consumer, Buffer.from(consumer.newest.id), 0, {
      verb: 'requeue',
      delayMs: 0,
      how: { isRejected, error },
    })
    broker.run()
  }
  for (const last of ['second', undefined]) {
    broker.mpub(['m'])
    report(false, 'first')
    report(false, last)
  }
  broker.mpub(['m'])
  report(true, 'invalid')
  const reader = broker.subscribe(DEAD, 'kept', { takesHeaders: true })
  broker.run()
  const details = reader.take().map(({ headers }) => {
    const parsed = JSON.parse(headers!) as Record<string, string>
    return ['why', 'attempts', 'error'].map((name) => parsed[`##dead_${name}`])
  })
  assert.deepEqual(details, [
    ['requeued', '2', 'second'],
    ['requeued', '2', undefined],
    ['rejected', '1', 'invalid'],
  ])
})

test('timeouts and lost connections also dead-letter, even without consumers or while paused', () => {
  const broker = withMaxAttempts()
  const slow = broker.consume('c', { msgTimeoutMs: 1_000, readyCount: 1, name: 'slow' })
  const lost = broker.consume('c', { readyCount: 1, name: 'lost' })
  broker.mpub(['m1', 'm2'])
  broker.t.setChannelPaused(broker.c, true)
  lost.leave()
  broker.advance(1_020)
  slow.leave()
  broker.run()
  const reader = broker.subscribe(DEAD, 'kept', { takesHeaders: true })
  broker.run()
  const reasons = reader.take().map(({ headers }) => {
    const parsed = JSON.parse(headers!) as Record<string, string>
    return `${parsed['##dead_by']}: ${parsed['##dead_why']}`
  })
  assert.deepEqual(reasons.toSorted(), ['lost: connection lost', 'slow: timed out'])
})

test('a disconnect caused by shutdown is not a failed delivery', async () => {
  const broker = withMaxAttempts()
  const consumer = broker.consume()
  broker.pub('m')
  broker.isStopping = true
  consumer.leave()
  const next = await broker.reopen()
  assert.deepEqual(
    drain(next, 't', 'c').map(({ body, attempts }) => [body, attempts]),
    [['m', 1]],
  )
  assert.equal(next.find(DEAD), undefined)
})

test('an ephemeral channel has no dead letters: the message is dropped and counted', () => {
  const broker = withMaxAttempts()
  const consumer = broker.consume('e#ephemeral')
  broker.pub('m')
  requeueAll(broker, consumer)
  assert.equal(consumer.channel.stats().deadCount, 1)
  assert.equal(broker.list().length, 1)
})

test('long dead-letter topic names are truncated and get a hash suffix', () => {
  assert.equal(deadTopicName('orders', 'billing'), 'orders.billing.dead')
  const topic = 'a'.repeat(40)
  const one = deadTopicName(topic, 'b'.repeat(30))!
  const other = deadTopicName(topic, `${'b'.repeat(29)}c`)!
  assert.equal(one.length, 64)
  assert.ok(one.startsWith(`${topic}.${'b'.repeat(9)}-`) && one.endsWith('.dead'))
  assert.notEqual(one, other)
  assert.equal(deadTopicName('orders', 'x#ephemeral'), undefined)
  assert.equal(deadTopicName(topic, `${'b'.repeat(30)}#ephemeral`), undefined)
})

test('no two channels share a dead-letter topic, wherever their names have dots', () => {
  const names = [
    ['a.b.c', 'd'],
    ['a.b', 'c.d'],
    ['a', 'b.c.d'],
  ].map(([topic, channel]) => deadTopicName(topic!, channel!)!)
  assert.equal(names[0], 'a.b.c.d.dead')
  assert.match(names[1]!, /^a\.b\.c\.d-[0-9a-f]{8}\.dead$/)
  assert.equal(new Set(names).size, 3)
})

test('a message stays pending until its dead letter can be stored', () => {
  const broker = withMaxAttempts()
  const consumer = broker.consume()
  broker.pub('m')
  const deadTopic = broker.deadTopic.bind(broker)
  let attempts = 0
  broker.deadTopic = (name) => {
    attempts += 1
    if (attempts <= 2) throw new PublishFailure('disk', 'full')
    return deadTopic(name)
  }
  requeueAll(broker, consumer)
  assert.equal(broker.c.stats().depth, 1)
  broker.advance(1_000)
  assert.equal(attempts, 2)
  broker.advance(1_000)
  assert.equal(broker.c.stats().depth, 0)
  assert.deepEqual(deadLetters(broker), ['m'])
})

test('dead letters are still accepted while nsqd drains', () => {
  const broker = withMaxAttempts()
  const consumer = broker.consume()
  broker.pub('m')
  broker.isDraining = true
  requeueAll(broker, consumer)
  assert.deepEqual(deadLetters(broker), ['m'])
})

test('a dead-lettered message is not redelivered after a crash, however long the downtime', () => {
  const broker = withMaxAttempts()
  const consumer = broker.consume()
  broker.advance(2_000)
  broker.mpub(bodies(1, 5))
  const [first, ...others] = consumer.take()
  for (const delivery of others) consumer.requeue(delivery, 0)
  broker.run()
  const killed = broker.afterKill()
  killed.clock.advance(2 * 3_600_000)
  // A second crash, before this process has written a checkpoint.
  const again = killed.afterKill()
  assert.deepEqual(
    drain(again, 't', 'c').map(({ body }) => body),
    [first!.body],
  )
  assert.deepEqual(deadLetters(again), ['m2', 'm3', 'm4', 'm5'])
})

test('with --ack-after=memory, a crash does not lose a message that is being dead-lettered', () => {
  const broker = new MemoryBroker({ ackAfter: 'memory' })
  broker.t.changeSettings({ max_attempts: 1 })
  const consumer = broker.consume()
  broker.pub('m')
  broker.advance(10_000)
  requeueAll(broker, consumer)
  for (let i = 0; i < 30; i++) {
    const killed = broker.afterKill()
    const deadLetterCount = killed.channel(DEAD, 'kept').stats().depth
    assert.equal(killed.c.stats().depth + deadLetterCount, 1, `after ${i * 100} ms`)
    broker.advance(100)
  }
})

test('a message finished after the last checkpoint is not dead-lettered after a crash', () => {
  const broker = withMaxAttempts()
  const consumer = broker.consume()
  broker.pub('m')
  broker.advance(2_000)
  consumer.finishAll()
  const next = broker.afterKill()
  assert.equal(drain(next, 't', 'c').length, 1)
  assert.equal(next.find(DEAD), undefined)
})

test('each message that always fails is dead-lettered once, whenever nsqd crashes', () => {
  const random = new Random(7)
  let broker = withMaxAttempts(2)
  let count = 0
  for (let kill = 0; kill < 50; kill++) {
    const consumers = [broker.consume(), broker.consume('c', { msgTimeoutMs: 300 })]
    for (let step = random.below(40); step > 0; step--) {
      const published = random.below(4)
      if (published > 0) broker.mpub(bodies(count + 1, count + published))
      count += published
      if (random.chance(0.1)) {
        count += 1
        broker.dpub(`m${count}`, random.below(500))
      }
      const consumer = random.pick(consumers)
      for (const delivery of consumer.take()) {
        if (random.chance(0.9)) consumer.requeue(delivery, random.pick([0, 0, 100]))
      }
      if (random.chance(0.5)) broker.advance(random.below(400))
    }
    broker = broker.afterKill()
  }
  const last = broker.consume()
  for (let i = 0; i < 100; i++) {
    requeueAll(broker, last)
    broker.advance(100)
  }
  const { depth, inFlightCount, deferredCount } = broker.c.stats()
  assert.deepEqual([depth, inFlightCount, deferredCount], [0, 0, 0])
  assert.deepEqual(deadLetters(broker).toSorted(), bodies(1, count).toSorted())
})
