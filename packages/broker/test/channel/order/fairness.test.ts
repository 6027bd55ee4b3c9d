import assert from 'node:assert/strict'
import { test } from 'node:test'

import { largestKeys } from '../../../src/peek/largest-keys.ts'
import { doAll } from '../../../src/base/steps.ts'
import { addPartition, otherNode } from '../../support/partitions.ts'
import type { Consumer, Delivery } from '../../support/consumer.ts'
import { assertCountsAddUp, MemoryBroker } from '../../support/memory-broker.ts'

function fairBroker(settings: Record<string, string | number> = {}): MemoryBroker {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ fair_by: 'json:/k', ...settings })
  broker.c.setPaused(false)
  broker.advance(1)
  return broker
}

/** `a1` has the key a, and `1` has none. */
function publish(broker: MemoryBroker, names: string): void {
  broker.mpub(
    names.split(' ').map((name) => JSON.stringify({ name, k: /^[a-z]+/.exec(name)?.[0] })),
  )
}

function many(key: string, count: number): string {
  return Array.from({ length: count }, (_, i) => `${key}${i + 1}`).join(' ')
}

function nameOf({ body }: Delivery): string {
  return (JSON.parse(body) as { name: string }).name
}

function received(broker: MemoryBroker, consumer: Consumer): string {
  broker.run()
  return consumer.take().map(nameOf).join(' ')
}

function deliveryOf(consumer: Consumer, name: string): Delivery {
  return consumer.deliveries.findLast((one) => nameOf(one) === name)!
}

/** Finishes one message at a time, and returns their names. */
function work(broker: MemoryBroker, consumer: Consumer, count: number): string[] {
  return Array.from({ length: count }, () => {
    broker.run()
    assert.equal(consumer.finish(consumer.newest), 'done')
    return nameOf(consumer.newest)
  })
}

function countOf(names: readonly string[], key: string): number {
  return names.filter((name) => name.startsWith(key)).length
}

test('keys take turns, oldest first within each, and messages without a key share one queue', () => {
  const broker = fairBroker()
  publish(broker, 'a1 a2 a3 a4 b1 b2 1 2')
  const consumer = broker.consume('c', { readyCount: 1 })
  assert.equal(work(broker, consumer, 8).join(' '), 'a1 b1 1 a2 b2 2 a3 a4')
  assert.equal(broker.c.stats().missingKeyCount, 2)
  assert.match(broker.notes.join(), /without a value for fair_by=json:\/k share one queue/)
})

test('a lone key gets all the capacity, and gives it up as its messages finish', () => {
  const broker = fairBroker()
  const consumer = broker.consume('c', { readyCount: 4 })
  publish(broker, many('a', 10))
  assert.equal(received(broker, consumer), 'a1 a2 a3 a4')
  publish(broker, many('b', 10))
  for (const name of ['a1', 'a2', 'a3']) consumer.finish(deliveryOf(consumer, name))
  assert.equal(received(broker, consumer), 'b1 a5 b2')
})

test('a key with slow messages gets fewer turns', () => {
  const broker = fairBroker()
  publish(broker, `${many('slow', 10)} ${many('fast', 10)}`)
  const consumer = broker.consume('c', { readyCount: 2 })
  assert.equal(work(broker, consumer, 10).join(' '), many('fast', 10))
})

test('max_per_key holds over all consumers, and a requeued message frees its slot', () => {
  const broker = fairBroker({ max_per_key: 2 })
  const consumer = broker.consume()
  publish(broker, `${many('a', 5)} b1`)
  assert.equal(received(broker, consumer), 'a1 b1 a2')
  assert.equal(received(broker, broker.consume('c', { readyCount: 0 })), '')
  assert.equal(broker.c.stats().heldCount, 3)
  consumer.requeue(deliveryOf(consumer, 'a1'), 1_000)
  assert.equal(received(broker, consumer), 'a3')
  broker.advance(1_000)
  assert.equal(received(broker, consumer), '')
  const other = broker.consume()
  assert.equal(received(broker, other), '')
  consumer.leave()
  assert.equal(received(broker, other), 'a2 b1 a3')
  broker.t.changeSettings({ max_per_key: 0 })
  assert.equal(received(broker, other), 'a4 a5 a1')
  assertCountsAddUp(broker)
})

test('turning fairness on counts the messages in flight, and does not wait for them', () => {
  const broker = fairBroker({ fair_by: 'off' })
  const consumer = broker.consume('c', { readyCount: 2 })
  publish(broker, 'a1 a2 a3 b1')
  assert.equal(received(broker, consumer), 'a1 a2')
  broker.t.changeSettings({ fair_by: 'json:/k', max_per_key: 2 })
  consumer.setReady(10)
  assert.equal(received(broker, consumer), 'b1')
  broker.t.changeSettings({ fair_by: 'off' })
  assert.equal(received(broker, consumer), 'a3')
})

test('weights divide the messages in flight, and the turns of a single consumer', () => {
  for (const readyCount of [1, 18]) {
    const broker = fairBroker({ fair_weights: 'high:8,low:1' })
    publish(broker, `${many('low', 50)} ${many('high', 50)}`)
    const consumer = broker.consume('c', { readyCount })
    const names =
      readyCount === 1 ? work(broker, consumer, 18) : received(broker, consumer).split(' ')
    assert.deepEqual([countOf(names, 'high'), countOf(names, 'low')], [16, 2])
  }
})

test('a number and the same digits in a string are one key, with one weight', () => {
  const broker = fairBroker({ fair_weights: '7:3' })
  for (const k of [7, '7', 8]) broker.mpub(Array(4).fill(JSON.stringify({ k, name: typeof k + k })))
  const names = received(broker, broker.consume('c', { readyCount: 8 })).split(' ')
  assert.deepEqual(
    ['number7', 'string7', 'number8'].map((key) => countOf(names, key)),
    [4, 2, 2],
  )
})

test("a failing message goes behind its key's backlog", () => {
  const broker = fairBroker()
  publish(broker, 'a1 a2 a3')
  const consumer = broker.consume('c', { readyCount: 1 })
  broker.run()
  consumer.requeue(consumer.newest, 0)
  publish(broker, 'a4')
  assert.equal(work(broker, consumer, 4).join(' '), 'a2 a3 a1 a4')
})

test('order_by and fair_by may name different keys, and ##key replaces only the first', () => {
  const broker = fairBroker({ order_by: 'key' })
  for (const name of ['a1', 'a2', 'a3', 'a4', 'b5']) {
    const key = name === 'a2' ? 'a1' : name
    broker.publish('t', JSON.stringify({ name, k: name[0] }), 0, { '##key': key })
  }
  broker.run()
  const consumer = broker.consume()
  assert.equal(received(broker, consumer), 'a1 b5 a3 a4')
  consumer.finish(deliveryOf(consumer, 'a1'))
  assert.equal(received(broker, consumer), 'a2')
})

test('the backlog is fair after a crash, and has used no attempts', () => {
  const broker = fairBroker({ max_per_key: 1 })
  publish(broker, 'a1 a2 a3 b1')
  work(broker, broker.consume('c', { readyCount: 1 }), 1)
  for (let i = 0; i < 3; i++) broker.advance(1_000)
  const next = broker.afterKill()
  next.clock.stall(1)
  const consumer = next.consume()
  assert.equal(received(next, consumer), 'a2 b1')
  assert.deepEqual(
    consumer.deliveries.map(({ attempts }) => attempts),
    [1, 2],
  )
})

test('held messages expire without a consumer', () => {
  const broker = new MemoryBroker({ maxBytesPerFile: 200 })
  broker.t.changeSettings({ fair_by: 'json:/k', ttl: '1m' })
  const { c } = broker
  for (let i = 0; i < 20; i++) publish(broker, `a${i}`)
  for (let i = 0; i < 10; i++) broker.advance(30_000)
  assert.deepEqual([c.stats().depth, c.stats().expiredCount], [0, 20])
  assert.ok(broker.segments().length <= 1)
})

test('a backlog behind the cursor does not displace history', () => {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ fair_by: 'json:/k', retain_for: '1d', retain_bytes: '1MB' })
  const consumer = broker.consume()
  const large = JSON.stringify({ k: 'a', padding: 'x'.repeat(100_000) })
  for (let i = 0; i < 5; i++) broker.pub(large)
  consumer.finishAll()
  consumer.leave()
  for (let i = 0; i < 30; i++) broker.pub(large)
  for (let i = 0; i < 3; i++) broker.advance(1_000)
  assert.equal(broker.segments()[0], 1)
})

test('the largest keys are listed by name', () => {
  const broker = fairBroker()
  publish(broker, `${many('a', 2)} ${many('b', 5)} 1 2 3 c1`)
  broker.consume('c', { readyCount: 2 })
  broker.run()
  assert.deepEqual(doAll(largestKeys(broker.c, 2)), [
    { key: 'b', waiting: 4, inFlight: 1 },
    { key: null, waiting: 3, inFlight: 0 },
  ])
})

test('max_per_key and the list of keys cover all logs of a node, and each log gets turns', () => {
  const broker = fairBroker({ max_per_key: 1 })
  const other = otherNode()
  other.c.setPaused(false)
  other.mpub(['x1', 'x2', 'x3'].map((name) => JSON.stringify({ name, k: 'a' })))
  publish(broker, 'a1 a2 a3')
  const consumer = broker.consume()
  const shard = addPartition(broker, other)
  assert.equal(received(broker, consumer), 'a1')
  assert.deepEqual(doAll(largestKeys(broker.c, 10)), [{ key: 'a', waiting: 5, inFlight: 1 }])
  assert.equal(work(broker, consumer, 3).join(' '), 'a1 x1 a2')
  assert.equal(received(broker, consumer), 'x1 a2 x2')
  void shard.close()
  assert.equal(received(broker, consumer), 'a3')
})

for (const keys of [
  {},
  { order_by: 'json:/k' },
  { order_by: 'json:/k', fair_by: 'off' },
  { order_by: 'json:/name' },
]) {
  for (const limit of [10, '1KB']) {
    test(`drop_largest at ${limit} spares a quiet key in a flood, with ${JSON.stringify(keys)}`, () => {
      const broker = fairBroker({ ...keys, max_depth: limit, when_full: 'drop_largest' })
      publish(broker, 'quiet1 quiet2')
      for (let i = 0; i < 3; i++) publish(broker, many('flood', 100))
      const { depth } = broker.c.stats()
      assert.ok(depth >= 10 && depth < 20, `${depth} waiting`)
      const names = work(broker, broker.consume('c', { readyCount: 1 }), depth)
      assert.equal(countOf(names, 'quiet'), 2)
      assert.ok(names.includes('flood100') && !names.includes('flood1'))
      assertCountsAddUp(broker)
    })
  }
}
