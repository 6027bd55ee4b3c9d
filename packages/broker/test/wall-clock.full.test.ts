import assert from 'node:assert/strict'
import { describe, test } from 'node:test'

import { decodeCheckpoint, encodeCheckpoint } from '../src/checkpoint/checkpoint.ts'
import { ManualClock } from '../src/in-memory/manual-clock.ts'
import { listUnsettled } from '../src/peek/listing.ts'
import { doAll } from '../src/base/steps.ts'
import { MemoryBroker } from './support/memory-broker.ts'

const YEAR_MS = 365 * 24 * 3_600_000
const HOUR_MS = 3_600_000
const DELAY_MS = 10_000
const OPTIONS = { maxReqTimeoutMs: 168 * HOUR_MS }

/** Defers three messages: one requeued, one published to a channel, and one published to a topic without a channel. */
function defer(broker: MemoryBroker, delayMs = DELAY_MS): void {
  const consumer = broker.consume()
  broker.pub('requeued')
  consumer.requeue(consumer.newest, delayMs)
  broker.dpub('deferred', delayMs)
  broker.publish('unread', 'unread', delayMs)
  broker.run()
  consumer.leave()
}

function deferredCount(broker: MemoryBroker): number {
  const { deferredCount: ofUnread } = broker.channel('unread', 'c').stats()
  return broker.c.stats().deferredCount + ofUnread
}

/** Starts on the same files with the clock at another time. */
async function reopenAt(broker: MemoryBroker, wallMs: number): Promise<MemoryBroker> {
  await broker.close()
  return new MemoryBroker(OPTIONS, broker.files, new ManualClock(wallMs))
}

describe('no deferred message waits longer than it had left', () => {
  test('when the clock was set back while nsqd was stopped', async () => {
    const first = new MemoryBroker(OPTIONS)
    defer(first)
    const second = await reopenAt(first, first.clock.wallMs() - 55 * YEAR_MS)
    assert.equal(deferredCount(second), 3)
    second.advance(DELAY_MS)
    assert.equal(deferredCount(second), 0)
  })

  test('when the clock was years ahead at publish time and has since been corrected', async () => {
    const first = new MemoryBroker(OPTIONS)
    const rightMs = first.clock.wallMs()
    first.clock.setWall(rightMs + YEAR_MS)
    defer(first)
    first.advance(2_000)
    const killed = new MemoryBroker(OPTIONS, first.files.clone(), new ManualClock(rightMs))
    assert.equal(deferredCount(killed), 3)
    killed.advance(DELAY_MS)
    assert.equal(deferredCount(killed), 0)
    const stopped = await reopenAt(first, rightMs)
    assert.equal(deferredCount(stopped), 3)
    stopped.advance(DELAY_MS)
    assert.equal(deferredCount(stopped), 0)
  })

  test('however often nsqd crashes before the due time', async () => {
    const first = new MemoryBroker(OPTIONS)
    defer(first, HOUR_MS)
    let broker = await reopenAt(first, first.clock.wallMs() - YEAR_MS)
    for (let i = 0; i < 3; i++) {
      assert.equal(broker.c.stats().deferredCount, 2)
      broker.advance(HOUR_MS / 3)
      broker = broker.afterKill()
    }
    // Each kill loses the time since the last checkpoint.
    broker.advance(3 * 11_000)
    assert.equal(broker.c.stats().deferredCount, 0)
  })
})

test('changing the clock while nsqd runs does not move the deadlines of deferred messages', () => {
  for (const stepMs of [-YEAR_MS, YEAR_MS]) {
    const broker = new MemoryBroker(OPTIONS)
    defer(broker)
    broker.clock.setWall(broker.clock.wallMs() + stepMs)
    broker.advance(9_999)
    assert.equal(broker.c.stats().deferredCount, 2)
    broker.advance(1)
    assert.equal(broker.c.stats().deferredCount, 0)
  }
})

test('a channel made after the clock was set back waits no longer than the delay', () => {
  const broker = new MemoryBroker(OPTIONS)
  defer(broker)
  broker.clock.setWall(broker.clock.wallMs() - YEAR_MS)
  broker.channel('unread', 'c')
  broker.advance(DELAY_MS)
  assert.equal(broker.channel('unread', 'c').stats().deferredCount, 0)
})

function dueTimes(broker: MemoryBroker): (number | undefined)[] {
  return [broker.c, broker.channel('unread', 'c')]
    .flatMap((channel) => doAll(listUnsettled(channel.own.view(), 'deferred', 10)))
    .map(({ dueMs }) => dueMs)
}

/** Starts on the same files, and makes the channels save their due times again. */
async function resave(
  broker: MemoryBroker,
  clock: ManualClock,
  options = OPTIONS,
): Promise<MemoryBroker> {
  await broker.close()
  const next = new MemoryBroker(options, broker.files, clock)
  next.c.own.checkpoints.markChanged()
  next.channel('unread', 'c').own.checkpoints.markChanged()
  return next
}

describe('a stored due time is not changed', () => {
  const LONG_MS = 72 * HOUR_MS
  const start = (): { broker: MemoryBroker; startMs: number; expected: number[] } => {
    const broker = new MemoryBroker(OPTIONS)
    const startMs = broker.clock.wallMs()
    defer(broker, LONG_MS)
    return { broker, startMs, expected: Array.from({ length: 3 }, () => startMs + LONG_MS) }
  }

  test('by a lower --max-req-timeout', async () => {
    const { broker, startMs, expected } = start()
    const lowered = await resave(broker, new ManualClock(startMs), { maxReqTimeoutMs: 1_000 })
    lowered.advance(HOUR_MS)
    assert.deepEqual(dueTimes(lowered), expected)
    const raised = await reopenAt(lowered, startMs + LONG_MS - 1)
    assert.deepEqual(dueTimes(raised), expected)
    raised.advance(1)
    assert.equal(deferredCount(raised), 0)
  })

  test('by a slow startup', async () => {
    const { broker, startMs, expected } = start()
    const clock = new ManualClock(startMs)
    let elapsedMs = 0
    clock.now = () => (elapsedMs += 0.3)
    clock.wallMs = () => Math.floor(startMs + clock.now())
    const slow = await resave(broker, clock)
    assert.deepEqual(dueTimes(await reopenAt(slow, startMs + HOUR_MS)), expected)
  })

  test('by a run with the clock set back', async () => {
    const { broker, startMs, expected } = start()
    const wrong = await resave(broker, new ManualClock(startMs - 50 * YEAR_MS))
    wrong.advance(HOUR_MS)
    assert.equal(wrong.notes.filter((note) => note.includes('system clock is')).length, 2)
    assert.deepEqual(dueTimes(await reopenAt(wrong, startMs + 2 * HOUR_MS)), expected)
  })

  test('by a clock that is corrected after the start', async () => {
    const { broker, startMs, expected } = start()
    const booted = await resave(broker, new ManualClock(startMs - 50 * YEAR_MS))
    booted.advance(5_000)
    booted.clock.setWall(startMs + LONG_MS - HOUR_MS)
    booted.advance(HOUR_MS - 1)
    assert.deepEqual(dueTimes(booted.afterKill()), expected)
    assert.equal(deferredCount(booted), 3)
    booted.advance(1)
    assert.equal(deferredCount(booted), 0)
  })

  test('by a clock that was set back, in a checkpoint without the time of writing', async () => {
    const { broker, startMs, expected } = start()
    await broker.close()
    const file = broker.files.allFiles().find((name) => name.endsWith('/t/c.channel'))!
    const { writtenMs, ...older } = decodeCheckpoint(broker.files.readWhole(file)!)!
    assert.equal(writtenMs, startMs)
    broker.files.put(file, Buffer.concat(encodeCheckpoint(older)))
    const wrong = new MemoryBroker(OPTIONS, broker.files, new ManualClock(startMs - YEAR_MS))
    assert.deepEqual(dueTimes(wrong), expected)
    wrong.advance(LONG_MS + 1)
    assert.equal(deferredCount(wrong), 0)
  })
})
