// The limits of docs/reference/limits.md on what a channel and its log remember.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ErrorTexts } from '../../src/channel/dead/error-texts.ts'
import { unhandledDelayMs } from '../../src/channel/leases/unhandled-jobs.ts'
import { INDEX_SHARE } from '../../src/channel/order/index-memory.ts'
import { MIN_HELD } from '../../src/channel/order/indexer.ts'
import { MANY_KEYS, MAX_READY_KEYS } from '../../src/channel/order/lookahead.ts'
import { MAX_COUNT_MS } from '../../src/history/counting.ts'
import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { Removals } from '../../src/part/removals.ts'
import { MemoryBroker } from '../support/memory-broker.ts'
import { orderedBroker, publish } from './order/keyed-broker.ts'

const MIB = 1024 * 1024

// A full index takes 760 MB, so its counters begin three below the limit.
for (const [limit, what] of [
  [20_000_000, 'messages'],
  [5_000_000, 'keys'],
] as const) {
  test(`the key index stops at ${limit} ${what}`, (t) => {
    const broker = orderedBroker()
    broker.consume('c', { readyCount: 0 })
    publish(broker, 'a1')
    broker.run()
    const { index } = broker.c.own.scheduler!
    const { keys, lanes } = index
    const keyCount = () => keys.records.count + lanes.records.count
    if (what === 'keys') keys.records.count += limit - 3 - keyCount()
    else {
      const added = limit - 3 - index.waitingCount
      const counted = () => Reflect.get(Object.getPrototypeOf(index), 'waitingCount', index)
      t.mock.getter(index, 'waitingCount', () => counted() + added)
    }
    publish(broker, 'b1', 'c1', 'd1', 'e1', 'f1')
    broker.run()
    assert.equal(what === 'keys' ? keyCount() : index.waitingCount, limit)
    assert.deepEqual([index.entries.count, broker.c.stats().depth], [4, 6])
  })
}

test('a replay omits the latest 100,000 ranges', () => {
  const part = { log: { firstSequence: 0 }, moves: { kept: () => [] } }
  const removals = new Removals(part as never, new ManualClock())
  const omitsOldest = () => {
    removals.state()
    return [removals.isOmitted(2), removals.isOmitted(4), removals.omitted.rangeCount]
  }
  for (let n = 1; n <= 100_000; n++) removals.omit(2 * n)
  assert.deepEqual(omitsOldest(), [true, true, 100_000])
  removals.omit(200_002)
  assert.deepEqual(omitsOldest(), [false, true, 100_000])
})

test('the errors of dead letters that are not stored yet take up to 32 MiB', () => {
  const texts = new ErrorTexts()
  // An entry counts with 64 bytes, and a character with two.
  const text = { error: 'x'.repeat((MIB - 64) / 2) }
  for (let sequence = 1; sequence <= 32; sequence++) texts.set(sequence, text)
  texts.set(33, { error: 'x' })
  assert.deepEqual([texts.get(32) === text, texts.get(33)], [true, undefined])
  texts.delete(1)
  texts.set(33, text)
  assert.ok(texts.get(33) === text)
})

test('a job without a handler is offered again every 0.5 to 60 s', () => {
  assert.deepEqual([unhandledDelayMs(0, 1), unhandledDelayMs(86_400_000, 0)], [500, 60_000])
})

test('an ephemeral channel keeps the newest 10,000 messages', () => {
  for (const count of [10_000, 10_001]) {
    const broker = new MemoryBroker()
    const consumer = broker.subscribe('e#ephemeral', 'c', { readyCount: 0 })
    broker.publishMany(
      'e#ephemeral',
      Array.from({ length: count }, (_, i) => `${i}`),
    )
    broker.run()
    assert.equal(broker.channel('e#ephemeral', 'c').stats().depth, 10_000)
    consumer.setReady(1)
    broker.run()
    assert.deepEqual(consumer.takeBodies(), [`${count - 10_000}`])
  }
})

test('deferred messages get a warning from 20 million on', (t) => {
  const broker = new MemoryBroker()
  const stats = { ...broker.c.stats(), deferredCount: 19_999_999 }
  t.mock.method(broker.c, 'stats', () => stats)
  broker.dpub('m1', 1_000)
  assert.deepEqual(broker.notes, [])
  stats.deferredCount += 1
  broker.dpub('m2', 1_000)
  assert.match(broker.notes.join(), /20000000 deferred messages/)
})

test('the limits that other tests reach through a constant or a smaller setting are the stated ones', () => {
  assert.deepEqual(
    [MAX_READY_KEYS, MANY_KEYS, INDEX_SHARE, MIN_HELD, MAX_COUNT_MS],
    [100_000, 2_048, 1 / 8, 256, 2_000],
  )
  const { dedupeCount, dedupeForMs, maxTrackedIds } = new MemoryBroker().t.settings.forTopic()
  assert.deepEqual([dedupeCount, dedupeForMs, maxTrackedIds], [1_000_000, 300_000, 10_000_000])
})

const indexWith = (settings: Record<string, string>) => {
  const broker = orderedBroker(settings)
  broker.consume('c', { readyCount: 0 })
  publish(broker, 'a1')
  return broker.c.own.scheduler!.index
}

test('a key takes 56 bytes in the index for order_by, and 136 for fair_by', () => {
  assert.deepEqual(
    [
      indexWith({}).keys.records.recordBytes,
      indexWith({ order_by: 'off', fair_by: 'json:/k' }).lanes.records.recordBytes,
    ],
    [56, 136],
  )
})
