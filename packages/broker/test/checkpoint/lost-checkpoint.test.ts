import assert from 'node:assert/strict'
import { describe, test } from 'node:test'

import {
  bodiesOf,
  ManualBroker,
  CHANNEL,
  drain,
  freshFiles,
  TOPIC,
  TOPIC_FOLDER,
} from '../support/manual-broker.ts'
import { doAll } from '../../src/base/steps.ts'
import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { MemoryFiles } from '../../src/in-memory/memory-files.ts'

const CHECKPOINT_FILE = `${TOPIC_FOLDER}/${CHANNEL}.channel`
const STATE_FILE = `${TOPIC_FOLDER}/topic.json`

/** Keeps a copy, as a kill would leave it, after each change of a file's name. */
class SnapshottingFiles extends MemoryFiles {
  readonly snapshots: MemoryFiles[] = []

  override rename(from: string, to: string): void {
    super.rename(from, to)
    this.snapshots.push(this.clone())
  }

  override remove(file: string): void {
    super.remove(file)
    this.snapshots.push(this.clone())
  }
}

function channelsOf(broker: ManualBroker): string[] {
  return [...broker.topic(TOPIC).channels.keys()]
}

/** Writes a channel that has finished the first of three messages, and another channel. */
function write(files: MemoryFiles): ManualBroker {
  const broker = new ManualBroker(files)
  broker.channel(TOPIC, 'other')
  const consumer = broker.subscribe(TOPIC, CHANNEL)
  consumer.readyCount = 1
  for (const body of ['m1', 'm2', 'm3']) broker.publish(TOPIC, body)
  broker.run()
  consumer.readyCount = 0
  consumer.finish(consumer.deliveries[0]!)
  broker.advance(2_000)
  return broker
}

test('a channel whose checkpoint was deleted starts at the oldest message, and this is logged', () => {
  const files = freshFiles()
  write(files)
  files.remove(CHECKPOINT_FILE)
  const broker = new ManualBroker(files)
  const text = `TOPIC(${TOPIC}): checkpoint of channel(${CHANNEL}) is missing: the channel restarts unpaused at the oldest message, so expect duplicates`
  assert.ok(broker.notes.includes(text), broker.notes.join('\n'))
  assert.deepEqual(bodiesOf(drain(broker, TOPIC, CHANNEL)), ['m1', 'm2', 'm3'])
})

test('a kill while a damaged checkpoint is being replaced costs no more than the damage did', () => {
  const files = freshFiles()
  write(files)
  doAll(files.replaceInSteps(`${CHECKPOINT_FILE}.synced`, [Buffer.alloc(64)], true))
  files.rename(CHECKPOINT_FILE, `${CHECKPOINT_FILE}.new`)
  const broker = new ManualBroker(files)
  assert.match(broker.notes.join('\n'), /checkpoint of channel\(\w+\) is missing/)
  assert.deepEqual(bodiesOf(drain(broker, TOPIC, CHANNEL)), ['m1', 'm2', 'm3'])
})

test('a kill while a damaged checkpoint is recovered keeps a channel that is not listed yet', () => {
  const files = new SnapshottingFiles(new ManualClock())
  files.makeFolder(TOPIC_FOLDER)
  new ManualBroker(files).channel(TOPIC, CHANNEL)
  for (const suffix of ['', '.synced']) files.put(CHECKPOINT_FILE + suffix, Buffer.alloc(64))
  files.snapshots.length = 0
  assert.deepEqual(channelsOf(new ManualBroker(files)), [CHANNEL])
  assert.ok(files.snapshots.length > 2)
  for (const left of files.snapshots)
    assert.deepEqual(channelsOf(new ManualBroker(left)), [CHANNEL])
})

test('channels missing from topic.json are restored from their checkpoints and listed again', () => {
  const files = freshFiles()
  write(files)
  const { channels, ...rest } = JSON.parse(files.readWhole(STATE_FILE)!.toString()) as {
    channels: string[]
  }
  assert.deepEqual(channels, ['other', CHANNEL])
  files.put(STATE_FILE, Buffer.from(JSON.stringify(rest)))
  assert.deepEqual(channelsOf(new ManualBroker(files)).toSorted(), [CHANNEL, 'other'])
  files.remove(CHECKPOINT_FILE)
  assert.deepEqual(channelsOf(new ManualBroker(files)).toSorted(), [CHANNEL, 'other'])
})

describe('a crash at any moment', () => {
  test('while a channel is created leaves it complete or absent', () => {
    const files = new SnapshottingFiles(new ManualClock())
    files.makeFolder(TOPIC_FOLDER)
    const broker = new ManualBroker(files)
    broker.channel(TOPIC, 'other')
    files.snapshots.length = 0
    broker.channel(TOPIC, CHANNEL)
    broker.advance(2_000)
    assert.ok(files.snapshots.length >= 2)
    for (const snapshot of files.snapshots) {
      const next = new ManualBroker(snapshot)
      assert.deepEqual(channelsOf(next).toSorted(), [CHANNEL, 'other'])
      assert.equal(next.notes.length, 1, next.notes.join('\n'))
    }
  })

  test('while a channel is deleted leaves it unchanged or absent', () => {
    const files = new SnapshottingFiles(new ManualClock())
    files.makeFolder(TOPIC_FOLDER)
    const broker = write(files)
    files.snapshots.length = 0
    broker.topic(TOPIC).deleteChannel(broker.channel(TOPIC, CHANNEL).name)
    assert.ok(files.snapshots.length >= 2)
    assert.equal(files.readWhole(CHECKPOINT_FILE), undefined)
    // The channel is gone from the removal of its checkpoint on.
    const removedAt = files.snapshots.findIndex(
      (one) => one.readWhole(CHECKPOINT_FILE) === undefined,
    )
    assert.ok(removedAt > 0)
    for (const [at, snapshot] of files.snapshots.entries()) {
      const next = new ManualBroker(snapshot)
      assert.equal(next.notes.length, 1, next.notes.join('\n'))
      const exists = channelsOf(next).includes(CHANNEL)
      assert.equal(exists, at < removedAt)
      if (exists) assert.deepEqual(bodiesOf(drain(next, TOPIC, CHANNEL)), ['m2', 'm3'])
    }
  })
})

test('a power cut while a channel is deleted does not leave only its unsynced checkpoint', () => {
  const files = new SnapshottingFiles(new ManualClock())
  files.makeFolder(TOPIC_FOLDER)
  // No background sync ends, so the newest checkpoint is never durable.
  files.delay = (): void => undefined
  const broker = write(files)
  assert.notEqual(files.readWhole(`${CHECKPOINT_FILE}.synced`), undefined)
  files.snapshots.length = 0
  broker.topic(TOPIC).deleteChannel(broker.channel(TOPIC, CHANNEL).name)
  assert.ok(files.snapshots.length > 2)
  for (const left of files.snapshots) {
    if (left.readWhole(CHECKPOINT_FILE) !== undefined) left.put(CHECKPOINT_FILE, Buffer.alloc(48))
    const restarted = new ManualBroker(left)
    assert.doesNotMatch(restarted.notes.join('\n'), /checkpoint of channel/)
  }
  const names = files.allFiles().filter((file) => file.startsWith(CHECKPOINT_FILE))
  assert.deepEqual(names, [])
})
