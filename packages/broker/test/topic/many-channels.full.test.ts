// Deleting channels of a topic that has so many that `topic.json` is not rewritten for each.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName, TopicName } from '@tsq/protocol'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { DELETED_CHANNELS_FILE, MANY_CHANNELS } from '../../src/storage/deleted-channels.ts'
import { decodeState } from '../../src/storage/stored-state.ts'
import { readState, TopicFolder } from '../../src/storage/topic-folder.ts'
import { canHave, FailingFiles, type Fault, type Recorded } from '../file-faults/failing-files.ts'
import { discard, type Level, LEVELS } from '../file-faults/workload.ts'
import { DATA_PATH, ManualBroker, TOPIC, TOPIC_FOLDER } from '../support/manual-broker.ts'
import { RecordingFiles } from '../support/recording-files.ts'

const DELETIONS = `${TOPIC_FOLDER}/${DELETED_CHANNELS_FILE}`
const NAMES = Array.from({ length: MANY_CHANNELS + 5 }, (_, i) => `c${i}`)

async function stored(settings = {}): Promise<RecordingFiles> {
  const files = new RecordingFiles(new ManualClock(), {
    writesBeforeReplacing: false,
    blockBytes: 512,
  })
  files.makeFolder(DATA_PATH)
  const broker = new ManualBroker(files)
  for (const name of NAMES) broker.channel(TOPIC, name)
  broker.topic(TOPIC).changeSettings(settings)
  await broker.close()
  return files
}

const original = await stored()

/** Returns whether nsqd would confirm the deletion. */
function remove(broker: ManualBroker, name: string): boolean {
  const topic = broker.topic(TOPIC)
  topic.deleteChannel(name as ChannelName)
  return topic.own.saver.channelError(name as ChannelName) === undefined
}

/** The checkpoints by channel that a start would find. */
function channelsIn(files: RecordingFiles): Map<string, Buffer | undefined> {
  const state = decodeState(readState(files, TOPIC_FOLDER))!
  return new TopicFolder(files, TOPIC_FOLDER, TOPIC as TopicName, 0, state, false).readChannels()
}

function deletedIn(files: RecordingFiles): string[] {
  const channels = channelsIn(files)
  return NAMES.filter((name) => !channels.has(name))
}

function afterCuts(files: RecordingFiles): RecordingFiles[] {
  return (['lost', 'zero-filled', 'written'] as const).flatMap((fate) =>
    [true, false].map((keepsNames) =>
      files.afterChosenCut(
        () => fate,
        () => keepsNames,
      ),
    ),
  )
}

/** Deletes two channels and rewrites the state. Returns the calls that this took, and the number of the first. */
function deleteTwo(ackAfter: Level, fault?: Fault): { first: number; calls: Recorded[] } {
  const files = original.afterKill()
  const failing = new FailingFiles(files, fault)
  const broker = new ManualBroker(failing.files, { ackAfter })
  const first = failing.calls.length
  const label = JSON.stringify(fault)
  for (const name of ['c0', 'c1']) {
    if (!remove(broker, name)) continue
    const left =
      ackAfter === 'fsync'
        ? files.afterChosenCut(
            () => 'lost',
            () => false,
          )
        : files
    assert.ok(deletedIn(left).includes(name), label)
  }
  broker.pass(200)
  broker.topic(TOPIC).setPaused(true)
  const calls = failing.calls.slice(first)
  failing.repair()
  broker.pass(10_000)
  assert.deepEqual(
    deletedIn(
      files.afterChosenCut(
        () => 'lost',
        () => true,
      ),
    ),
    ['c0', 'c1'],
    label,
  )
  assert.equal(files.readWhole(DELETIONS), undefined, label)
  discard(broker)
  return { first, calls }
}

for (const ackAfter of LEVELS) {
  test(`with ${ackAfter}, a power cut at any point undoes no synced deletion and makes no other`, () => {
    const files = original.afterKill()
    const broker = new ManualBroker(files, { ackAfter })
    const states: { left: RecordingFiles; atLeast: number; atMost: number }[] = []
    const counts = { atLeast: 0, atMost: 0 }
    files.onChange = () => states.push(...afterCuts(files).map((left) => ({ left, ...counts })))
    // The sixth rewrites `topic.json`.
    for (const name of NAMES.slice(0, 6)) {
      counts.atMost += 1
      remove(broker, name)
      if (ackAfter === 'write') broker.pass(1_000)
      counts.atLeast += 1
    }
    assert.equal(files.readWhole(DELETIONS), undefined)
    for (const { left, atLeast, atMost } of states) {
      const deleted = deletedIn(left)
      assert.deepEqual(deleted, NAMES.slice(0, deleted.length > atLeast ? atMost : atLeast))
      if (ackAfter === 'fsync') assert.ok([...channelsIn(left).values()].every(Boolean))
    }
  })

  test(`with ${ackAfter}, deletions survive a failed call on the state's files`, () => {
    const { first, calls } = deleteTwo(ackAfter)
    for (const [i, call] of calls.entries()) {
      if (call.file.includes('.channel')) continue
      for (const outcome of ['EIO', 'ENOENT', 'short write'] as const) {
        if (!canHave(call, outcome)) continue
        if (outcome !== 'ENOENT')
          deleteTwo(ackAfter, { call: first + i, outcome, extent: 'that call' })
        deleteTwo(ackAfter, { call: first + i, outcome, extent: 'all files' })
      }
    }
  })
}

test('a missing checkpoint and a damaged line are not taken for deletions', () => {
  const files = original.afterKill()
  const broker = new ManualBroker(files)
  for (const name of ['c0', 'c1']) remove(broker, name)
  files.replace(
    DELETIONS,
    Buffer.from(String(files.readWhole(DELETIONS)).replace('c0', 'c2')),
    true,
  )
  files.remove(`${TOPIC_FOLDER}/c2.channel`)
  assert.deepEqual(deletedIn(files), ['c1'])
})

test('a shutdown, and a start after a kill, leave the whole list in topic.json', async () => {
  const files = original.afterKill()
  const broker = new ManualBroker(files)
  for (const name of ['c0', 'c1']) remove(broker, name)
  const killed = files.afterKill()
  assert.ok(killed.readWhole(DELETIONS))
  assert.deepEqual(new ManualBroker(killed).notes, ['unclean shutdown detected on this data path'])
  await broker.close()
  for (const left of [files, killed]) {
    assert.equal(left.readWhole(DELETIONS), undefined)
    assert.deepEqual(deletedIn(left), ['c0', 'c1'])
  }
})

test('a channel that is created again exists after a kill, and the loss of its checkpoint is noticed', () => {
  const files = original.afterKill()
  const broker = new ManualBroker(files)
  remove(broker, 'c0')
  broker.channel(TOPIC, 'c0')
  assert.deepEqual(deletedIn(files), [])
  broker.pass(2_000)
  files.remove(`${TOPIC_FOLDER}/c0.channel`)
  assert.deepEqual(deletedIn(files), [])
})

test('a second deletion of a name is synced too', () => {
  const files = original.afterKill()
  const broker = new ManualBroker(files)
  remove(broker, 'c0')
  broker.channel(TOPIC, 'c0')
  broker.pass(500)
  remove(broker, 'c0')
  broker.pass(5_000)
  for (const left of afterCuts(files)) assert.deepEqual(deletedIn(left), ['c0'])
})

test('a deleted channel leaves no quota for its successor', async () => {
  const files = await stored({ rate: '2/30d' })
  remove(new ManualBroker(files), 'c0')
  const { quotas } = decodeState(readState(files, TOPIC_FOLDER))!
  assert.deepEqual(
    quotas?.map(({ channel }) => channel),
    NAMES.slice(1),
  )
})
