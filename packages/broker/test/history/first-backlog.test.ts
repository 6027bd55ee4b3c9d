// The messages that waited for a topic's first channel also reach the channels that are deployed with it.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { type BacklogUse, SHARED_FOR_MS } from '../../src/history/first-backlog.ts'
import { bodies } from '../support/consumer.ts'
import { bodiesOf, drain, freshFiles, ManualBroker } from '../support/manual-broker.ts'

function withBacklog(files = freshFiles()): ManualBroker {
  const broker = new ManualBroker(files)
  broker.publishMany('t', bodies(1, 3))
  broker.run()
  return broker
}

/** Creates a channel as one of tsq's libraries or tools does, and finishes all of its messages. */
function consume(broker: ManualBroker, name: string, use: BacklogUse = 'share'): string[] {
  broker.topic('t').channel(name as ChannelName, undefined, use)
  const consumer = broker.subscribe('t', name)
  broker.run()
  const got = consumer.finishAll()
  consumer.leave()
  broker.advance(5_000)
  return got
}

/** Fills further segments, and lets the broker delete those that it does not need. */
function passSegments(broker: ManualBroker, channel: string): void {
  const consumer = broker.subscribe('t', channel)
  for (let i = 0; i < 3; i++) {
    broker.topic('t').log.seal()
    broker.publishAndRun('t', 'later')
    consumer.finishAll()
    broker.advance(5_000)
  }
  consumer.leave()
}

test('a second channel gets the backlog and all that has followed it, also after a restart', async () => {
  const files = freshFiles()
  const first = withBacklog(files)
  assert.deepEqual(consume(first, 'billing'), bodies(1, 3))
  passSegments(first, 'billing')
  await first.close()
  const second = new ManualBroker(files)
  assert.deepEqual(consume(second, 'mail'), [...bodies(1, 3), 'later', 'later', 'later'])
})

test('the sharing ends, and the messages are then deleted', () => {
  const broker = withBacklog()
  consume(broker, 'billing')
  passSegments(broker, 'billing')
  assert.equal(broker.topic('t').log.firstSequence, 1)
  broker.advance(SHARED_FOR_MS)
  assert.ok(broker.topic('t').log.firstSequence > 3)
  assert.deepEqual(consume(broker, 'mail'), [])
})

test("NSQ's clients neither get a share nor leave one", () => {
  const shared = withBacklog()
  consume(shared, 'billing')
  assert.deepEqual(drain(shared, 't', 'mail'), [])
  const taken = withBacklog()
  assert.equal(drain(taken, 't', 'billing').length, 3)
  assert.deepEqual(consume(taken, 'mail'), [])
})

test('without a backlog, a second channel gets only later messages', () => {
  const broker = new ManualBroker(freshFiles())
  consume(broker, 'billing')
  passSegments(broker, 'billing')
  assert.deepEqual(consume(broker, 'mail'), [])
})

test('a deleted channel does not get the backlog again', () => {
  const broker = withBacklog()
  consume(broker, 'billing')
  broker.topic('t').deleteChannel('billing' as ChannelName)
  assert.deepEqual(consume(broker, 'billing'), [])
})

test('an ephemeral channel leaves the backlog for as long as it takes, but not what it alone has got', async () => {
  const files = freshFiles()
  const first = withBacklog(files)
  first.topic('t').channel('cache#ephemeral' as ChannelName, undefined, 'share')
  passSegments(first, 'cache#ephemeral')
  first.advance(10 * SHARED_FOR_MS)
  await first.close()
  const got = bodiesOf(drain(new ManualBroker(files), 't', 'billing'))
  assert.deepEqual(
    got.filter((body) => body !== 'later'),
    bodies(1, 3),
  )
  assert.ok(got.length < 6)
})

test('emptying the topic discards what an ephemeral channel has left', () => {
  const broker = withBacklog()
  assert.deepEqual(consume(broker, 'cache#ephemeral'), bodies(1, 3))
  broker.topic('t').empty()
  assert.deepEqual(consume(broker, 'billing'), [])
})

for (const use of ['take', 'share'] as const) {
  test(`a tool leaves the backlog for a later channel that would ${use} it`, async () => {
    const files = freshFiles()
    const first = withBacklog(files)
    assert.deepEqual(consume(first, 'archive', 'copy'), bodies(1, 3))
    passSegments(first, 'archive')
    first.advance(10 * SHARED_FOR_MS)
    await first.close()
    const second = new ManualBroker(files)
    assert.deepEqual(consume(second, 'billing', use).slice(0, 3), bodies(1, 3))
    second.advance(SHARED_FOR_MS)
    assert.ok(second.topic('t').log.firstSequence > 3)
  })
}

test('a tool that creates its channel anew does not get the backlog again, and still leaves it', () => {
  const broker = withBacklog()
  consume(broker, 'archive', 'copy')
  broker.topic('t').deleteChannel('archive' as ChannelName)
  assert.deepEqual(consume(broker, 'archive', 'copy'), [])
  assert.deepEqual(consume(broker, 'billing'), bodies(1, 3))
})

test('with track_ids, only the first channel of the application gets what others have left', () => {
  const broker = withBacklog()
  broker.topic('t').changeSettings({ dedupe_by: 'id', track_ids: 'yes' })
  assert.deepEqual(consume(broker, 'cache#ephemeral'), bodies(1, 3))
  assert.deepEqual(consume(broker, 'archive', 'copy'), bodies(1, 3))
  assert.deepEqual(consume(broker, 'workers'), bodies(1, 3))
  assert.deepEqual(consume(broker, 'others'), [])
})

test('to make room on a full disk, the log gives up only what a durable channel has got', () => {
  for (const [name, left] of [
    ['archive', []],
    ['tail#ephemeral', bodies(1, 3)],
  ] as const) {
    const broker = withBacklog()
    consume(broker, name, 'copy')
    broker.topic('t').own.firstBacklog.makeRoom()
    assert.deepEqual(consume(broker, 'billing'), left)
  }
})

test('a first queue gets a backlog that is being shared', () => {
  const broker = withBacklog()
  consume(broker, 'audit')
  assert.deepEqual(consume(broker, 'workers', 'claim'), bodies(1, 3))
})

test('a first queue gets what another channel has yet to read, but no history', () => {
  const broker = withBacklog()
  broker.topic('t').changeSettings({ retain_for: '1h' })
  consume(broker, 'archive', 'take')
  broker.publishAndRun('t', 'unread')
  assert.deepEqual(consume(broker, 'workers', 'claim'), ['unread'])
})

for (const first of ['archive', 'tail#ephemeral']) {
  test(`a first queue gets the messages whose ids are taken, although ${first} has finished them`, () => {
    const broker = new ManualBroker(freshFiles())
    broker.topic('t').changeSettings({ dedupe_by: 'body' })
    broker.publishAndRun('t', 'before')
    assert.deepEqual(consume(broker, first, 'take'), ['before'])
    passSegments(broker, first)
    assert.deepEqual(consume(broker, 'other', 'take'), [])
    assert.deepEqual(consume(broker, 'workers', 'claim'), ['before', 'later'])
  })
}

test('a first queue frees the ids of the messages that are gone, and no others', () => {
  const broker = new ManualBroker(freshFiles())
  broker.topic('t').changeSettings({ dedupe_by: 'body' })
  broker.publishAndRun('t', 'gone')
  broker.topic('t').empty()
  broker.publishAndRun('t', 'kept')
  assert.deepEqual(consume(broker, 'workers', 'claim'), ['kept'])
  broker.publishAndRun('t', 'kept')
  broker.publishAndRun('t', 'gone')
  assert.deepEqual(consume(broker, 'workers'), ['gone'])
})
