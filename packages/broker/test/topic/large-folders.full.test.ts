// An operation on one topic or channel must not list all of them. With thousands, creating or
// deleting each in turn would take quadratic time.

import assert from 'node:assert/strict'
import { mock, test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { MemoryFiles } from '../../src/in-memory/memory-files.ts'
import { MANY_CHANNELS } from '../../src/storage/deleted-channels.ts'
import { TopicFolder } from '../../src/storage/topic-folder.ts'
import {
  CHANNEL,
  DATA_PATH,
  filesOf,
  freshFiles,
  ManualBroker,
  TOPIC,
  TOPIC_FOLDER,
} from '../support/manual-broker.ts'

const MANY = 50

class CountingFiles extends MemoryFiles {
  longestListing = 0

  override list(folder: string): string[] {
    const names = super.list(folder)
    this.longestListing = Math.max(this.longestListing, names.length)
    return names
  }
}

/** A broker with many topics, one of which has many channels. */
function crowded(): { files: CountingFiles; broker: ManualBroker } {
  const files = new CountingFiles(new ManualClock())
  files.makeFolder(DATA_PATH)
  const broker = new ManualBroker(files)
  for (let i = 0; i < MANY; i++) broker.topic(`topic-${i}`)
  for (let i = 0; i < MANY; i++) broker.channel(TOPIC, `channel-${i}`)
  broker.advance(10_000)
  files.longestListing = 0
  return { files, broker }
}

const OPERATIONS: Record<string, (broker: ManualBroker) => unknown> = {
  'creating a topic': (broker) => broker.channel('new', CHANNEL),
  'creating a channel': (broker) => broker.channel(TOPIC, 'new'),
  'deleting a channel': (broker) => broker.topic(TOPIC).deleteChannel('channel-0' as ChannelName),
  'creating a deleted channel again': (broker) => {
    broker.topic(TOPIC).deleteChannel('channel-0' as ChannelName)
    broker.channel(TOPIC, 'channel-0')
  },
}

for (const [name, operate] of Object.entries(OPERATIONS)) {
  test(`${name} lists no large folder`, () => {
    const { files, broker } = crowded()
    operate(broker)
    broker.advance(10_000)
    assert.deepEqual(broker.notes, [])
    assert.ok(files.longestListing < MANY, `listed ${files.longestListing} names`)
  })
}

test('a new topic writes its state once, and has it synced', (t) => {
  const { files, broker } = crowded()
  for (let i = 0; i < 20; i++) broker.advance(1_000)
  const writes = t.mock.method(files, 'replaceInSteps')
  const syncs = t.mock.method(files, 'syncFolder')
  broker.topic('new')
  broker.advance(1_000)
  assert.equal(
    writes.mock.calls.filter((call) => call.arguments[0].includes('topic.json')).length,
    1,
  )
  assert.ok(syncs.mock.calls.some((call) => call.arguments[0] === `${DATA_PATH}/topics/new`))
})

test('a shutdown syncs a folder once for all of its checkpoints', async (t) => {
  const { files, broker } = crowded()
  for (let i = 0; i < MANY; i++) broker.channel(TOPIC, `late-${i}`)
  const syncs = t.mock.method(files, 'syncFolder')
  await broker.close()
  const count = syncs.mock.calls.filter((call) => call.arguments[0] === TOPIC_FOLDER).length
  assert.ok(count > 0 && count < MANY / 2, `${count} syncs`)
  assert.deepEqual(
    files.list(TOPIC_FOLDER).filter((name) => name.includes('.sync')),
    [],
  )
})

test('a topic can be created after .running was removed', () => {
  const { files, broker } = crowded()
  files.remove(`${DATA_PATH}/topics/.running`)
  assert.equal(broker.publishAndRun('new', 'm1'), 'acknowledged')
})

test('the checkpoint that a start found is kept until its successor is synced', () => {
  const files = freshFiles()
  const first = new ManualBroker(files)
  first.channel(TOPIC, 'channel-0')
  for (let i = 0; i < 10; i++) first.advance(1_000)
  const file = `${TOPIC_FOLDER}/channel-0.channel`
  const found = files.readWhole(file)
  assert.ok(found !== undefined)
  assert.equal(files.readWhole(`${file}.synced`), undefined)
  const broker = new ManualBroker(files)
  files.delay = (): void => undefined
  broker.subscribe(TOPIC, 'channel-0')
  broker.publishAndRun(TOPIC, 'm1')
  broker.advance(2_000)
  assert.notDeepEqual(files.readWhole(file), found)
  assert.deepEqual(files.readWhole(`${file}.synced`), found)
})

/** Creates channels and deletes them one by one. Counts the passes over all of them. */
function passesFor(count: number, suffix: string): number[] {
  const broker = new ManualBroker(freshFiles())
  const topic = broker.topic(TOPIC)
  topic.changeSettings({ ttl: '1d' })
  const passes = [
    mock.method(TopicFolder.prototype, 'writeState'),
    mock.method(topic.own, 'deleteUnneeded'),
    mock.method(topic.own, 'applyTtl'),
  ]
  const names = Array.from({ length: count }, (_, i) => `${i}${suffix}` as ChannelName)
  for (const name of names) topic.channel(name)
  broker.pass(3_000)
  for (const name of names) topic.deleteChannel(name)
  broker.pass(3_000)
  mock.restoreAll()
  return passes.map((one) => one.mock.callCount())
}

test('more channels take no more writes of topic.json, and no more passes over all channels', () => {
  for (const suffix of ['', '#ephemeral'])
    assert.deepEqual(passesFor(3 * MANY_CHANNELS, suffix), passesFor(MANY_CHANNELS + 5, suffix))
})

test('deleting one of many channels frees its backlog within a second', () => {
  const files = freshFiles()
  const broker = new ManualBroker(files, { maxBytesPerFile: 100 })
  broker.channel(TOPIC, CHANNEL)
  for (let i = 0; i < 5; i++) broker.publishAndRun(TOPIC, 'm'.repeat(100))
  for (let i = 0; i <= MANY_CHANNELS; i++) broker.channel(TOPIC, `late-${i}`)
  broker.pass(5_000)
  assert.ok(filesOf(files, '.log').length > 1)
  broker.topic(TOPIC).deleteChannel(CHANNEL as ChannelName)
  broker.pass(1_000)
  assert.equal(broker.topic(TOPIC).log.firstSequence, 5)
})

test('a shutdown writes and syncs nothing for a topic that was idle since the start', async (t) => {
  const files = freshFiles()
  const first = new ManualBroker(files)
  first.channel(TOPIC, CHANNEL)
  first.publishAndRun(TOPIC, 'm1')
  await first.close()
  // The next start scans the message, which changes the checkpoint once more.
  await new ManualBroker(files).close()
  const broker = new ManualBroker(files)
  const calls = (['replace', 'replaceInSteps', 'syncLater'] as const).map((name) =>
    t.mock.method(files, name),
  )
  await broker.close()
  assert.deepEqual(
    calls.map((one) => one.mock.callCount()),
    [0, 0, 0],
  )
})
