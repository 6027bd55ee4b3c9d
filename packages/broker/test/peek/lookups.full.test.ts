// A find or a cancellation of a message that is only on disk reads its index block once.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { ChunkPool } from '../../src/log/memory/chunk-pool.ts'
import type { FrameDirectories } from '../../src/log/memory/frame-directory.ts'
import { locateMessage } from '../../src/peek/locate.ts'
import { readContent } from '../../src/peek/publish-id.ts'
import type { BrokerOptions } from '../../src/settings/options.ts'
import { cancelMessage } from '../../src/topic/cancelling.ts'
import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { inputOutput } from '../support/faulty-files.ts'
import { freshFiles, ManualBroker } from '../support/manual-broker.ts'

const COUNT = 2_000
const HOUR_MS = 3_600_000

function bodyOf(sequence: number): string {
  return `message ${sequence} `.padEnd(100, 'x')
}

/** Every tenth message is deferred, each to another time. Every third has headers. */
function publish(broker: ManualBroker, from: number, end: number): void {
  for (let sequence = from; sequence < end; sequence++) {
    const delayMs = sequence % 10 === 0 ? HOUR_MS + sequence : 0
    broker.publish('t', bodyOf(sequence), delayMs, sequence % 3 === 0 ? { sequence } : undefined)
  }
  broker.run()
}

/** A log whose messages are only on disk. */
class Stored {
  readonly files = freshFiles()
  readonly pool = new ChunkPool(0)
  readonly clock = new ManualClock()
  readonly startMs = this.clock.wallMs()
  broker!: ManualBroker

  static async of(count = COUNT, options: Partial<BrokerOptions> = {}): Promise<Stored> {
    const stored = new Stored()
    stored.open(options).channel('t', 'c')
    publish(stored.broker, 1, count + 1)
    await stored.broker.close()
    stored.open(options)
    return stored
  }

  open(options: Partial<BrokerOptions>): ManualBroker {
    return (this.broker = new ManualBroker(this.files, options, this.clock, undefined, this.pool))
  }

  get directories(): FrameDirectories {
    return this.pool.lookupDirectories
  }

  get firstFile(): string {
    return this.broker.topic('t').log.segments!.list[0]!.file
  }

  /** The message's body, headers and due time, as `GET /message` reads them. */
  find(sequence: number): unknown[] {
    const topic = this.broker.topic('t')
    const id = topic.intake.idOf(sequence)
    const content = readContent(topic, id)
    const [where] = locateMessage(topic, id, this.clock.wallMs())!.channels.values()
    return [content?.body.toString(), content?.headers, where?.dueMs]
  }

  assertFinds(sequence: number): void {
    assert.deepEqual(this.find(sequence), [
      bodyOf(sequence),
      sequence % 3 === 0 ? JSON.stringify({ sequence }) : undefined,
      sequence % 10 === 0 ? this.startMs + HOUR_MS + sequence : undefined,
    ])
  }

  /** Makes every later read return a message's body with one byte changed. */
  damage(t: TestContext, sequence: number): void {
    const at = this.files.readWhole(this.firstFile)!.indexOf(bodyOf(sequence)) + 50
    const read = this.files.read.bind(this.files)
    t.mock.method(this.files, 'read', (...args: Parameters<typeof read>) => {
      const [, target, length, position] = args
      const got = read(...args)
      if (at >= position && at < position + length) target[at - position]! ^= 1
      return got
    })
  }
}

test('finding every message reads the log about twice, and gives no directory to compaction', async (t) => {
  const stored = await Stored.of()
  assert.equal(stored.directories.bytes, 0)
  const read = t.mock.method(stored.files, 'read')
  for (let sequence = 1; sequence <= COUNT; sequence++) stored.assertFinds(sequence)
  const bytes = read.mock.calls.reduce((sum, call) => sum + call.result!, 0)
  assert.ok(bytes <= 2 * stored.broker.topic('t').log.diskBytes, `${bytes} bytes were read`)
  assert.equal(stored.pool.directories.bytes, 0)
})

test('a message is not returned if it was damaged after its block was verified', async (t) => {
  const stored = await Stored.of()
  stored.assertFinds(5)
  stored.damage(t, 5)
  assert.equal(stored.find(5)[0], undefined)
  assert.equal(stored.directories.bytes, 0)
  stored.assertFinds(100)
})

test('a message is not returned from a file that was truncated after its block was verified', async () => {
  const stored = await Stored.of()
  stored.assertFinds(100)
  const descriptor = stored.files.open(stored.firstFile, 'append')
  stored.files.truncate(descriptor, 1_000)
  assert.equal(stored.find(100)[0], undefined)
})

test('a read error is reported, with or without a directory', async (t) => {
  const stored = await Stored.of()
  stored.assertFinds(1)
  t.mock.method(stored.files, 'read', () => {
    throw inputOutput()
  })
  assert.throws(() => stored.find(2), /EIO/)
  assert.throws(() => stored.find(COUNT), /EIO/)
  t.mock.restoreAll()
  stored.assertFinds(2)
})

test('a due time that cannot be read is an error, and never counts as none', async (t) => {
  const stored = await Stored.of()
  const topic = stored.broker.topic('t')
  const id = topic.intake.idOf(10)
  t.mock.method(stored.files, 'read', () => {
    throw inputOutput()
  })
  assert.throws(() => locateMessage(topic, id, stored.clock.wallMs()), /EIO/)
  await assert.rejects(cancelMessage(topic, id, true), /EIO/)
  t.mock.restoreAll()
  stored.broker.advance(1_000)
  assert.deepEqual(await cancelMessage(topic, id, true), { cancelled: ['c'], late: [] })
})

test('a block that has grown is read again', async () => {
  const stored = await Stored.of(20)
  stored.assertFinds(20)
  publish(stored.broker, 21, 41)
  const { log } = stored.broker.topic('t')
  assert.equal(log.segmentCount, 1)
  assert.equal(log.lookUp(40)?.dueMs, stored.startMs + HOUR_MS + 40)
})

test('the directories stay within their budget', async () => {
  const count = 80_000
  const stored = await Stored.of(count, { maxBytesPerFile: 200_000 })
  for (let sequence = 1; sequence <= count; sequence += 97) {
    stored.assertFinds(sequence)
    assert.ok(stored.directories.bytes <= 512 * 1024)
  }
  stored.assertFinds(1)
})

test('compaction discards the directories of the segments that it replaces', async () => {
  const stored = await Stored.of(COUNT, { maxBytesPerFile: 100_000 })
  const { broker, directories } = stored
  stored.assertFinds(10)
  const [first] = broker.topic('t').log.segments!.list
  assert.ok(directories.has(first!))
  const consumer = broker.subscribe('t', 'c')
  for (let turn = 0; turn < 100; turn++) {
    broker.advance(5_000)
    consumer.finishAll()
  }
  assert.ok(first!.isRemoved)
  assert.ok(!directories.has(first!))
  for (let sequence = 10; sequence <= COUNT; sequence += 10) stored.assertFinds(sequence)
})

test('deleting a topic discards its directories', async () => {
  const stored = await Stored.of()
  stored.assertFinds(1)
  assert.ok(stored.directories.bytes > 0)
  stored.broker.delete('t')
  stored.broker.run()
  assert.equal(stored.directories.bytes, 0)
})
