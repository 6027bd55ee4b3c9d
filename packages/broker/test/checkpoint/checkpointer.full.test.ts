import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import type { ChannelLog } from '../../src/channel/channel-log.ts'
import { readCheckpoint } from '../../src/checkpoint/format/reading.ts'
import { Checkpointer } from '../../src/part/checkpointer.ts'
import type { TopicPart } from '../../src/topic/part.ts'
import type { Steps } from '../../src/base/steps.ts'
import {
  bodiesOf,
  ManualBroker,
  CHANNEL,
  drain,
  freshFiles,
  TOPIC,
  TOPIC_FOLDER,
} from '../support/manual-broker.ts'
import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { HARSHEST_CUT, type MemoryFiles } from '../../src/in-memory/memory-files.ts'
import { TickingClock } from '../support/ticking-clock.ts'

const CHECKPOINT_FILE = `${TOPIC_FOLDER}/${CHANNEL}.channel`
const DEFERRED_MESSAGES = 30_000

function savedChannel(files: MemoryFiles): { isPaused: boolean; unsettled: number } {
  const saved = readCheckpoint(files.readWhole(CHECKPOINT_FILE)!)!
  let unsettled = 0
  saved.forEach(() => (unsettled += 1))
  return { isPaused: saved.isPaused, unsettled }
}

function cursorOf(files: MemoryFiles): number {
  return readCheckpoint(files.readWhole(CHECKPOINT_FILE)!)!.cursor
}

function brokerWithDeferred(options = {}): { files: MemoryFiles; broker: ManualBroker } {
  const files = freshFiles()
  const clock = new TickingClock()
  const broker = new ManualBroker(files, options, clock)
  broker.channel(TOPIC, CHANNEL)
  for (let i = 0; i < DEFERRED_MESSAGES; i++) broker.publish(TOPIC, `${i}`, 3_600_000)
  broker.run()
  clock.msPerRead = 10
  return { files, broker }
}

/** Continues until a round has begun but is not done. */
function beginRound(broker: ManualBroker, files: MemoryFiles): void {
  broker.advance(1_000)
  assert.equal(savedChannel(files).unsettled, 0, 'the round ended within one slice')
}

test('a large checkpoint is written in time slices, between which other work runs', () => {
  const { files, broker } = brokerWithDeferred()
  const consumer = broker.subscribe('other', 'channel')
  beginRound(broker, files)
  let slices = 1
  for (; savedChannel(files).unsettled === 0; slices++) {
    assert.ok(slices < 1_000, 'it is never saved')
    broker.publish('other', `between ${slices}`)
    broker.advance(10)
    assert.equal(consumer.deliveries.length, slices)
  }
  assert.ok(slices > 2, `${slices} slices`)
  assert.equal(savedChannel(files).unsettled, DEFERRED_MESSAGES)
})

/** Yields the content of the checkpoint, until long after the round. */
function* savedAfterwards(
  broker: ManualBroker,
  files: MemoryFiles,
): Generator<ReturnType<typeof savedChannel>> {
  for (let i = 0; i < 100; i++) {
    broker.advance(50)
    yield savedChannel(files)
  }
}

test('a round in progress does not undo the pause of a large channel', () => {
  const { files, broker } = brokerWithDeferred({ ackAfter: 'fsync' })
  const consumer = broker.subscribe('other', 'channel')
  beginRound(broker, files)
  const channel = broker.channel(TOPIC, CHANNEL)
  for (const isPaused of [true, false]) {
    const responses: true[] = []
    broker.topic(TOPIC).setChannelPaused(channel, isPaused, () => responses.push(true))
    let slices = 0
    for (; responses.length === 0; slices++) {
      assert.ok(slices < 1_000, 'it is never saved')
      assert.notEqual(savedChannel(files).isPaused, isPaused)
      broker.publish('other', 'between')
      broker.advance(10)
    }
    // The second request finds a checkpoint to append to.
    assert.ok(isPaused ? slices > 2 : slices === 0, `${slices} slices`)
    assert.equal(consumer.deliveries.splice(0).length, slices)
    // It survives a power cut, too.
    const saved = { isPaused, unsettled: DEFERRED_MESSAGES }
    assert.deepEqual(savedChannel(files.afterPowerCut(HARSHEST_CUT)), saved)
    for (const later of savedAfterwards(broker, files)) assert.deepEqual(later, saved)
  }
})

test('repeated pause requests do not starve the checkpoint of a large channel', () => {
  const { files, broker } = brokerWithDeferred()
  const channel = broker.channel(TOPIC, CHANNEL)
  const responses: true[] = []
  let requests = 0
  for (; responses.length === 0; requests++) {
    assert.ok(requests < 100, 'no request completes')
    broker.topic(TOPIC).setChannelPaused(channel, true, () => responses.push(true))
    broker.advance(20)
  }
  assert.equal(savedChannel(files).isPaused, true)
  broker.advance(5_000)
  assert.equal(responses.length, requests)
})

test('a channel emptied during a round stays empty', () => {
  const { files, broker } = brokerWithDeferred()
  broker.publish(TOPIC, 'now')
  broker.run()
  beginRound(broker, files)
  broker.topic(TOPIC).emptyChannel(broker.channel(TOPIC, CHANNEL))
  for (const { unsettled } of savedAfterwards(broker, files)) {
    assert.equal(unsettled, 0)
    assert.equal(cursorOf(files), DEFERRED_MESSAGES + 2)
  }
  const next = new ManualBroker(files.clone())
  assert.deepEqual(drain(next, TOPIC, CHANNEL), [])
})

test('a channel that is deleted in the middle of a round leaves nothing', () => {
  const { files, broker } = brokerWithDeferred()
  beginRound(broker, files)
  broker.topic(TOPIC).deleteChannel(CHANNEL as ChannelName)
  broker.advance(60_000)
  assert.equal(files.readWhole(CHECKPOINT_FILE), undefined)
})

test('a channel recreated during a round inherits nothing from the old one', () => {
  const { files, broker } = brokerWithDeferred()
  beginRound(broker, files)
  broker.topic(TOPIC).deleteChannel(CHANNEL as ChannelName)
  broker.channel(TOPIC, CHANNEL)
  const cursor = cursorOf(files)
  for (const { unsettled } of savedAfterwards(broker, files)) {
    assert.equal(unsettled, 0)
    assert.equal(cursorOf(files), cursor)
  }
})

test('a topic recreated during a round inherits nothing from the old one', () => {
  const { files, broker } = brokerWithDeferred()
  beginRound(broker, files)
  broker.delete(TOPIC)
  broker.channel(TOPIC, CHANNEL)
  for (const { unsettled } of savedAfterwards(broker, files)) {
    assert.equal(unsettled, 0)
    assert.equal(cursorOf(files), 1)
  }
})

test('a crash during a round loses nothing', () => {
  const { files, broker } = brokerWithDeferred()
  broker.publish(TOPIC, 'now')
  beginRound(broker, files)
  const next = new ManualBroker(files.clone())
  assert.deepEqual(bodiesOf(drain(next, TOPIC, CHANNEL)), ['now'])
  const { deferredCount } = next.channel(TOPIC, CHANNEL).stats()
  assert.equal(deferredCount, DEFERRED_MESSAGES)
})

/** A topic whose channel takes `steps` to save and changes again at once. Counts how often it was saved. */
function busyTopic(checkpointer: Checkpointer, steps: number): { saved: number } {
  const channel = { saves: { nextMs: 0 } } as ChannelLog
  const topic = {
    saved: 0,
    isExiting: false,
    channels: { size: 1 },
    deleteUnneeded() {},
    saver: {
      *saveChannelInSteps(): Steps<void> {
        for (let i = 0; i < steps; i++) yield
        topic.saved += 1
        checkpointer.add(topic as unknown as TopicPart, channel)
      },
    },
  }
  checkpointer.add(topic as unknown as TopicPart, channel)
  return topic
}

test('only channels with large checkpoints skip rounds', () => {
  const clock = new ManualClock()
  const checkpointer = new Checkpointer(clock)
  const large = busyTopic(checkpointer, 1_000)
  const small = busyTopic(checkpointer, 1)
  clock.advance(10_000)
  assert.deepEqual([large.saved, small.saved], [3, 10])
})

test('a slow disk does not make a small channel skip rounds', () => {
  const clock = new TickingClock()
  const checkpointer = new Checkpointer(clock)
  const topic = busyTopic(checkpointer, 1)
  // Each clock read takes this long, as if every step had waited for the disk.
  clock.msPerRead = 100
  clock.advance(10_000)
  assert.ok(topic.saved >= 9, `saved ${topic.saved} times in 10 seconds`)
})

/** Makes a channel that would skip many rounds wait for its checkpoint. Returns how long it took, in ms. */
function waitForCheckpoint(broker: ManualBroker): number {
  const waiting = broker.channel('other', 'channel')
  const saved: number[] = []
  waiting.own.checkpoints.onceSaved(() => saved.push(broker.clock.now()))
  waiting.own.saves.nextMs = Infinity
  broker.topic('other').own.channelAwaitsSave(waiting.own)
  const start = broker.clock.now()
  while (saved.length === 0) {
    assert.ok(broker.clock.now() - start < 60_000, 'it is never saved')
    broker.advance(1)
  }
  return saved[0]! - start
}

test('an awaited checkpoint is written ahead of schedule', () => {
  const broker = new ManualBroker(freshFiles())
  broker.channel('other', 'channel')
  broker.advance(5_000)
  assert.ok(waitForCheckpoint(broker) <= 1)
})

test('a checkpoint awaited during a round is written in that round', () => {
  const { files, broker } = brokerWithDeferred()
  beginRound(broker, files)
  waitForCheckpoint(broker)
  assert.equal(savedChannel(files).unsettled, DEFERRED_MESSAGES)
})
