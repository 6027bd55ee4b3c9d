import assert from 'node:assert/strict'
import { describe, test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { DeadLetterQueue } from '../../src/dead/dead-letter-queue.ts'
import { resolvePosition } from '../../src/history/positions.ts'
import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import type { MemoryFiles } from '../../src/in-memory/memory-files.ts'
import { addPartition } from '../support/partitions.ts'
import { peekChannel } from '../../src/peek/peek.ts'
import { doAll } from '../../src/base/steps.ts'
import { inputOutput } from '../support/faulty-files.ts'
import type { Consumer, Delivery } from '../support/consumer.ts'
import { MemoryBroker } from '../support/memory-broker.ts'
import { RecordingFiles } from '../support/recording-files.ts'
import { SmallVolume, usedBytes } from './small-volume.ts'

const OPTIONS = { maxBytesPerFile: 40_000 }
const DELAY_MS = 800_000
const FIRST_FILE = '/data/topics/t/0000000000000001.log'
const LIMITS = { limit: 100, maxBytes: 100 }
/** Half a segment. */
const FILLER = Array.from({ length: 20 }, () => 'x'.repeat(1_000))
const PINS = Array.from({ length: 30 }, (_, i) => `{"key":"k","pin":${i}}`)

const isPin = ({ body }: Delivery) => !body.startsWith('x')

function wait(broker: MemoryBroker, seconds = 15): void {
  for (let i = 0; i < seconds; i++) broker.advance(1_000)
}

/** Finishes the filler, and defers the other messages. */
function finishFiller(consumer: Consumer): void {
  for (const one of consumer.take()) {
    if (isPin(one)) consumer.requeue(one, DELAY_MS)
    else consumer.finish(one)
  }
}

/** Leaves 15 segments with two deferred messages each. No time passes. */
function pinSegments(broker = new MemoryBroker(OPTIONS)) {
  const consumer = broker.consume()
  for (const pin of PINS) {
    broker.mpub([...FILLER.slice(10), pin, ...FILLER.slice(10)])
    finishFiller(consumer)
  }
  return { broker, consumer }
}

/** Finishes everything that a new consumer receives, now or after the delay, and returns the bodies. */
function drain(broker: MemoryBroker, channel = 'c'): string[] {
  const consumer = broker.consume(channel)
  const all: string[] = []
  for (const ms of [0, DELAY_MS]) {
    broker.advance(ms)
    while (consumer.inFlight > 0) {
      all.push(...consumer.finishAll())
      broker.run()
    }
  }
  assert.equal(consumer.channel.own.pendingCount, 0)
  return all
}

function assertPins(bodies: readonly string[]): void {
  assert.deepEqual(bodies.toSorted(), PINS.toSorted())
}

function assertCompact(broker: MemoryBroker): void {
  assert.ok(usedBytes(broker.files) < 15_000, `${usedBytes(broker.files)} bytes`)
  assert.ok(broker.segments().length <= 3, `segments ${broker.segments().join(' ')}`)
}

function seekToBeginning(broker: MemoryBroker): void {
  broker.t.seekChannel(broker.c, doAll(resolvePosition(broker.t, { kind: 'beginning' }))!)
}

/** Stops when a draft is written and waits for its sync. */
function startRewrite(broker: MemoryBroker): void {
  broker.clock.advance(3_000)
  assert.ok(broker.files.allFiles().includes(`${FIRST_FILE}.compacting`))
}

describe('a few messages do not keep their segments', () => {
  test('requeued with a delay: ids, timestamps and attempts survive', async () => {
    const { broker, consumer } = pinSegments()
    wait(broker)
    assertCompact(broker)
    assert.deepEqual(broker.notes, [])
    const next = await broker.reopen(DELAY_MS)
    const again = next.consume()
    next.run()
    const expected = consumer.deliveries.filter(isPin).map((one) => ({ ...one, attempts: 2 }))
    assert.deepEqual(again.deliveries, expected)
    assert.ok(broker.files.readWhole('/data/topics/t/topic.json')!.length < 400, 'lists no gaps')
  })

  for (const how of ['published with a delay', 'in flight and touched', 'held by order_by']) {
    test(how, () => {
      const broker = new MemoryBroker(OPTIONS)
      if (how === 'held by order_by') broker.t.changeSettings({ order_by: 'json:/key' })
      const consumer = broker.consume()
      for (const pin of PINS) {
        broker.publish('t', pin, how === 'published with a delay' ? DELAY_MS : 0, { a: 'b' })
        broker.mpub(FILLER)
        for (const one of consumer.take()) if (!isPin(one)) consumer.finish(one)
        for (const one of consumer.deliveries.filter(isPin)) consumer.touch(one)
        wait(broker, 3)
        assert.ok(usedBytes(broker.files) < 2 * OPTIONS.maxBytesPerFile)
      }
      wait(broker)
      assertCompact(broker)
      assertPins(drain(broker.afterKill()))
      consumer.leave()
      assertPins(drain(broker))
    })
  }

  test('dead letters that stay while those after them are dropped', async () => {
    const broker = new MemoryBroker(OPTIONS)
    const kept = broker.channel('t', 'kept')
    for (const pin of PINS) broker.mpub([pin, ...FILLER])
    const sequences = Array.from({ length: 30 * 21 }, (_, i) => i + 1)
    kept.own.admin.take(
      sequences.filter((sequence) => sequence % 21 !== 1),
      false,
    )
    wait(broker)
    assertCompact(broker)
    for (const one of [broker.afterKill(), broker]) {
      assert.equal(one.channel('t', 'kept').stats().depth, 30)
      const { messages, left } = await new DeadLetterQueue(one.t, async (steps) =>
        doAll(steps),
      ).list({}, LIMITS)
      assert.deepEqual([messages.length, left], [30, 0])
      assert.deepEqual(drain(one, 'kept'), PINS)
    }
  })

  test('unread in an idle channel, between messages for another channel', () => {
    const broker = new MemoryBroker(OPTIONS)
    const idle = broker.c
    const busy = broker.consume('busy')
    for (const pin of PINS) {
      for (const body of FILLER)
        broker.t.intake.publishFor(busy.channel.name, Buffer.from(body), false, false)
      broker.pub(pin)
      assert.equal(busy.finishAll().length, 21)
    }
    wait(broker)
    assertCompact(broker)
    assert.equal(idle.stats().depth, 30)
    assert.deepEqual(drain(broker.afterKill()), PINS)
    assert.deepEqual(drain(broker), PINS)
  })

  test('most messages by count, but not by size', () => {
    const broker = new MemoryBroker(OPTIONS)
    const consumer = broker.consume()
    for (let i = 0; i < 30; i += 10)
      broker.mpub([...PINS.slice(i, i + 5), 'x'.repeat(50_000), ...PINS.slice(i + 5, i + 10)])
    finishFiller(consumer)
    wait(broker)
    assertCompact(broker)
    assertPins(drain(broker.afterKill()))
  })

  test('in the active segment of an idle topic, also after a restart', async () => {
    const broker = await pinSegments(
      new MemoryBroker({ maxBytesPerFile: 1_000_000 }),
    ).broker.reopen()
    wait(broker)
    assertCompact(broker)
    const next = await broker.reopen()
    assert.equal(next.t.endSequence, 631)
    assertPins(drain(next))
  })

  test('in a partition', async () => {
    const other = pinSegments(new MemoryBroker({ ...OPTIONS, nodeId: 3 })).broker
    await other.close()
    const broker = new MemoryBroker(OPTIONS, undefined, other.clock)
    addPartition(broker, other)
    wait(broker)
    assertCompact(broker)
    const consumer = broker.consume()
    broker.advance(DELAY_MS)
    assertPins(consumer.takeBodies())
  })
})

describe('compaction leaves alone', () => {
  for (const settings of [{ retain_for: '2m' }, { dedupe_by: 'json:/pin', dedupe_for: '2m' }]) {
    test(`messages retained by ${JSON.stringify(settings)}, until they are older`, () => {
      const broker = new MemoryBroker(OPTIONS)
      broker.t.changeSettings(settings)
      pinSegments(broker)
      const { diskBytes } = broker.t.log
      wait(broker, 115)
      assert.equal(broker.t.log.diskBytes, diskBytes)
      wait(broker, 30)
      assertCompact(broker)
    })
  }

  for (const name of ['slow', 'slow#ephemeral']) {
    test(`the backlog of channel ${name}`, () => {
      const broker = new MemoryBroker(OPTIONS)
      broker.channel('t', name)
      wait(pinSegments(broker).broker)
      assert.equal(broker.logContext.metrics.compactions, 0)
      assert.equal(drain(broker, name).length, 630)
    })
  }

  test('a corrupt segment, and warns once', () => {
    const { broker } = pinSegments()
    broker.advance(1_000)
    const next = broker.afterKill()
    const content = next.files.readWhole(FIRST_FILE)!.fill(0, 100, 101)
    next.files.put(FIRST_FILE, content)
    wait(next, 200)
    assert.deepEqual(next.files.readWhole(FIRST_FILE), content)
    assert.equal(next.notes.filter((note) => note.includes('failed to compact')).length, 1)
    assert.ok(next.t.log.diskBytes < 50_000)
  })

  test('a segment that overlaps one that was not compacted', async () => {
    const { broker } = pinSegments()
    await broker.close()
    const stray = FIRST_FILE.replace('01.log', '22.log')
    broker.files.put(stray, broker.files.readWhole(FIRST_FILE)!)
    assert.ok(broker.afterKill().files.allFiles().includes(stray))
  })
})

describe('during a rewrite', () => {
  test('a seek keeps all the messages that it reported', () => {
    const { broker } = pinSegments()
    startRewrite(broker)
    seekToBeginning(broker)
    wait(broker)
    assert.equal(drain(broker.afterKill()).length, 630)
  })

  test('history that is turned on is kept', () => {
    const { broker } = pinSegments()
    startRewrite(broker)
    broker.t.changeSettings({ retain_for: '1h' })
    wait(broker)
    assert.equal(broker.segments().length, 15)
  })

  test('the topic can be deleted and created again', () => {
    const { broker } = pinSegments()
    startRewrite(broker)
    broker.delete('t')
    broker.pub('new')
    wait(broker)
    assert.deepEqual(drain(broker.afterKill()), ['new'])
  })

  test('a shutdown leaves no draft or open file', async () => {
    const { broker } = pinSegments()
    startRewrite(broker)
    await broker.close()
    assert.equal(broker.files.openCount, 0)
    assert.ok(!broker.files.allFiles().some((file) => file.endsWith('.compacting')))
  })

  test('a read of the old file is repeated in the new one', async () => {
    const broker = await pinSegments().broker.reopen(DELAY_MS)
    startRewrite(broker)
    const consumer = broker.consume()
    broker.c.dispatch()
    broker.run()
    assertPins(consumer.takeBodies())
    assert.deepEqual(broker.notes, [])
  })

  for (const call of ['read', 'writev', 'syncLater', 'rename', 'syncFolder', 'remove'] as const) {
    test(`a failing ${call} loses nothing and is retried`, async (t) => {
      const broker = await pinSegments().broker.reopen()
      const failing = t.mock.method(broker.files, call, () => {
        throw inputOutput()
      })
      wait(broker)
      assert.ok(failing.mock.callCount() > 0)
      failing.mock.restore()
      assertPins(drain(broker.afterKill()))
      wait(broker, 90)
      assertCompact(broker)
      assertPins(drain(broker))
    })
  }
})

const open = (files: RecordingFiles) => new MemoryBroker(OPTIONS, files as unknown as MemoryFiles)

test('a crash or power cut after any step of a merge loses and duplicates nothing', async () => {
  const random = new Random(SEED)
  const written = new RecordingFiles(new ManualClock(), {
    writesBeforeReplacing: false,
    blockBytes: 4096,
  })
  await pinSegments(open(written)).broker.close()
  const files = written.afterKill()
  const broker = open(files)
  const states: RecordingFiles[] = []
  files.onChange = () => {
    states.push(files.afterKill(), files.afterPowerCut(random, random.chance(0.5)))
  }
  wait(broker)
  assert.ok(states.length > 60)
  for (const state of states) {
    const next = open(state)
    wait(next)
    assert.ok(state.list('/data/topics/t').length <= 8, 'leftovers are removed')
    assertPins(drain(next))
    assert.deepEqual(next.notes, ['unclean shutdown detected on this data path'])
  }
})

test('peek and seek find the remaining messages, which are loaded in one read', async (t) => {
  const first = pinSegments().broker
  wait(first)
  const broker = await first.reopen()
  assert.equal(
    doAll(peekChannel(broker.c.own.view(), 'deferred', LIMITS, () => undefined)).messages.length,
    30,
  )
  seekToBeginning(broker)
  assert.equal(broker.c.stats().depth, 31)
  const reads = t.mock.method(broker.files, 'readLater')
  assert.deepEqual(drain(broker), [...PINS, FILLER[0]])
  assert.equal(reads.mock.callCount(), broker.segments().length)
})

describe('on a small disk', () => {
  for (const maxBytesPerFile of [40_000, 100_000_000]) {
    test(`no publish fails with segments of ${maxBytesPerFile} bytes, though no routine pass gets to run`, () => {
      const { broker, consumer } = pinSegments(
        new MemoryBroker({ maxBytesPerFile }, new SmallVolume(100_000)),
      )
      assert.equal(consumer.deliveries.length, 630)
      consumer.leave()
      assertPins(drain(broker))
      assert.deepEqual(broker.notes, [])
    })
  }

  test('a start on a volume that one pinned segment fills recovers, and reuses no id', async () => {
    const volume = new SmallVolume(Infinity)
    const { broker, consumer } = pinSegments(new MemoryBroker({}, volume))
    for (let i = 0; i < 10; i++) broker.mpub(FILLER)
    finishFiller(consumer)
    await broker.close()
    volume.totalBytes = usedBytes(volume)
    const next = new MemoryBroker({}, volume, broker.clock)
    wait(next)
    assert.equal(next.failure(), undefined)
    assertCompact(next)
    assertPins(drain(next.afterKill()))
    assert.equal((await next.reopen()).t.endSequence, 831)
  })

  test('without a free byte, another topic gets room and keeps its history', () => {
    const volume = new SmallVolume(Infinity)
    const broker = new MemoryBroker({ maxBytesPerFile: 400_000 }, volume)
    broker.topic('other').changeSettings({ retain_for: '1h' })
    const reader = broker.subscribe('other', 'c')
    broker.publish('other', 'history')
    const consumer = broker.consume()
    broker.mpub(PINS)
    reader.finish(reader.deliveries[0]!)
    for (let i = 0; i < 21; i++) broker.mpub(FILLER)
    finishFiller(consumer)
    broker.advance(1_000)
    volume.totalBytes = usedBytes(volume)
    const ticket = broker.publishMany('other', FILLER)
    broker.run()
    assert.equal(broker.outcome('other', ticket), 'acknowledged')
    assert.equal(broker.topic('other').log.firstSequence, 1)
    assertPins(drain(broker.afterKill()))
  })
})
