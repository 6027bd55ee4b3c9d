// In any order of delivery, a log reads at most five times the bytes that it delivers.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import type { Delivery } from '../../support/consumer.ts'
import { deadLetters, MemoryBroker } from '../../support/memory-broker.ts'

const LIMIT = 5
const COUNT = 16_000
const SMALL_CACHES = { tailBytes: 2 ** 21, tailBytesPerTopic: 1, maxBytesPerFile: 4 * 2 ** 20 }

const bodyOf = (n: number, k: number, bytes = 1_000) =>
  JSON.stringify({ k, n, text: `${n};`.padEnd(bytes, 'x') })

/** Returns the restarted broker, whose `read.bytes` counts what it reads. */
async function backlog(
  settings: Record<string, string | number>,
  publish: (broker: MemoryBroker) => void,
) {
  const before = new MemoryBroker(SMALL_CACHES)
  before.t.changeSettings(settings, before.c.name)
  publish(before)
  const broker = await before.reopen()
  const read = { bytes: 0, onRead: (_target: Uint8Array): void => undefined }
  const now = broker.files.read.bind(broker.files)
  broker.files.read = (...args) => {
    const bytes = now(...args)
    read.bytes += bytes
    read.onRead(args[1])
    return bytes
  }
  return { broker, read }
}

function inBatches(size: number, make: (n: number) => string, count = COUNT) {
  return (broker: MemoryBroker) => {
    for (let i = 0; i < count; i += size)
      broker.mpub(Array.from({ length: size }, (_, j) => make(i + j)))
  }
}

/** Requeues first attempts for `delayOf` ms, if that is given, and finishes the rest. Returns all deliveries. */
function drain(broker: MemoryBroker, delayOf?: (n: number) => number, settings = {}) {
  const consumer = broker.consume('c', { readyCount: 300, ...settings })
  for (let turns = 0; broker.c.own.pendingCount > 0; turns++) {
    assert.ok(turns < 20_000, 'the channel is stuck')
    broker.advance(10)
    for (const one of consumer.take()) {
      if (delayOf && one.attempts === 1) consumer.requeue(one, delayOf(JSON.parse(one.body).n))
      else consumer.finish(one)
    }
  }
  return consumer.deliveries
}

function assertBounded(
  read: { bytes: number },
  deliveries: readonly Delivery[],
  count: number,
): void {
  const delivered = deliveries.reduce((sum, { body }) => sum + body.length + 34, 0)
  assert.equal(deliveries.length, count)
  for (const { id, body } of deliveries)
    assert.equal(Number.parseInt(id.slice(6), 16), JSON.parse(body).n + 1)
  assert.ok(read.bytes > delivered / 4, 'the backlog was on disk')
  assert.ok(read.bytes <= LIMIT * delivered, `read ${read.bytes / delivered} times as much`)
}

const random = new Random(SEED)
const skewed = (n: number) => bodyOf(n, Math.floor(1_000 ** random.next()))
const mixed = (n: number) => bodyOf(n, 0, n % 100 === 0 ? 300_000 : random.pick([50, 2_000, 9_000]))
const RETRIES = {
  random: () => 1_000 + random.below(5_000),
  descending: (n: number) => 40_000 - 2 * n,
}

for (const [order, delayOf] of Object.entries(RETRIES)) {
  for (const settings of [{}, { order_by: 'json:/k' }, { fair_by: 'json:/k' }]) {
    for (const batch of [1, 2_000]) {
      test(`${order} retries with ${JSON.stringify(settings)}, in batches of ${batch}`, async () => {
        const publish = inBatches(batch, (n) => bodyOf(n, n >> 1))
        const { broker, read } = await backlog(settings, publish)
        assertBounded(read, drain(broker, delayOf), 2 * COUNT)
      })
    }
  }
}

for (const setting of ['fair_by', 'order_by']) {
  test(`${setting} with skewed keys`, async () => {
    const { broker, read } = await backlog(
      { [setting]: 'json:/k' },
      inBatches(500, skewed, 2 * COUNT),
    )
    assertBounded(read, drain(broker), 2 * COUNT)
  })
}

test('messages of mixed sizes', async () => {
  const { broker, read } = await backlog({}, inBatches(10, mixed, 3_000))
  assertBounded(read, drain(broker, RETRIES.random), 6_000)
})

test('delayed messages keep their headers and their due time', async () => {
  const { broker, read } = await backlog({ ttl: '3s' }, (before) => {
    for (let n = 0; n < COUNT; n++) {
      before.publish(
        't',
        bodyOf(n, 0),
        5_000 + random.below(5_000),
        n % 3 ? undefined : { n: `${n}` },
      )
      before.run()
    }
  })
  const deliveries = drain(broker, undefined, { takesHeaders: true })
  assertBounded(read, deliveries, COUNT)
  for (const { body, headers } of deliveries) {
    const { n } = JSON.parse(body)
    assert.equal(headers, n % 3 ? undefined : `{"n":"${n}"}`)
  }
})

test('the retries of a compacted log become dead letters', async () => {
  const publish = inBatches(500, (n) => bodyOf(n, 0), 4 * COUNT)
  const { broker } = await backlog({ max_attempts: 2 }, publish)
  const consumer = broker.consume('c', { readyCount: 300 })
  for (let turns = 0; broker.c.own.pendingCount > 0 && turns < 20_000; turns++) {
    broker.advance(100)
    for (const one of consumer.take()) {
      if (JSON.parse(one.body).n % 10 !== 0) consumer.finish(one)
      else consumer.requeue(one, one.attempts === 1 ? 300_000 + random.below(5_000) : 0)
    }
  }
  assert.ok(broker.logContext.metrics.compactions > 0)
  const numbers = deadLetters(broker).map((body) => Number(/"text":"(\d+);/.exec(body)![1]))
  assert.deepEqual(
    numbers.toSorted((a, b) => a - b),
    Array.from({ length: 0.4 * COUNT }, (_, i) => 10 * i),
  )
})

test('a single read that is wrong is not delivered, and slow ones share the turn', async () => {
  const publish = inBatches(500, (n) => bodyOf(n, 0))
  const { broker, read } = await backlog({}, publish)
  const later = broker.files.readLater.bind(broker.files)
  const blocks = new WeakSet()
  broker.files.readLater = (...args) => {
    blocks.add(args[1])
    later(...args)
  }
  const now = broker.clock.now.bind(broker.clock)
  const slow = { ms: 0, reads: 0, inTurn: 0, most: 0 }
  broker.clock.now = () => now() + slow.ms
  read.onRead = (target) => {
    if (blocks.has(target)) return
    if (++slow.reads % 97 === 0) target[500]! ^= 1
    if (slow.inTurn++ === 0) broker.clock.soon(() => (slow.inTurn = 0))
    slow.most = Math.max(slow.most, slow.inTurn)
    slow.ms += 0.1
  }
  const deliveries = drain(broker, RETRIES.random)
  assert.equal(deliveries.length, 2 * COUNT)
  for (const { body } of deliveries) assert.equal(body, bodyOf(JSON.parse(body).n, 0))
  assert.ok(slow.reads > COUNT / 2)
  assert.ok(slow.most <= 45, `${slow.most} reads in one turn`)
  assert.deepEqual(broker.notes, [])
})
