// Recovery of checkpoints, indexes, topic.json and partly created folders.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { decodeState } from '../../src/storage/stored-state.ts'
import {
  bodiesOf,
  ManualBroker,
  CHANNEL,
  drain,
  filesOf,
  freshFiles,
  TOPIC,
  TOPIC_FOLDER,
} from '../support/manual-broker.ts'
import { inputOutput, FaultyFiles } from '../support/faulty-files.ts'
import type { MemoryFiles } from '../../src/in-memory/memory-files.ts'
import { writeLog } from '../support/written-log.ts'

const SMALL = { maxBytesPerFile: 1024 }
const CHECKPOINT = `${TOPIC_FOLDER}/${CHANNEL}.channel`
const STATE = `${TOPIC_FOLDER}/topic.json`
const EPOCH = '/data/topics/.epoch'

/** Four messages: two finished, one in flight and one requeued with a delay. All are in the checkpoint. */
function halfConsumed(): MemoryFiles {
  const files = freshFiles()
  const broker = new ManualBroker(files)
  const consumer = broker.subscribe(TOPIC, CHANNEL)
  broker.publishMany(TOPIC, ['one', 'two', 'three', 'four'])
  broker.run()
  const ids = consumer.deliveries.map(({ id }) => id)
  consumer.finish({ id: ids[0]! })
  consumer.finish({ id: ids[1]! })
  consumer.requeue({ id: ids[3]! }, 10_000)
  broker.advance(1_000)
  return files
}

test('a checkpoint restores exactly the unsettled messages', () => {
  const broker = new ManualBroker(halfConsumed())
  const received = drain(broker, TOPIC, CHANNEL)
  assert.deepEqual(
    received.map(({ body, attempts }) => [body, attempts]),
    [
      ['three', 2],
      ['four', 2],
    ],
  )
})

test('a checkpoint damaged in any byte is logged, and its channel starts at the oldest message', () => {
  const files = halfConsumed()
  const content = files.readWhole(CHECKPOINT)!
  for (let at = 0; at < content.length; at++) {
    const damaged = files.clone()
    const bytes = Buffer.from(content)
    bytes[at] = bytes[at]! ^ 0x40
    damaged.put(CHECKPOINT, bytes)
    const broker = new ManualBroker(damaged)
    const received = bodiesOf(drain(broker, TOPIC, CHANNEL))
    assert.deepEqual(received, ['four', 'one', 'three', 'two'], `byte ${at}`)
    assert.match(broker.notes.join('\n'), /checkpoint of channel\(billing\) is damaged/)
  }
})

test('a checkpoint cut at any byte is logged, and its channel starts at the oldest message', () => {
  const files = halfConsumed()
  const content = files.readWhole(CHECKPOINT)!
  for (let bytes = 0; bytes < content.length; bytes++) {
    const cut = files.clone()
    cut.put(CHECKPOINT, content.subarray(0, bytes))
    const broker = new ManualBroker(cut)
    assert.equal(drain(broker, TOPIC, CHANNEL).length, 4, `cut at ${bytes}`)
  }
})

test('a damaged checkpoint leaves the other channels as they were', () => {
  const files = halfConsumed()
  const previous = new ManualBroker(files)
  previous.channel(TOPIC, 'other')
  previous.publish(TOPIC, 'five')
  previous.run()
  files.put(CHECKPOINT, Buffer.from('no checkpoint'))
  const broker = new ManualBroker(files)
  assert.deepEqual(bodiesOf(drain(broker, TOPIC, 'other')), ['five'])
})

test('a topic whose state is damaged delivers its messages, and they can be finished', () => {
  const files = halfConsumed()
  for (const content of ['', '{', '{}', 'null', '[]', '{"epoch":1']) {
    const damaged = files.clone()
    damaged.put(STATE, Buffer.from(content))
    const broker = new ManualBroker(damaged)
    assert.match(broker.notes.join('\n'), /topic\.json is damaged/)
    const consumer = broker.subscribe(TOPIC, CHANNEL)
    broker.run()
    broker.advance(20_000)
    assert.deepEqual(bodiesOf(consumer.deliveries), ['four', 'three'])
    for (const { id } of consumer.deliveries) {
      assert.equal(consumer.finish({ id }), 'done')
    }
  }
})

test('a flipped bit in topic.json or .epoch is either logged or harmless', () => {
  const files = halfConsumed()
  const previous = new ManualBroker(files)
  previous.topic(TOPIC).setPaused(true)
  previous.topic('deleted')
  previous.delete('deleted')
  const state = decodeState(files.readWhole(STATE))
  for (const file of [STATE, EPOCH]) {
    const content = files.readWhole(file)!
    for (let at = 0; at < content.length; at++) {
      const damaged = files.clone()
      const bytes = Buffer.from(content)
      // Turns one digit into another.
      bytes[at]! ^= 1
      damaged.put(file, bytes)
      const read = decodeState(damaged.readWhole(STATE))
      if (read !== undefined) assert.deepEqual(read, state, `byte ${at}`)
      const broker = new ManualBroker(damaged)
      assert.ok(
        broker.topic('new').own.epoch > previous.replicated.lastEpoch,
        `byte ${at} of ${file}`,
      )
    }
  }
})

test('a topic survives the loss of its state file', () => {
  const files = halfConsumed()
  files.remove(STATE)
  const broker = new ManualBroker(files)
  assert.deepEqual(bodiesOf(drain(broker, TOPIC, CHANNEL)), ['four', 'three'])
})

test('lost, damaged and outdated indexes change nothing', () => {
  const log = writeLog(SMALL)
  const bodies = log.batches.flatMap((batch) => batch.bodies).toSorted()
  const indexes = filesOf(log.files, '.index')
  assert.ok(indexes.length > 0)
  const changes: ((content: Buffer) => Buffer | undefined)[] = [
    () => undefined,
    () => Buffer.alloc(0),
    (content) => content.subarray(0, content.length - 1),
    (content) => content.fill(0),
    (content) => content.fill(0xff, 20),
  ]
  for (const change of changes) {
    const files = log.files.clone()
    for (const file of indexes) {
      const content = change(files.readWhole(file)!)
      if (content === undefined) files.remove(file)
      else files.put(file, content)
    }
    const broker = new ManualBroker(files, SMALL)
    assert.deepEqual(bodiesOf(drain(broker, TOPIC, CHANNEL)), bodies)
    assert.ok(!broker.notes.some((note) => note.includes('damage')))
  }
})

test('folders partly created or deleted at a crash are removed, and their topics can be recreated', () => {
  const files = freshFiles()
  const root = '/data/topics'
  for (const folder of [`${root}/+new-${TOPIC}`, `${root}/+deleted-3-old`]) {
    files.makeFolder(folder)
    files.put(`${folder}/0000000000000001.log`, Buffer.from('rest'))
  }
  const broker = new ManualBroker(files)
  assert.deepEqual(broker.list(), [])
  assert.deepEqual(
    files.list(root).filter((name) => name.startsWith('+')),
    [],
  )
  broker.channel(TOPIC, CHANNEL)
  broker.publish(TOPIC, 'new')
  assert.deepEqual(bodiesOf(drain(broker, TOPIC, CHANNEL)), ['new'])
})

test('a crash while a topic is created does not prevent creating it again', () => {
  const files = freshFiles()
  const faulty = new FaultyFiles(files)
  const broker = new ManualBroker(faulty)
  faulty.fail('rename', inputOutput)
  assert.throws(() => broker.topic(TOPIC), { code: 'E_PUB_FAILED' })
  assert.equal(broker.size, 0)
  faulty.heal()
  broker.channel(TOPIC, CHANNEL)
  broker.publish(TOPIC, 'new')
  assert.deepEqual(bodiesOf(drain(broker, TOPIC, CHANNEL)), ['new'])
  const next = new ManualBroker(files.clone())
  assert.deepEqual(
    next.list().map(({ name }) => name),
    [TOPIC],
  )
})

test('a deleted topic stays deleted, and a recreated one has different ids', () => {
  const files = halfConsumed()
  const previous = new ManualBroker(files)
  const before = drain(previous, TOPIC, CHANNEL).map(({ id }) => id)
  previous.delete(TOPIC)
  const broker = new ManualBroker(files.clone())
  assert.deepEqual(broker.list(), [])
  broker.channel(TOPIC, CHANNEL)
  for (let i = 0; i < 10; i++) broker.publish(TOPIC, `${i}`)
  const after = drain(broker, TOPIC, CHANNEL).map(({ id }) => id)
  assert.equal(after.length, 10)
  assert.ok(!after.some((id) => before.includes(id)))
})

test('an edited topic.json or checkpoint causes no deletion', async () => {
  const files = freshFiles()
  const first = new ManualBroker(files, SMALL)
  first.channel(TOPIC, CHANNEL)
  for (let i = 0; i < 20; i++) {
    first.publish(TOPIC, `${i}`.padEnd(500))
    first.run()
  }
  await first.close()
  const state = JSON.parse(files.readWhole(STATE)!.toString()) as object
  const edits = [
    { holes: [[1, 99]] },
    { releasedSequence: 99, channels: [] },
    ...[[[1, '99']], [[1]], [1, 99], 'none'].map((holes) => ({ holes, crc: undefined })),
    { channels: 5, crc: undefined },
  ]
  const faults: ((copy: MemoryFiles) => void)[] = [
    ...edits.map(
      (edit) => (copy: MemoryFiles) =>
        copy.put(STATE, Buffer.from(JSON.stringify({ ...state, ...edit }))),
    ),
    (copy) => copy.remove(CHECKPOINT),
    (copy) => copy.put(CHECKPOINT, Buffer.from('edited')),
  ]
  for (const [i, fault] of faults.entries()) {
    const copy = files.clone()
    fault(copy)
    const broker = new ManualBroker(copy, SMALL)
    assert.match(broker.notes.join(), /is (damaged|missing)/, `case ${i}`)
    broker.channel(TOPIC, 'new')
    broker.advance(60_000)
    broker.compactor.reclaim(Infinity)
    assert.equal(drain(new ManualBroker(copy.clone()), TOPIC, CHANNEL).length, 20, `case ${i}`)
  }
})
