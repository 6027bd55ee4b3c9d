// A read that fails must not look like a log without messages.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { parseWhere } from '../../src/peek/filter.ts'
import { largestKeys } from '../../src/peek/largest-keys.ts'
import { DeadLetterQueue } from '../../src/dead/dead-letter-queue.ts'
import { previewSeek, resolvePosition } from '../../src/history/positions.ts'
import { peekChannel, peekTopic } from '../../src/peek/peek.ts'
import { doAll } from '../../src/base/steps.ts'
import { body } from '../channel/order/keyed-broker.ts'
import { addPartition, otherNode } from '../support/partitions.ts'
import { inputOutput } from '../support/faulty-files.ts'
import { MemoryBroker, withChannels } from '../support/memory-broker.ts'
import { seek } from '../support/seek.ts'

const LIMITS = { limit: 10, maxBytes: 100 }

/** Lets `allowed` more reads succeed. */
function failReads(t: TestContext, { files }: MemoryBroker, allowed = 0): void {
  const read = files.read.bind(files)
  let left = allowed
  t.mock.method(files, 'read', (...args: Parameters<typeof read>) => {
    if (left-- <= 0) throw inputOutput()
    return read(...args)
  })
}

/** Channel `c` has one message, which is only on disk. */
async function withOneOnDisk(): Promise<MemoryBroker> {
  const broker = withChannels('c')
  broker.pub(body('x1'))
  return broker.reopen()
}

test('a peek is incomplete', async (t) => {
  const broker = await withOneOnDisk()
  failReads(t, broker)
  const incomplete = { messages: [], complete: false }
  assert.deepEqual(doAll(peekChannel(broker.c.own.view(), 'waiting', LIMITS, () => '')), incomplete)
  assert.deepEqual(doAll(peekTopic(broker.c.own.view().log, LIMITS)), incomplete)
})

test('listing keys fails instead of leaving one out', async (t) => {
  const broker = await withOneOnDisk()
  broker.t.changeSettings({ fair_by: 'json:/k' })
  broker.run()
  assert.deepEqual(doAll(largestKeys(broker.c, 10)), [{ key: 'x', waiting: 1, inFlight: 0 }])
  t.mock.method(broker.c.own.view().log, 'chunkAt', () => undefined)
  failReads(t, broker)
  assert.throws(() => doAll(largestKeys(broker.c, 10)), /EIO/)
})

test('a seek to an id fails instead of moving other logs to their end', async (t) => {
  const broker = await withOneOnDisk()
  const position = { kind: 'message', id: broker.t.intake.idOf(1) } as const
  const other = otherNode()
  other.channel('t', 'c')
  other.pub('later')
  const alone = { own: broker.t.own, parts: [...broker.t.parts] }
  addPartition(broker, other)
  failReads(t, broker)
  assert.equal(doAll(resolvePosition(alone, position))?.sequenceIn(alone.own), 1)
  // Only the log with the id is unreadable.
  t.mock.method(broker.t.parts[1]!.log, 'findPublished', function* () {
    yield
    return Infinity
  })
  assert.throws(() => doAll(resolvePosition(broker.t, position)), /EIO/)
})

test('a search for dead letters does not report that none is left', async (t) => {
  const first = new MemoryBroker({ maxBytesPerFile: 1 })
  first.t.changeSettings({ max_attempts: 1 })
  const consumer = first.consume()
  for (const name of ['x1', 'x2']) {
    first.pub(body(name))
    consumer.requeue(consumer.newest, 0)
    first.run()
  }
  const broker = await first.reopen()
  const queue = new DeadLetterQueue(broker.topic('t.c.dead'), async (steps) => doAll(steps))
  const choice = { where: parseWhere('json:/k=x') }
  failReads(t, broker, 1)
  const { messages, left } = await queue.list(choice, LIMITS)
  assert.deepEqual([messages.length, left], [1, 1])
  await assert.rejects(queue.list(choice, LIMITS), /EIO/)
  assert.deepEqual(await queue.list({}, LIMITS), { messages: [], left: 2 })
})

/** Nine messages in several segments, whose times are not known yet. */
function withSegments(
  settings: Record<string, string>,
  areFinished: boolean,
): Promise<MemoryBroker> {
  const broker = new MemoryBroker({ maxBytesPerFile: 100 })
  broker.t.changeSettings(settings)
  const consumer = broker.consume('c', { readyCount: areFinished ? 9 : 0 })
  for (let i = 0; i < 9; i++) broker.pub(`m${i}`)
  consumer.finishAll()
  return broker.reopen()
}

test('a seek to a time skips no segment that it cannot read', async (t) => {
  const broker = await withSegments({}, false)
  failReads(t, broker)
  assert.equal(seek(broker, '1h'), 9)
  assert.equal(broker.c.stats().depth, 9)
})

test('retain_for keeps a segment whose time it cannot read, until it can', async (t) => {
  const broker = await withSegments({ retain_for: '10m' }, true)
  const segments = broker.segments()
  failReads(t, broker)
  broker.advance(70_000)
  assert.deepEqual(broker.segments(), segments)
  t.mock.restoreAll()
  broker.advance(900_000)
  assert.ok(broker.segments().length < segments.length)
})

test("a read that fails halfway does not leave a segment's first time as its newest", async (t) => {
  const first = new MemoryBroker({ maxBytesPerFile: 100 })
  first.channel('t', 'c')
  first.pub('old')
  first.advance(10_000)
  first.pub('young')
  first.pub('in the next segment')
  const broker = await first.reopen()
  const [segment] = broker.c.own.view().log.segmentsBelow(Infinity)
  failReads(t, broker, 1)
  assert.equal(segment!.newestMs(), Infinity)
  t.mock.restoreAll()
  assert.ok(broker.clock.wallMs() - segment!.newestMs() < 5_000)
})

test('a preview does not take a later message for one that it cannot read', async (t) => {
  const broker = await withSegments({}, false)
  broker.pub('in memory')
  failReads(t, broker)
  const start = doAll(resolvePosition(broker.t, { kind: 'beginning' }))!
  const unknown = { from: null, time: null, unreadable: 'EIO: i/o error, read' }
  assert.deepEqual(previewSeek(broker.t, start), { ...unknown, messages: 10, skipped: 0 })
})
