// A checkpoint can reach the disk before the messages that it names. These tests take those messages
// away, by a power cut or by damage after a clean shutdown.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { HARSHEST_CUT, type MemoryFiles } from '../../src/in-memory/memory-files.ts'
import {
  bodiesOf,
  CHANNEL,
  DATA_PATH,
  drain,
  filesOf,
  freshFiles,
  ManualBroker,
  TOPIC,
} from '../support/manual-broker.ts'

const OPTIONS = { syncTimeoutMs: 10_000 }
const HOLDER = { id: '0123456789abcdef', connection: 1, graceMs: 20_000 }
const KEYED = { '##key': 'a' }
const UNCLEAN = 'unclean shutdown detected on this data path'

/** Each publishes one message, and leaves it in a state that a checkpoint lists. */
const STATES: Record<string, (broker: ManualBroker) => void> = {
  deferred: (broker) => broker.publish(TOPIC, 'lost', 20_000),
  'in flight': (broker) => {
    broker.subscribe(TOPIC, CHANNEL)
    broker.publish(TOPIC, 'lost')
  },
  leased: (broker) => {
    broker.subscribe(TOPIC, CHANNEL, { holder: HOLDER })
    broker.publish(TOPIC, 'lost')
  },
  requeued: (broker) => {
    const consumer = broker.subscribe(TOPIC, CHANNEL)
    broker.publishAndRun(TOPIC, 'lost')
    consumer.requeue(consumer.newest, 20_000)
  },
  'held for its key': (broker) => {
    broker.topic(TOPIC).changeSettings({ order_by: 'key' })
    broker.subscribe(TOPIC, CHANNEL)
    broker.publish(TOPIC, 'lost', 0, KEYED)
  },
}

/** A broker whose log has a synced message, followed by an unsynced one that the checkpoint names. */
function withUnsyncedTail(addTail: (broker: ManualBroker) => void): {
  files: MemoryFiles
  broker: ManualBroker
} {
  const files = freshFiles()
  const broker = new ManualBroker(files, OPTIONS)
  broker.channel(TOPIC, CHANNEL)
  broker.publish(TOPIC, 'synced', 0, KEYED)
  broker.pass(15_000)
  addTail(broker)
  broker.pass(3_000)
  return { files, broker }
}

/** The log loses what was not synced, and all other files are whole. */
function cutPower(files: MemoryFiles): MemoryFiles {
  return files.afterPowerCut({
    contentLeft: (file, content, syncedBytes) =>
      file.endsWith('.log') ? HARSHEST_CUT.contentLeft(file, content, syncedBytes) : content,
    isEntryKept: () => true,
  })
}

function drainAll(broker: ManualBroker): string[] {
  const consumer = broker.subscribe(TOPIC, CHANNEL)
  for (let i = 0; i < 10; i++) {
    broker.pass(10_000)
    consumer.finishAll()
  }
  return bodiesOf(consumer.deliveries)
}

for (const [state, addTail] of Object.entries(STATES)) {
  test(`a message that was ${state} and that a power cut has lost is reported at the start, and is no error`, () => {
    const broker = new ManualBroker(cutPower(withUnsyncedTail(addTail).files), OPTIONS)
    const atStart = [...broker.notes]
    const { depth, deferredCount, inFlightCount } = broker.channel(TOPIC, CHANNEL).stats()
    broker.publish(TOPIC, 'new', 0, KEYED)
    assert.deepEqual(drainAll(broker), ['new', 'synced'])
    assert.deepEqual(broker.errors, [])
    assert.deepEqual(broker.notes, atStart)
    assert.deepEqual(atStart, [
      UNCLEAN,
      `TOPIC(${TOPIC}): the log ends before message 2, which a checkpoint lists as unfinished: the unclean shutdown has lost what was not yet synced`,
    ])
    assert.equal(depth + deferredCount + inFlightCount, 1)
    assert.equal(broker.channel(TOPIC, CHANNEL).stats().droppedCount, 0)
    assert.equal(broker.topic(TOPIC).log.lostCount, 0)
  })

  test(`a message that was ${state} and is missing after a clean shutdown is an error, once`, async () => {
    const { files, broker: previous } = withUnsyncedTail(addTail)
    const [file] = filesOf(files, '.log')
    const synced = cutPower(files).readWhole(file!)!
    await previous.close()
    files.put(file!, synced)
    for (const index of filesOf(files, '.index')) files.remove(index)
    const broker = new ManualBroker(files, OPTIONS)
    assert.deepEqual(broker.errors, [
      `TOPIC(${TOPIC}): the log ends before message 2, which a checkpoint lists as unfinished: synced data is lost`,
    ])
    assert.equal(broker.topic(TOPIC).log.lostCount, 1)
    await broker.close()

    const next = new ManualBroker(files, OPTIONS)
    next.publish(TOPIC, 'new', 0, KEYED)
    assert.deepEqual(drainAll(next), ['new', 'synced'])
    assert.deepEqual(next.notes, [])
  })
}

test('a clean restart does not take the loss of an earlier power cut for damage', async () => {
  const files = cutPower(withUnsyncedTail(STATES['deferred']!).files)
  await new ManualBroker(files, OPTIONS).close()
  const broker = new ManualBroker(files, OPTIONS)
  assert.deepEqual(drainAll(broker), ['synced'])
  assert.deepEqual(broker.notes, [])
})

test('a new message does not inherit the delay of a lost one, even if the old checkpoint applies again', () => {
  const files = cutPower(withUnsyncedTail(STATES['deferred']!).files)
  const [file] = filesOf(files, '.channel')
  const checkpoint = files.readWhole(file!)!
  assert.equal(new ManualBroker(files, OPTIONS).publishAndRun(TOPIC, 'new'), 'acknowledged')
  files.put(file!, checkpoint)
  const broker = new ManualBroker(files, OPTIONS)
  const consumer = broker.subscribe(TOPIC, CHANNEL)
  broker.run()
  assert.deepEqual(consumer.takeBodies(), ['synced', 'new'])
  assert.equal(broker.channel(TOPIC, CHANNEL).stats().deferredCount, 0)
})

test('a new message is not taken for a cancelled one that a shortened copy of the log lacks', () => {
  const { files: original } = withUnsyncedTail((broker) => {
    broker.publishAndRun(TOPIC, 'cancelled')
    for (const { admin } of broker.topic(TOPIC).own.channels.values()) assert.ok(admin.cancel([2]))
  })
  const files = cutPower(original)
  files.remove(`${DATA_PATH}/topics/.running`)
  assert.equal(new ManualBroker(files, OPTIONS).publishAndRun(TOPIC, 'new'), 'acknowledged')
  assert.deepEqual(drainAll(new ManualBroker(files, OPTIONS)), ['new', 'synced'])
})

test('a truncation that the index proves is counted once', async () => {
  const { files, broker: previous } = withUnsyncedTail(STATES['deferred']!)
  const [file] = filesOf(files, '.log')
  const synced = cutPower(files).readWhole(file!)!
  await previous.close()
  files.put(file!, synced)
  const broker = new ManualBroker(files, OPTIONS)
  assert.deepEqual(bodiesOf(drain(broker, TOPIC, CHANNEL)), ['synced'])
  assert.equal(broker.errors.length, 1, broker.errors.join('\n'))
  assert.equal(broker.topic(TOPIC).log.lostCount, 1)
})
