import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import type { ChannelName } from '@tsq/protocol'

import { resolvePosition, parsePosition } from '../../src/history/positions.ts'
import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { doAll } from '../../src/base/steps.ts'
import { ManualBroker } from '../support/manual-broker.ts'
import { bodies } from '../support/consumer.ts'
import { assertCountsAddUp, MemoryBroker } from '../support/memory-broker.ts'
import { RecordingFiles } from '../support/recording-files.ts'
import { seek } from '../support/seek.ts'

const MINUTE_MS = 60_000
const HISTORY = { topics: [{ match: 't', retain_for: '10d' }] }

/** Publishes m1…m`count`, one a minute. */
function publishEachMinute(broker: MemoryBroker, count: number): void {
  for (const body of bodies(1, count)) {
    broker.pub(body)
    broker.advance(MINUTE_MS)
  }
}

test('a seek replays finished messages', async () => {
  const broker = new MemoryBroker(HISTORY)
  const consumer = broker.consume('c', { msgTimeoutMs: 3_600_000 })
  publishEachMinute(broker, 10)
  consumer.finishAll()
  assert.equal(seek(broker, '3m'), 3)
  assert.deepEqual(consumer.finishAll(), ['m8', 'm9', 'm10'])
  assert.equal(seek(broker, 'beginning'), 10)
  const [first] = consumer.take()
  assert.equal(first!.attempts, 1)
  // The messages in flight are forgotten from here on.
  assert.equal(seek(broker, 'end'), 0)
  assert.equal(consumer.finish(first!), 'not in flight')
  assert.equal(consumer.inFlight, 0)
  assert.equal(seek(broker, first!.id), 10)
  assert.equal(consumer.takeBodies().length, 10)

  const reopened = await broker.reopen()
  assert.deepEqual(reopened.consume().takeBodies(), [])
  reopened.run()
  assert.equal(reopened.c.stats().depth + reopened.c.stats().inFlightCount, 10)
})

test('a seek survives a crash', () => {
  const broker = new MemoryBroker(HISTORY)
  const consumer = broker.consume('c', { msgTimeoutMs: 3_600_000 })
  publishEachMinute(broker, 10)
  consumer.finishAll()
  broker.advance(3_000)
  broker.c.setPaused(true)
  seek(broker, 'beginning')
  const killed = broker.afterKill()
  assert.equal(killed.c.stats().depth, 10)
  seek(broker, 'end')
  assert.equal(broker.afterKill().c.stats().depth, 0)
})

test("a new channel's start position is durable from its creation, whenever nsqd crashes", () => {
  const disk = { writesBeforeReplacing: true, blockBytes: 4096 }
  const files = new RecordingFiles(new ManualClock(), disk)
  const broker = new ManualBroker(files, HISTORY)
  const topic = broker.topic('t')
  for (const body of bodies(1, 3)) broker.publish('t', body)
  broker.run()
  const start = doAll(resolvePosition(topic, { kind: 'beginning' }))!
  // This does not drop the backlog kept for the first channel.
  const { messageCount, droppedCount } = topic.channel('c' as ChannelName, start).stats()
  assert.deepEqual([messageCount, droppedCount], [3, 0])
  const depths = new Set<number | undefined>()
  files.onChange = () => {
    const killed = new ManualBroker(files.afterKill(), HISTORY).topic('t')
    depths.add(killed.channels.get('new' as ChannelName)?.stats().depth)
  }
  topic.channel('new' as ChannelName, start)
  assert.deepEqual([...depths], [undefined, 3])
})

test('message counts stay consistent after a seek', () => {
  const broker = new MemoryBroker(HISTORY)
  const consumer = broker.consume('c', { readyCount: 5 })
  broker.mpub(bodies(1, 20))
  broker.dpub('d', MINUTE_MS)
  consumer.finishAll()
  assertCountsAddUp(broker)
  for (const position of ['beginning', 'end', '1ms', 'beginning']) {
    consumer.take()
    seek(broker, position)
    assertCountsAddUp(broker)
  }
  consumer.setReady(100)
  broker.advance(MINUTE_MS)
  consumer.finishAll()
  assertCountsAddUp(broker)
})

test('a seek by time finds the first message at or after it, even if the clock was set back', () => {
  const random = new Random(SEED)
  const seeks = Number(process.env['TSQ_PLACES'] ?? 300)
  const broker = new MemoryBroker({ ...HISTORY, maxBytesPerFile: 40_000 })
  const published: { ms: number; body: string }[] = []
  for (let i = 0; i < 1_500; i++) {
    if (i % 400 === 399) broker.clock.setWall(broker.clock.wallMs() - 500_000)
    const body = `${i}`.padEnd(random.chance(0.1) ? 3_000 : 10)
    published.push({ ms: broker.clock.wallMs(), body })
    broker.pub(body)
    if (random.chance(0.8)) broker.advance(random.below(3_000))
  }
  assert.ok(broker.segments().length > 5)
  const consumer = broker.consume('c', { readyCount: 1 })
  const [oldest, newest] = [published[0]!.ms, Math.max(...published.map(({ ms }) => ms))]
  for (let i = 0; i < seeks; i++) {
    const isExact = random.chance(0.5)
    const ms = isExact ? random.pick(published).ms : random.between(oldest - 1_000, newest + 1_000)
    const expected = published.findIndex((message) => message.ms >= ms)
    seek(broker, new Date(ms).toISOString())
    assert.deepEqual(
      consumer.takeBodies(),
      expected === -1 ? [] : [published[expected]!.body],
      `${ms}`,
    )
  }
})

test('a replay delivers due deferred messages in log order, and others at their due time', () => {
  const broker = new MemoryBroker(HISTORY)
  const consumer = broker.consume()
  broker.pub('m1')
  broker.dpub('d2', 1_000)
  broker.dpub('d3', 500)
  broker.pub('m4')
  broker.dpub('d5', 600_000)
  broker.pub('m6')
  broker.advance(2_000)
  consumer.finishAll()
  seek(broker, 'beginning')
  assert.deepEqual(consumer.finishAll(), ['m1', 'd2', 'd3', 'm4', 'm6'])
  assert.equal(broker.c.stats().deferredCount, 1)
  broker.advance(600_000)
  assert.deepEqual(consumer.finishAll(), ['d5'])
  // Without a consumer they wait like any other message, and are not lost.
  consumer.setReady(0)
  seek(broker, 'beginning')
  assert.equal(broker.c.stats().depth, 6)
  assert.equal(broker.afterKill().c.stats().depth, 6)
})

test('a channel can start at the exact position of another', () => {
  const broker = new MemoryBroker(HISTORY)
  const consumer = broker.consume('c', { readyCount: 6 })
  broker.mpub(bodies(1, 10))
  const taken = consumer.take()
  for (const delivery of taken.slice(0, 4)) consumer.finish(delivery)
  consumer.setReady(0)
  consumer.requeue(taken[4]!, 600_000)
  const copy = broker.consume('test')
  copy.finishAll()
  assert.equal(seek(broker, 'channel:c', broker.channel('t', 'test')), 6)
  assert.deepEqual(copy.takeBodies().toSorted(), ['m10', 'm6', 'm7', 'm8', 'm9'])
  broker.advance(600_000)
  assert.ok(copy.takeBodies().includes('m5'))
  assert.equal(
    broker.c.stats().inFlightCount + broker.c.stats().depth,
    6,
    'the source is unchanged',
  )
})

test('a deferred message still waits after a seek, even if the clock was set back', () => {
  const broker = new MemoryBroker(HISTORY)
  const consumer = broker.consume()
  seek(broker, 'end')
  broker.clock.setWall(broker.clock.wallMs() - 3_600_000)
  broker.dpub('later', 5_000)
  broker.advance(4_000)
  assert.deepEqual(consumer.takeBodies(), [])
  broker.advance(1_000)
  assert.deepEqual(consumer.takeBodies(), ['later'])
})

test('parses each kind of position', () => {
  const now = Date.parse('2026-02-01T00:00:00Z')
  assert.deepEqual(parsePosition('1h30m', now), { kind: 'time', ms: now - 5_400_000 })
  assert.deepEqual(parsePosition('2026-01-31T07:00Z', now), { kind: 'time', ms: now - 61_200_000 })
  assert.deepEqual(parsePosition('2026-01-31', now), parsePosition('2026-01-31T00:00', now))
  assert.deepEqual(parsePosition('channel:a b', now), undefined)
  for (const text of ['', 'start', '7', '2026', '2026-13-01', 'channel:']) {
    assert.equal(parsePosition(text, now), undefined, text)
  }
})
