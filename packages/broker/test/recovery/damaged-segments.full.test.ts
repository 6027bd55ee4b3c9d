import assert from 'node:assert/strict'
import { describe, test } from 'node:test'

import {
  bodiesOf,
  ManualBroker,
  CHANNEL,
  drain,
  filesOf,
  freshFiles,
  TOPIC,
} from '../support/manual-broker.ts'
import type { MemoryFiles } from '../../src/in-memory/memory-files.ts'
import { type WrittenLog, writeLog } from '../support/written-log.ts'

const SMALL = { maxBytesPerFile: 1024 }

function flip(files: MemoryFiles, file: string, at: number, mask: number): MemoryFiles {
  const damaged = files.clone()
  const content = damaged.readWhole(file)!
  content[at] = content[at]! ^ mask
  damaged.put(file, content)
  return damaged
}

/** Damages each byte of the batch in turn. All other messages must be delivered, and the loss reported. */
function checkBatch(log: WrittenLog, index: number, files = log.files, options = {}): void {
  const { file, fromByte, toByte } = log.batches[index]!
  const others = log.batches.filter((_, i) => i !== index)
  const expected = others.flatMap(({ bodies }) => bodies).toSorted()
  for (let at = fromByte; at < toByte; at++) {
    for (const mask of [0xff, 0x01]) {
      const broker = new ManualBroker(flip(files, file, at, mask), options)
      const where = `byte ${at - fromByte} of batch ${index} ^ ${mask}`
      assert.deepEqual(bodiesOf(drain(broker, TOPIC, CHANNEL)), expected, where)
      assert.match(broker.notes.join('\n'), /skipped damaged data: bytes \d+-\d+ of/, where)
    }
  }
}

describe('a changed byte anywhere in a batch loses only that batch, and is logged', () => {
  test('in the segment written last', () => {
    const log = writeLog()
    for (const index of [0, 1, 3, 7]) checkBatch(log, index)
  })

  test('in an older segment that has its index', () => {
    const log = writeLog(SMALL)
    for (const index of [1, 3, 5]) checkBatch(log, index, log.files, SMALL)
  })

  test('in an older segment that lost its index', () => {
    const log = writeLog(SMALL)
    const files = log.files.clone()
    for (const file of filesOf(files, '.index')) files.remove(file)
    for (const index of [1, 3, 5]) checkBatch(log, index, files, SMALL)
  })
})

test("damage in consumed data does not affect a channel's pending messages", () => {
  const log = writeLog(SMALL)
  const [first, second] = log.batches
  const rest = log.batches.slice(2).flatMap(({ bodies }) => bodies)
  const before = new ManualBroker(log.files.clone(), SMALL)
  const files = log.files.clone()
  const previous = new ManualBroker(files, SMALL)
  const consumer = previous.subscribe(TOPIC, CHANNEL)
  consumer.readyCount = 4
  previous.run()
  for (const { id } of consumer.deliveries.slice()) consumer.finish({ id })
  consumer.readyCount = 0
  previous.advance(2_000)
  assert.deepEqual(bodiesOf(consumer.deliveries), [...first!.bodies, ...second!.bodies].toSorted())
  before.run()

  for (let at = first!.fromByte; at < second!.toByte; at++) {
    const broker = new ManualBroker(flip(files, first!.file, at, 0xff), SMALL)
    const received = bodiesOf(drain(broker, TOPIC, CHANNEL))
    assert.deepEqual(received, rest.toSorted(), `byte ${at}`)
  }
})

test('a completely damaged older segment is reported, kept and skipped', () => {
  const log = writeLog(SMALL)
  const { file } = log.batches[0]!
  const files = log.files.clone()
  files.put(file, files.readWhole(file)!.fill(0x55))
  files.remove(file.replace(/log$/, 'index'))
  const lost = log.batches.filter((batch) => batch.file === file)
  const rest = log.batches.filter((batch) => !lost.includes(batch))
  const broker = new ManualBroker(files, SMALL)
  assert.ok(files.allFiles().includes(file))
  const received = bodiesOf(drain(broker, TOPIC, CHANNEL))
  assert.deepEqual(received, rest.flatMap(({ bodies }) => bodies).toSorted())
  assert.match(broker.notes.join('\n'), /skipped damaged data/)
})

test('a truncated older segment loses the messages after the cut, and this is logged', () => {
  const log = writeLog(SMALL)
  const { file } = log.batches[0]!
  const batches = log.batches.filter((batch) => batch.file === file)
  const cut = batches[2]!
  for (let bytes = cut.fromByte; bytes < cut.toByte; bytes += 7) {
    const files = log.files.clone()
    files.put(file, files.readWhole(file)!.subarray(0, bytes))
    const broker = new ManualBroker(files, SMALL)
    const kept = log.batches.filter((batch) => batch.file !== file || batch.toByte <= bytes)
    const received = bodiesOf(drain(broker, TOPIC, CHANNEL))
    assert.deepEqual(received, kept.flatMap(({ bodies }) => bodies).toSorted(), `cut at ${bytes}`)
    const { length } = log.files.readWhole(file)!
    assert.match(
      broker.notes.join('\n'),
      new RegExp(`skipped damaged data: bytes ${bytes}-${length} of`),
    )
  }
})

test('lost messages that were awaiting redelivery are logged in one line', async () => {
  const files = freshFiles()
  const previous = new ManualBroker(files)
  const consumer = previous.subscribe(TOPIC, CHANNEL)
  previous.publish(TOPIC, 'one')
  previous.run()
  const [file] = filesOf(files, '.log')
  const { length } = files.readWhole(file!)!
  previous.publishMany(TOPIC, ['two', 'three', 'four'])
  previous.run()
  previous.advance(2_000)
  assert.equal(consumer.deliveries.length, 4)
  await previous.close()
  // A start reads only the index of an older segment, so the redelivery is the first to meet the damage.
  const between = new ManualBroker(files, { maxBytesPerFile: length })
  between.publishAndRun(TOPIC, 'five')
  await between.close()
  files.put(file!, Buffer.from(files.readWhole(file!)!).fill(0, length))
  const broker = new ManualBroker(files)
  assert.deepEqual(bodiesOf(drain(broker, TOPIC, CHANNEL)), ['five', 'one'])
  const lost = broker.errors.filter((note) => note.includes('will not be redelivered'))
  assert.deepEqual(lost, [
    `TOPIC(${TOPIC}): 3 messages from 2 to 4 cannot be read from disk and will not be redelivered`,
  ])
})
