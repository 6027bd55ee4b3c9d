import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { Alarms } from '../../../src/time/alarms.ts'
import { Rate } from '../../../src/channel/rate/rate.ts'
import { ManualClock } from '../../../src/in-memory/manual-clock.ts'
import { addPartition, otherNode } from '../../support/partitions.ts'
import { bodies } from '../../support/consumer.ts'
import { MemoryBroker, withSettings } from '../../support/memory-broker.ts'

const c = 'c' as ChannelName

/** Runs all timers. Alarms fire 2 ms late, as they may in practice. */
function advanceWithLateAlarms(broker: MemoryBroker, ms: number): void {
  const { clock } = broker
  const end = clock.now() + ms
  for (;;) {
    const next = clock.nextMs + 2
    if (next > end) break
    broker.advance(next - clock.now())
  }
  broker.advance(end - clock.now())
}

test('a channel delivers at the configured rate', () => {
  const longest = Number(process.env['TSQ_RATE_SECONDS'] ?? 10)
  for (const [rate, seconds] of [
    [0.1, 1_000],
    [7, 60],
    [1_000, longest],
    [100_000, longest / 10],
  ] as const) {
    const broker = withSettings({ rate })
    const consumer = broker.consume()
    const expected = rate * seconds
    const batch = bodies(1, 100_000)
    for (let left = expected * 1.05 + rate + 10; left > 0; left -= batch.length) {
      broker.mpub(batch.slice(0, left))
    }
    const burst = consumer.finishAll().length
    assert.equal(burst, Math.floor(1 + rate / 10))
    let count = 0
    for (let i = 0; i < 100; i++) {
      advanceWithLateAlarms(broker, seconds * 10)
      count += consumer.finishAll().length
    }
    assert.ok(Math.abs(count - expected) <= 1 + expected / 50, `${rate} a second: ${count}`)
  }
})

test('redeliveries count towards the rate, and messages dropped by sampling do not', () => {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ rate: 1 })
  const consumer = broker.consume()
  broker.pub('m1', 'm2')
  const [first] = consumer.take()
  consumer.requeue(first!, 0)
  broker.run()
  assert.deepEqual(consumer.take(), [])
  broker.advance(1_000)
  assert.equal(consumer.take().length, 1)
})

test('a new rate applies immediately, also to waiting messages', () => {
  const broker = new MemoryBroker()
  const consumer = broker.consume()
  broker.t.changeSettings({ rate: 0.1 })
  broker.mpub(bodies(1, 10))
  assert.equal(consumer.take().length, 1)
  broker.t.changeSettings({ rate: 1_000 }, c)
  broker.run()
  assert.equal(consumer.take().length, 9)
})

test('the logs of a channel share the rate', () => {
  const other = otherNode()
  other.c.setPaused(false)
  other.mpub(bodies(1, 50))
  const broker = new MemoryBroker({ topics: [{ match: '*', rate: 10 }] })
  const consumer = broker.consume()
  broker.mpub(bodies(51, 100))
  addPartition(broker, other)
  advanceWithLateAlarms(broker, 3_000)
  const count = consumer.take().length
  assert.ok(count >= 30 && count <= 32, String(count))
  broker.t.changeSettings({ rate: 0 })
  broker.run()
  assert.equal(consumer.take().length, 100 - count)
})

test('rounding errors do not delay a message', () => {
  const clock = new ManualClock()
  const rate = new Rate(5, clock, new Alarms(clock, assert.ifError), () => undefined)
  for (let i = 0; i < 10_000; i++) {
    clock.advance(1 / 3)
    if (rate.room() === 0) clock.advance(clock.nextMs - clock.now())
    assert.ok(rate.room() > 0)
    rate.take(1)
  }
})

test('a quota may have any period', () => {
  const broker = withSettings({ rate: '3 / 1500ms' })
  const consumer = broker.consume()
  broker.mpub(bodies(1, 10))
  broker.advance(1_499)
  assert.equal(consumer.finishAll().length, 3)
  broker.advance(1)
  assert.equal(consumer.finishAll().length, 3)
  const written = ['2/60s', '2/1000ms', '2/90m', '2/24h'].map((rate) => {
    broker.t.changeSettings({ rate })
    return broker.c.settings.rate
  })
  assert.deepEqual(written, ['2/m', '2/1s', '2/90m', '2/d'])
})

test('hold_until stops all logs, outlasts a restart, and is followed by the rate', async () => {
  const before = withSettings({ rate: '3/h' })
  before.c.setPaused(false)
  before.mpub(bodies(1, 2))
  before.t.changeSettings({ hold_until: new Date(before.clock.wallMs() + 5_000).toISOString() })
  const broker = await before.reopen(1_000)
  const other = otherNode()
  other.c.setPaused(false)
  other.mpub(bodies(3, 4))
  addPartition(broker, other)
  const consumer = broker.consume()
  broker.advance(3_999)
  assert.equal(consumer.deliveries.length, 0)
  broker.advance(1)
  assert.equal(consumer.deliveries.length, 3)
})

/** Postpones the next two messages for a minute. */
function postponeTwo(broker: MemoryBroker): void {
  const consumer = broker.consume('c', { readyCount: 2 })
  broker.run()
  consumer.setReady(0)
  for (const message of consumer.take()) consumer.requeue(message, 60_000, false)
}

/** Holds the channel for two minutes, and returns what one consumer then gets, one at a time. */
function deliveredAfterHold(broker: MemoryBroker, meanwhile: () => unknown): string[] {
  broker.t.changeSettings({ hold_until: new Date(broker.clock.wallMs() + 120_000).toISOString() })
  meanwhile()
  const consumer = broker.consume('c', { readyCount: 1 })
  broker.pass(120_000)
  while (consumer.finishAll().length > 0) broker.run()
  return consumer.deliveries.map(({ body }) => body)
}

test('after a hold, the postponed messages of any log go before every backlog', () => {
  const [broker, other] = [new MemoryBroker(), otherNode()]
  other.c.setPaused(false)
  other.mpub(bodies(1, 4))
  addPartition(broker, other)
  postponeTwo(broker)
  const delivered = deliveredAfterHold(broker, () => broker.mpub(bodies(5, 8)))
  assert.deepEqual(delivered.slice(0, 2).toSorted(), bodies(1, 2))
})

test('a log that joins during a hold also puts its postponed messages first', () => {
  const [broker, other] = [new MemoryBroker(), otherNode()]
  for (const one of [broker, other]) one.c.setPaused(false)
  other.mpub(bodies(1, 4))
  postponeTwo(other)
  other.pass(10_000) // for a checkpoint
  const delivered = deliveredAfterHold(broker, () => addPartition(broker, other))
  assert.deepEqual(delivered.slice(0, 2).toSorted(), bodies(1, 2))
})

function deliveredInAMinute(settings: object): number {
  const broker = withSettings({ rate_scope: 'cluster', rate_nodes: 3, ...settings })
  const consumer = broker.consume()
  broker.mpub(bodies(1, 100))
  broker.pass(59_500)
  return consumer.deliveries.length
}

test('without replication, a rate for the cluster is divided by rate_nodes', () => {
  const all = [
    { rate: 3 },
    { rate: '10/m' },
    { rate: '1/10s' },
    { rate: '10/m', rate_scope: 'node' },
  ]
  assert.deepEqual(all.map(deliveredInAMinute), [60, 3, 2, 10])
})

test('a channel tells how long its rate makes it wait', () => {
  const broker = withSettings({ rate: '4/h' })
  const { throttle } = broker.c
  const consumer = broker.consume()
  for (let i = 0; i < 4; i++) {
    assert.equal(throttle.rateWaitMs, 0)
    broker.pub('a')
    broker.run()
    consumer.finishAll()
    broker.advance(600_000)
  }
  const minutes = (): number => Math.round(throttle.rateWaitMs / 60_000)
  assert.equal(minutes(), 20)
  broker.t.changeSettings({ rate: '2/h' })
  assert.equal(minutes(), 40)

  broker.t.changeSettings({ rate: 0.1 })
  broker.pub('b', 'c')
  broker.advance(4_000)
  assert.equal(Math.round(throttle.rateWaitMs / 1_000), 6)
})
