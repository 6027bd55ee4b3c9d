import assert from 'node:assert/strict'
import { test } from 'node:test'

import { noSpace, FaultyFiles } from '../support/faulty-files.ts'
import { ManualBroker } from '../support/manual-broker.ts'
import { bodies, type Consumer } from '../support/consumer.ts'
import { MemoryBroker, withSettings } from '../support/memory-broker.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const BODY = '.'.repeat(100)

function oldestMs(broker: ManualBroker): number {
  const { log } = broker.topic('t')
  let oldest = Infinity
  for (let sequence = log.firstSequence; sequence < log.committedSequence; sequence++) {
    const scanner = log.scanFrom(sequence)
    if (scanner?.next() !== true) continue
    const ns = scanner.frames().readBigUInt64BE(8)
    oldest = Number(ns / 1_000_000n)
    break
  }
  return oldest
}

function finishAll(broker: ManualBroker, consumer: Consumer): void {
  consumer.finishAll()
  broker.run()
}

test('history lasts for retain_for, and at most an eighth longer', () => {
  const broker = withSettings({ retain_for: '1h' })
  const consumer = broker.consume()
  const segments = Number(process.env['TSQ_HISTORY_SEGMENTS'] ?? 100)
  // Sixteen segments make an hour.
  const minutes = (segments / 16) * 60
  const start = broker.clock.wallMs()
  let longestMs = 0
  for (let i = 0; i < minutes; i++) {
    broker.pub(BODY)
    finishAll(broker, consumer)
    broker.advance(MINUTE_MS)
    const ageMs = broker.clock.wallMs() - oldestMs(broker)
    if (broker.clock.wallMs() - start > HOUR_MS) assert.ok(ageMs >= HOUR_MS - MINUTE_MS)
    longestMs = Math.max(longestMs, ageMs)
  }
  assert.ok(longestMs <= HOUR_MS * 1.125, `${longestMs / MINUTE_MS} minutes`)
})

test('an idle topic deletes its history too', () => {
  const broker = withSettings({ retain_for: '1h' })
  const consumer = broker.consume()
  broker.pub(BODY)
  finishAll(broker, consumer)
  broker.advance(HOUR_MS)
  assert.equal(broker.segments().length, 1)
  broker.advance(HOUR_MS / 8)
  assert.deepEqual(broker.segments(), [])
  broker.pub('new')
  assert.deepEqual(consumer.takeBodies(), ['new'])
})

test('history is limited to retain_bytes, which excludes pending messages', () => {
  const broker = withSettings({ retain_for: '10d', retain_bytes: '1MB' })
  const consumer = broker.consume()
  const publish = (): void => {
    for (let i = 0; i < 30; i++) broker.mpub(bodies(1, 100).map(() => BODY.repeat(10)))
  }
  publish()
  finishAll(broker, consumer)
  broker.advance(10_000)
  const { diskBytes } = broker.t.log
  assert.ok(diskBytes > 800_000 && diskBytes < 1_200_000, `${diskBytes} bytes`)
  publish()
  broker.advance(10_000)
  assert.ok(broker.t.log.diskBytes > 3_000_000, 'messages in flight are kept')
})

test('without the setting nothing is kept', () => {
  const broker = new MemoryBroker({ maxBytesPerFile: 2_000 })
  const consumer = broker.consume()
  for (let i = 0; i < 100; i++) broker.pub(BODY)
  finishAll(broker, consumer)
  broker.advance(3_000)
  assert.equal(broker.segments().length, 1)
  broker.t.changeSettings({ retain_for: '1h' })
  for (let i = 0; i < 100; i++) broker.pub(BODY)
  finishAll(broker, consumer)
  broker.advance(3_000)
  assert.ok(broker.segments().length > 5)
  broker.t.changeSettings({ retain_for: 0 })
  broker.advance(1)
  assert.equal(broker.segments().length, 1, 'though nothing else happens')
})

test('a clock that was temporarily far ahead does not retain history forever', () => {
  const retaining = withSettings({ retain_for: '1h' })
  const expiring = withSettings({ ttl: '1h' })
  const consumer = retaining.consume()
  expiring.consume('c', { readyCount: 0 })
  const publish = (minutes: number): void => {
    for (let i = 0; i < minutes; i++) {
      for (const broker of [retaining, expiring]) {
        broker.pub(BODY)
        broker.advance(MINUTE_MS)
      }
      finishAll(retaining, consumer)
    }
  }
  const setClocks = (ms: number): void => {
    for (const { clock } of [retaining, expiring]) clock.setWall(clock.wallMs() + ms)
  }
  publish(30)
  setClocks(1_000 * HOUR_MS)
  publish(30)
  setClocks(-1_000 * HOUR_MS)
  publish(120)
  for (const { t } of [retaining, expiring]) {
    const kept = t.log.committedSequence - t.log.firstSequence
    assert.ok(kept >= 60 && kept < 70, `${kept} minutes`)
  }
})

test('on a full disk history is deleted, oldest first, until publishes succeed', () => {
  const memory = new MemoryBroker().files
  const files = new FaultyFiles(memory)
  const broker = new ManualBroker(files, {
    maxBytesPerFile: 2_000,
    diskReserve: 0,
    topics: [{ match: '*', retain_for: '10d' }],
  })
  for (const topic of ['t', 'other']) {
    broker.channel(topic, 'c')
    for (let i = 0; i < 100; i++) {
      broker.publish(topic, BODY)
      broker.run()
    }
    broker.topic(topic).emptyChannel(broker.channel(topic, 'c'))
    broker.advance(1_000)
  }
  const segmentCounts = () => ['t', 'other'].map((topic) => broker.topic(topic).log.segmentCount)
  const before = segmentCounts()
  const deleted = () => segmentCounts().map((count, i) => before[i]! - count)
  files.fail('writev', noSpace)
  broker.publish('t', BODY)
  broker.run()
  broker.advance(1_500)
  assert.deepEqual(deleted(), [0, 0], 'nothing is deleted while the free space is unknown')
  files.heal()
  broker.advance(1_000)
  Object.assign(files, { space: () => ({ freeBytes: 0, totalBytes: 1_000_000 }) })
  files.fail('writev', noSpace)
  broker.publish('t', BODY)
  broker.run()
  assert.deepEqual(deleted(), [3, 0], 'one is deleted before each write attempt')
  broker.publish('t', BODY)
  broker.run()
  assert.deepEqual(deleted(), [6, 0])
  broker.advance(1_500)
  assert.deepEqual(deleted(), [7, 0], 'and one a second')
  files.heal()
  broker.advance(10_000)
  assert.deepEqual(deleted(), [8, 0])
  assert.equal(broker.publishAndRun('t', BODY), 'acknowledged')
})
