import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { MANY_KEYS, MAX_READY_KEYS } from '../../../src/channel/order/lookahead.ts'
import { CHUNK_BYTES } from '../../../src/log/memory/chunk.ts'
import { FrameCache } from '../../../src/log/memory/frame-cache.ts'
import { assertCountsAddUp, MemoryBroker } from '../../support/memory-broker.ts'

const KEYS = 200
const EACH = 400
const PADDING = 'x'.repeat(200)

const layouts: Record<string, (i: number, random: Random) => number> = {
  contiguous: (i) => Math.floor(i / EACH),
  skewed: (_, random) => Math.floor(KEYS ** random.next()),
}

for (const [layout, keyOf] of Object.entries(layouts)) {
  for (const setting of ['fair_by', 'order_by']) {
    test(`${setting} drains ${layout} keys from disk in order, with few reads`, async () => {
      const random = new Random(SEED)
      const before = new MemoryBroker({ tailBytes: 4 * 2 ** 20, tailBytesPerTopic: 1 })
      before.t.changeSettings({ [setting]: 'json:/k' }, before.c.name)
      for (let i = 0; i < KEYS * EACH; i += 500) {
        const body = (n: number): string => JSON.stringify({ k: keyOf(n, random), n, PADDING })
        before.mpub(Array.from({ length: 500 }, (_, j) => body(i + j)))
      }
      const broker = await before.reopen()
      broker.run()
      let reads = 0
      const read = broker.files.readLater.bind(broker.files)
      broker.files.readLater = (...args) => {
        reads += 1
        read(...args)
      }
      const consumer = broker.consume('c', { readyCount: 300 })
      const last = new Map<number, number>()
      do {
        broker.run()
        for (const body of consumer.finishAll()) {
          const { k, n } = JSON.parse(body) as { k: number; n: number }
          assert.ok(n > (last.get(k) ?? -1))
          last.set(k, n)
        }
      } while (broker.c.own.pendingCount > 0)
      assert.equal(consumer.deliveries.length, KEYS * EACH)
      assert.ok(reads < (KEYS * EACH) / 25, `${reads} reads`)
    })
  }
}

test('a drain in log order soon stops copying frames to the frame cache', async (t) => {
  const before = new MemoryBroker({ tailBytes: 4 * 2 ** 20, tailBytesPerTopic: 1 })
  before.t.changeSettings({ order_by: 'json:/k' }, before.c.name)
  for (let i = 0; i < KEYS * EACH; i += 500) {
    before.mpub(Array.from({ length: 500 }, (_, j) => JSON.stringify({ k: i + j, PADDING })))
  }
  const broker = await before.reopen()
  broker.run()
  const { mock } = t.mock.method(FrameCache.prototype, 'store')
  const consumer = broker.consume('c', { readyCount: 300 })
  do {
    broker.run()
    consumer.finishAll()
  } while (broker.c.own.pendingCount > 0)
  assert.equal(consumer.deliveries.length, KEYS * EACH)
  const copied = mock.calls.reduce((sum, { arguments: [, start, end] }) => sum + end - start, 0)
  assert.ok(copied <= 2 * CHUNK_BYTES, `${copied} bytes`)
})

test('distinct keys are indexed only so far ahead, and none waits for another', () => {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ order_by: 'json:/k' }, broker.c.name)
  const count = 2.5 * MAX_READY_KEYS
  for (let i = 0; i < count; i += 10_000) {
    broker.mpub(Array.from({ length: 10_000 }, (_, j) => `{"k":"customer-${i + j}"}`))
  }
  const { records } = broker.c.own.scheduler!.index.keys
  assert.equal(records.count, MANY_KEYS)
  const consumer = broker.consume('c', { readyCount: 1 })
  broker.advance(0)
  broker.advance(1_000)
  // The consumer has turned out to be slow.
  broker.pub('{"k":0}')
  assert.equal(records.count, MAX_READY_KEYS + 1)
  consumer.setReady(count)
  broker.run()
  assert.equal(consumer.inFlight, count)
  assertCountsAddUp(broker)
})

test('the backlog of an idle ordered channel is indexed on request', () => {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ order_by: 'json:/k' }, broker.c.name)
  broker.mpub(Array.from({ length: 3 * MANY_KEYS }, (_, k) => `{"k":${k}}`))
  const scheduler = broker.c.own.scheduler!
  assert.equal(scheduler.isCaughtUp, false)
  scheduler.indexBacklog()
  broker.run()
  assert.equal(scheduler.index.keys.records.count, 3 * MANY_KEYS)
})

test('a fast consumer gets a backlog of many keys from the cursor', (t) => {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ order_by: 'json:/k' }, broker.c.name)
  for (let i = 0; i < 3; i++) broker.mpub(Array.from({ length: 10_000 }, (_, k) => `{"k":${k}}`))
  const { mock } = t.mock.method(broker.c.own.scheduler!.index, 'add')
  const consumer = broker.consume('c', { readyCount: 300 })
  do broker.advance(10)
  while (consumer.finishAll().length > 0)
  assert.deepEqual([consumer.deliveries.length, mock.callCount()], [30_000, 0])
})

for (const setting of ['order_by', 'fair_by']) {
  test(`the indexes of ${setting} stay within their memory for any number of channels, also at a restart`, async () => {
    const maxBytes = 400_000
    let broker = new MemoryBroker()
    const names = Array.from({ length: 40 }, (_, i) => broker.channel('t', `c${i}`).name)
    broker.t.changeSettings({ [setting]: 'json:/k' })
    for (let run = 0; run < 2; run++) {
      Object.assign(broker.channelLimits.indexMemory, { maxBytes })
      broker.mpub(Array.from({ length: 1_000 }, (_, i) => `{"k":${i}}`))
      const bytes = names.reduce((sum, name) => {
        const { entries, keys, lanes } = broker.channel('t', name).own.scheduler!.index
        return sum + entries.count * 16 + keys.records.bytes + lanes.records.bytes
      }, 0)
      assert.ok(bytes > maxBytes / 2 && bytes < maxBytes * 1.1, `${bytes} bytes`)
      assert.match(broker.notes.join(), /the key index is at its limit/)
      if (run === 0) broker = await broker.reopen()
    }
    const consumer = broker.consume(names.at(-1))
    do broker.run()
    while (consumer.finishAll().length > 0)
    assert.equal(consumer.deliveries.length, 2_000)
    for (const name of names) broker.t.deleteChannel(name)
    assert.deepEqual(broker.channelLimits.indexMemory, { bytes: 0, users: 0, maxBytes })
  })
}

for (const kind of ['delayed', 'requeued']) {
  test(`a fair backlog that was ${kind} is drained from disk with few reads, and keeps its TTL`, (t) => {
    const broker = new MemoryBroker({ tailBytes: 2 * 2 ** 20, tailBytesPerTopic: 1 })
    broker.t.changeSettings(
      { fair_by: 'json:/k', ttl: kind === 'delayed' ? '1s' : '1h' },
      broker.c.name,
    )
    const consumer = broker.consume('c', { readyCount: 0 })
    const count = 4_000
    for (let i = 0; i < count; i++) {
      broker.publish(
        't',
        JSON.stringify({ k: Math.floor(i / 40), pad: PADDING.repeat(10) }),
        kind === 'delayed' ? 5_000 : 0,
      )
    }
    consumer.setReady(count)
    broker.advance(1)
    consumer.setReady(0)
    for (const delivery of consumer.take()) consumer.requeue(delivery, 5_000)
    broker.advance(5_100)
    const { mock } = t.mock.method(broker.files, 'readLater')
    // Single reads also keep the number of block reads low.
    const lookups = t.mock.method(FrameCache.prototype, 'offsetOf').mock
    consumer.setReady(50)
    do broker.run()
    while (consumer.finishAll().length > 0)
    assert.equal(broker.c.stats().finishCount, count)
    assert.ok(mock.callCount() < count / 10, `${mock.callCount()} reads`)
    assert.ok(
      lookups.calls.some(({ result }) => result !== -1),
      'the frame cache is used',
    )
  })
}
