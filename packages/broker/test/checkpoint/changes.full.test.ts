import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { cancelMessage } from '../../src/topic/cancelling.ts'
import { promoteMessage } from '../../src/topic/promoting.ts'
import { decodeCheckpoint } from '../../src/checkpoint/checkpoint.ts'
import { readCheckpoint } from '../../src/checkpoint/format/reading.ts'
import { resolvePosition } from '../../src/history/positions.ts'
import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { HARSHEST_CUT, type MemoryFiles } from '../../src/in-memory/memory-files.ts'
import type { BrokerOptions } from '../../src/settings/options.ts'
import { doAll } from '../../src/base/steps.ts'
import { bodies, type Consumer } from '../support/consumer.ts'
import {
  CHANNEL,
  faultyBroker,
  freshFiles,
  type ManualBroker,
  TOPIC,
  TOPIC_FOLDER,
} from '../support/manual-broker.ts'
import { MemoryBroker } from '../support/memory-broker.ts'

const FILE = '/data/topics/t/c.channel'
const DEFERRED = 1_500
const HOUR_MS = 3_600_000

function save(broker: ManualBroker): void {
  broker.run()
  broker.advance(2_000)
}

function largeChannel(options: Partial<BrokerOptions> = {}): [MemoryBroker, Consumer] {
  const broker = new MemoryBroker(options, freshFiles())
  const consumer = broker.consume()
  for (let i = 0; i < DEFERRED; i++) broker.publish('t', `d${i}`, HOUR_MS)
  save(broker)
  return [broker, consumer]
}

function fileOf({ files }: MemoryBroker): Buffer {
  return files.readWhole(FILE)!
}

/** Delivers three messages, finishes the first, and defers the second. */
function work(broker: MemoryBroker, consumer: Consumer, first: number): void {
  broker.mpub(bodies(first, first + 2))
  const [finished, requeued] = consumer.take()
  consumer.finish(finished!)
  consumer.requeue(requeued!, HOUR_MS)
  save(broker)
}

/** What a restart on this checkpoint delivers at once, how many messages it defers, and what it logs. */
function restartOn(broker: MemoryBroker, content = fileOf(broker)): [string[], number, string] {
  const files = broker.files.clone()
  files.put(FILE, content)
  const next = new MemoryBroker({}, files, new ManualClock(broker.clock.wallMs()))
  const consumer = next.consume()
  next.run()
  const notes = next.notes.filter((note) => note.includes('channel(c)'))
  return [consumer.takeBodies().toSorted(), next.c.stats().deferredCount, notes.join()]
}

test('a channel with many deferred messages appends only what has changed', () => {
  const [broker, consumer] = largeChannel()
  const before = fileOf(broker)
  work(broker, consumer, 1)
  work(broker, consumer, 4)
  const after = fileOf(broker)
  assert.deepEqual(after.subarray(0, before.length), before)
  assert.ok(after.length - before.length < 200, `${after.length - before.length} bytes`)
  assert.deepEqual(restartOn(broker), [['m3', 'm6'], DEFERRED + 2, ''])
})

test('changes that are cut short or damaged leave the state before them', () => {
  const [broker, consumer] = largeChannel()
  work(broker, consumer, 1)
  const before = fileOf(broker)
  work(broker, consumer, 4)
  const after = fileOf(broker)
  const earlier = decodeCheckpoint(before)
  for (let at = before.length; at < after.length; at++) {
    const damaged = Buffer.from(after)
    damaged[at]! ^= 0x10
    assert.deepEqual(decodeCheckpoint(damaged), earlier)
    assert.deepEqual(decodeCheckpoint(after.subarray(0, at)), earlier)
  }
  const repeated = ['m3', 'm4', 'm5', 'm6']
  assert.deepEqual(restartOn(broker, after.subarray(0, -1)), [repeated, DEFERRED + 1, ''])
  const [delivered, , notes] = restartOn(broker, Buffer.concat([before, Buffer.alloc(80)]))
  assert.deepEqual(delivered, repeated)
  assert.match(notes, /changes in the checkpoint of channel\(c\) are damaged/)
})

test('changes do not apply to another checkpoint than the one they follow', () => {
  const [broker, consumer] = largeChannel()
  const whole = fileOf(broker)
  work(broker, consumer, 1)
  const skipped = fileOf(broker).length
  work(broker, consumer, 4)
  const withGap = Buffer.concat([whole, fileOf(broker).subarray(skipped)])
  assert.deepEqual(decodeCheckpoint(withGap), decodeCheckpoint(whole))
})

test('a file is rewritten before its changes outgrow it', () => {
  const [broker, consumer] = largeChannel()
  broker.mpub(bodies(1, 2_000))
  const lengths = Array.from({ length: 14 }, () => {
    for (const delivery of consumer.take()) consumer.requeue(delivery, 1_500)
    broker.advance(1_100)
    broker.advance(1_100)
    return fileOf(broker).length
  })
  assert.ok(Math.max(...lengths) < 120_000, lengths.join())
  assert.ok(
    lengths.some((length, i) => length < lengths[i - 1]!),
    lengths.join(),
  )
})

test('a pause is appended, and survives a power cut', () => {
  const [broker] = largeChannel({ ackAfter: 'fsync' })
  const before = fileOf(broker).length
  let isSaved = false
  broker.t.setChannelPaused(broker.c, true, () => (isSaved = true))
  assert.equal(isSaved, true)
  assert.ok(fileOf(broker).length - before < 100)
  const saved = decodeCheckpoint(broker.files.afterPowerCut(HARSHEST_CUT).readWhole(FILE)!)!
  assert.deepEqual([saved.isPaused, saved.unsettled.length], [true, DEFERRED])
})

test('a checkpoint is rewritten after a failed append', () => {
  const { files, faulty, broker } = faultyBroker()
  for (let i = 0; i < DEFERRED; i++) broker.publish(TOPIC, 'm', HOUR_MS)
  save(broker)
  faulty.fail('writev', () => new Error('EIO'), /\.channel$/)
  broker.publish(TOPIC, 'm', HOUR_MS)
  save(broker)
  save(broker)
  assert.match(broker.notes.join(), /checkpoint of channel.* failed - EIO/)
  const saved = decodeCheckpoint(files.readWhole(`${TOPIC_FOLDER}/${CHANNEL}.channel`)!)!
  assert.equal(saved.unsettled.length, DEFERRED + 1)
})

test('a large channel stays in format 2 through a clean shutdown, and opens whole', async () => {
  const [broker, consumer] = largeChannel()
  work(broker, consumer, 1)
  const next = await broker.reopen()
  assert.equal(fileOf(next).toString('latin1', 0, 8), 'TSQC0002')
  next.dpub('another', HOUR_MS)
  save(next)
  assert.equal(fileOf(next).toString('latin1', 0, 8), 'TSQC0002')
  assert.deepEqual(restartOn(next), [['m3'], DEFERRED + 2, ''])
})

test('a channel that has become small is written in format 1 again', () => {
  const [broker, consumer] = largeChannel()
  broker.advance(HOUR_MS)
  assert.equal(consumer.finishAll().length, DEFERRED)
  save(broker)
  assert.equal(fileOf(broker).length, 48)
})

test('a large copy is saved in the background, and then survives a power cut', async () => {
  const [broker] = largeChannel({ ackAfter: 'fsync' })
  const name = 'copy' as ChannelName
  broker.t.channel(name, doAll(resolvePosition(broker.t, { kind: 'channel', name: broker.c.name })))
  const file = '/data/topics/t/copy.channel'
  assert.equal(broker.files.readWhole(file), undefined)
  const saved = broker.t.channelSaved(name).then(() => broker.files.afterPowerCut(HARSHEST_CUT))
  broker.advance(1)
  assert.equal(decodeCheckpoint((await saved).readWhole(file)!)!.unsettled.length, DEFERRED)
})

test('damage to any byte of any frame is reported, and a frame that is cut short is not', () => {
  const [broker, consumer] = largeChannel()
  const start = fileOf(broker).length
  work(broker, consumer, 1)
  work(broker, consumer, 4)
  const file = fileOf(broker)
  for (let at = start; at < file.length; at++) {
    const damaged = Buffer.from(file)
    damaged[at]! ^= 0x10
    assert.equal(readCheckpoint(damaged)!.hasDamagedChanges, true, `byte ${at - start}`)
    assert.equal(readCheckpoint(file.subarray(0, at))!.hasDamagedChanges, false)
  }
})

for (const ackAfter of ['write', 'fsync'] as const) {
  test(`periodic changes reach the device with --ack-after=${ackAfter}`, () => {
    const [broker, consumer] = largeChannel({ ackAfter })
    broker.files.writeBack(() => true)
    work(broker, consumer, 1)
    assert.deepEqual(broker.files.afterPowerCut(HARSHEST_CUT).readWhole(FILE), fileOf(broker))
    assert.ok(broker.files.openCount <= 1)
  })
}

test('a checkpoint is rewritten after a failed sync', () => {
  const { files, faulty, broker } = faultyBroker()
  for (let i = 0; i < DEFERRED; i++) broker.publish(TOPIC, 'm', HOUR_MS)
  save(broker)
  faulty.fail('syncLater', () => new Error('EIO'), /\.channel$/)
  broker.publish(TOPIC, 'm', HOUR_MS)
  save(broker)
  faulty.heal()
  save(broker)
  assert.match(broker.notes.join(), /checkpoint of channel.* failed - EIO/)
  assert.equal(files.readWhole(`${TOPIC_FOLDER}/${CHANNEL}.channel`)!.lastIndexOf('TSQC0002'), 0)
})

for (const deferred of [1, DEFERRED]) {
  test(`a confirmed cancel or empty survives a power cut, with ${deferred} deferred messages`, async () => {
    const broker = new MemoryBroker({ ackAfter: 'fsync' }, freshFiles())
    const { c } = broker
    const afterCut = (): number => {
      // New names survive without their content, as they may on XFS.
      const files = broker.files.afterPowerCut({ ...HARSHEST_CUT, isEntryKept: () => true })
      return new MemoryBroker({}, files, new ManualClock(broker.clock.wallMs())).c.own.pendingCount
    }
    for (let i = 0; i < deferred; i++) broker.publish('t', 'd', HOUR_MS)
    save(broker)
    const cancelled = cancelMessage(broker.t, broker.t.intake.idOf(1))
    const pending: number[] = []
    c.own.checkpoints.onceSaved(() => pending.push(afterCut()))
    save(broker)
    await cancelled
    broker.dpub('d', HOUR_MS)
    save(broker)
    pending.push(afterCut())
    broker.t.emptyChannel(c)
    assert.deepEqual([...pending, afterCut()], [deferred - 1, deferred, 0])
  })

  // Without `track_ids`, a promotion is stored nowhere but in the checkpoint.
  test(`a confirmed promotion survives a power cut, with ${deferred} deferred messages`, async () => {
    const broker = new MemoryBroker({ ackAfter: 'fsync' }, freshFiles())
    const { c } = broker
    for (let i = 0; i < deferred; i++) broker.publish('t', `d${i}`, HOUR_MS)
    save(broker)
    const promoted = promoteMessage(broker.t, broker.t.intake.idOf(1))
    let files: MemoryFiles | undefined
    c.own.checkpoints.onceSaved(() => (files = broker.files.afterPowerCut(HARSHEST_CUT)))
    save(broker)
    assert.deepEqual(await promoted, ['c'])
    const next = new MemoryBroker({}, files, new ManualClock(broker.clock.wallMs()))
    const consumer = next.consume()
    next.run()
    assert.deepEqual(consumer.takeBodies(), ['d0'])
  })
}
