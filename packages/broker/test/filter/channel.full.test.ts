import assert from 'node:assert/strict'
import { test } from 'node:test'

import { doAll } from '../../src/base/steps.ts'
import { resolvePosition } from '../../src/history/positions.ts'
import { MAX_COUNT_MS } from '../../src/history/counting.ts'
import { countUnmatched, previewFilter } from '../../src/history/unmatched.ts'
import { locateMessage } from '../../src/peek/locate.ts'
import { checkRoomFrom } from '../../src/publishing/max-depth.ts'
import { parseFilter } from '../../src/settings/values/filter.ts'
import { cancelMessage } from '../../src/topic/cancelling.ts'
import { deadLetters, MemoryBroker, withChannels, withSettings } from '../support/memory-broker.ts'
import { pagesOf } from '../support/pages.ts'
import { seek } from '../support/seek.ts'

const ONLY_A = 'json:/type in a'

function event(type: string, n = 0): string {
  return JSON.stringify({ type, n })
}

function others(count: number): string[] {
  return Array.from({ length: count }, (_, n) => event('b', n))
}

function filtered(broker: MemoryBroker, filter = ONLY_A): MemoryBroker {
  broker.t.changeSettings({ filter }, broker.c.name)
  return broker
}

function consumed(broker: MemoryBroker): string[] {
  const consumer = broker.consume()
  broker.run()
  return consumer.finishAll()
}

test('without a consumer, other messages are no backlog and keep no segment', () => {
  const broker = filtered(new MemoryBroker({ maxBytesPerFile: 2_000 }))
  broker.pub(event('a'))
  for (let i = 0; i < 20; i++) broker.mpub(others(50))
  broker.pass(3_000)
  const { depth, messageCount, droppedCount, filteredCount } = broker.c.stats()
  assert.deepEqual([depth, messageCount, droppedCount, filteredCount], [1, 1, 0, 1_000])
  assert.ok(broker.segments().length <= 2)
  assert.deepEqual(consumed(broker.afterKill()), [event('a')])
})

test('other messages count towards no max_depth, even while the topic is paused', () => {
  for (const max_depth of [3, '1KB']) {
    for (const when_full of ['refuse', 'drop_oldest']) {
      const broker = filtered(withSettings({ max_depth, when_full }))
      for (const isPaused of [false, true]) {
        broker.t.setPaused(isPaused)
        broker.pub(event('a'))
        for (let i = 0; i < 3; i++) broker.mpub(others(4_000))
      }
      broker.t.setPaused(false)
      broker.pub(event('b'))
      assert.deepEqual(consumed(broker), [event('a'), event('a')])
    }
  }
})

test('other messages use no rate, and do not expire into dead letters', () => {
  const broker = filtered(withSettings({ rate: 1, ttl: '1s', when_expired: 'dead_letter' }))
  broker.mpub([...others(5), event('a', 1)])
  broker.pass(5_000)
  broker.mpub([...others(5), event('a', 2)])
  assert.deepEqual(consumed(broker), [event('a', 2)])
  assert.deepEqual(deadLetters(broker), [event('a', 1)])
})

test('another message keeps no id, is found in no channel, and is not cancelled there', () => {
  const broker = filtered(
    withSettings({ dedupe_by: 'id', track_ids: true, dedupe_for: '1s', retain_for: '1d' }),
  )
  broker.publish('t', event('b'), 60_000, { '##id': 'x' })
  broker.pass(5_000)
  assert.equal(locateMessage(broker.t, broker.t.intake.idOf(1), 0)!.channels.size, 0)
  broker.publish('t', event('a'), 0, { '##id': 'x' })
  assert.deepEqual(consumed(broker), [event('a')])
  filtered(broker, 'off').pub(event('b'))
  broker.c.subscribers[0]!.close()
  broker.pub(event('b'))
  assert.equal(filtered(broker).c.own.admin.cancel([4]), false)
})

test('a narrower filter removes the waiting messages that its preview counts', () => {
  const broker = withChannels('c')
  const consumer = broker.consume('c', { readyCount: 3 })
  broker.mpub([...others(4), event('a')])
  broker.dpub(event('b'), 1_000)
  consumer.setReady(0)
  const [requeued, deferred, running] = consumer.take()
  consumer.requeue(requeued!, 0)
  consumer.requeue(deferred!, 1_000)
  const preview = doAll(previewFilter(broker.t, broker.c.name, parseFilter(ONLY_A), broker.clock))
  assert.deepEqual(preview, { waiting: 6, skipped: 5, unchecked: 0 })
  assert.equal(pagesOf(filtered(broker), { state: 'pending' })[0]!.messages.length, 2)
  broker.run()
  assert.deepEqual([broker.c.own.pendingCount, broker.c.stats().filteredCount], [2, 4])
  assert.equal(consumer.requeue(running!, 0), 'done')
  assert.deepEqual(consumed(broker), [event('a')])
  assert.equal(broker.c.own.pendingCount, 0)
})

test('a preview that runs out of time says how many messages it has not read', () => {
  const broker = withChannels('c')
  broker.mpub(others(5_000))
  const steps = previewFilter(broker.t, broker.c.name, parseFilter(ONLY_A), broker.clock)
  steps.next()
  broker.clock.stall(MAX_COUNT_MS)
  const { waiting, skipped, unchecked } = doAll(steps)
  assert.ok(unchecked > 0)
  assert.deepEqual([waiting, skipped + unchecked], [5_000, 5_000])
})

test('a change of filter is completed after a crash', () => {
  const broker = filtered(new MemoryBroker(), 'json:/type in a,b')
  broker.mpub([...others(3), event('a')])
  broker.pass(2_000)
  const restarted = filtered(broker).afterKill()
  restarted.run()
  assert.equal(restarted.c.stats().depth, 1)
})

test('removing a filter brings nothing back, and keeps the order', () => {
  const broker = filtered(new MemoryBroker())
  broker.pub(event('a', 1), event('b', 2), event('a', 3))
  filtered(broker, 'off').pub(event('b', 4))
  assert.deepEqual(consumed(broker), [event('a', 1), event('a', 3), event('b', 4)])
})

test('a message for this channel alone, such as a returned dead letter, passes any filter', async () => {
  for (const order_by of ['off', 'json:/type']) {
    const broker = filtered(withSettings({ order_by }))
    broker.t.intake.publishFor(broker.c.name, Buffer.from(event('b')), false)
    broker.run()
    assert.deepEqual(consumed(await broker.reopen()), [event('b')])
  }
})

test('a replay counts only matching messages towards max_depth', () => {
  for (const max_depth of [5, '1KB']) {
    const broker = filtered(withSettings({ retain_for: '1d', max_depth }))
    const { t, c, clock } = broker
    const check = (): void => {
      const start = doAll(resolvePosition(t, { kind: 'beginning' }))!
      checkRoomFrom(t, c.name, start, doAll(countUnmatched(t, c.name, start, clock)))
    }
    broker.mpub([...others(100), event('a')])
    check()
    filtered(broker, 'json:/type in b')
    assert.throws(check, /would have/)
  }
})

test('a long replay is filtered over many turns', () => {
  const broker = filtered(withSettings({ retain_for: '1d' }))
  broker.mpub([...others(30_000), event('a')])
  broker.t.seekChannel(broker.c, doAll(resolvePosition(broker.t, { kind: 'beginning' }))!)
  broker.c.dispatch()
  assert.ok(broker.c.own.cursor < 15_000)
  assert.deepEqual(consumed(broker), [event('a')])
})

test('a copy of another channel gets only what matches its own filter', () => {
  const broker = filtered(withChannels('all'))
  broker.consume('all', { readyCount: 2 })
  broker.pub(event('b'), event('a', 1), event('b'), event('a', 2))
  seek(broker, 'channel:all')
  assert.equal(broker.c.stats().depth, 2)
  assert.deepEqual(consumed(broker).toSorted(), [event('a', 1), event('a', 2)])
})

test('a requeued message goes behind the backlog, and a replayed delay keeps its place', () => {
  const broker = filtered(withSettings({ retain_for: '1d' }))
  const consumer = broker.consume('c', { readyCount: 1 })
  const handled = (count: number): string[] =>
    Array.from({ length: count }).flatMap(() => {
      broker.run()
      return consumer.finishAll()
    })
  const events = (...numbers: number[]): string[] => numbers.map((n) => event('a', n))
  broker.pub(...events(1, 2, 3), event('b'))
  consumer.requeue(consumer.take()[0]!, 0)
  broker.dpub(event('a', 4), 100)
  broker.pub(...events(5))
  assert.deepEqual(handled(4), events(2, 3, 1, 5))
  broker.pass(200)
  consumer.finishAll()
  seek(broker, 'beginning')
  assert.deepEqual(handled(5), events(1, 2, 3, 4, 5))
})

test('a crash just after a filter is widened brings back no skipped message', () => {
  const broker = filtered(new MemoryBroker())
  broker.pub(event('b'))
  filtered(broker, 'off').pass(1)
  assert.deepEqual(consumed(broker.afterKill()), [])
})

for (const max_depth of [3, '120B']) {
  for (const isPaused of [false, true]) {
    test(`a full channel refuses only what it would get: ${max_depth}, paused: ${isPaused}`, () => {
      const broker = filtered(withSettings({ max_depth }))
      broker.pub(event('a', 1))
      broker.t.setPaused(isPaused)
      for (const n of [2, 3]) broker.mpub([...others(5_000), event('a', n)])
      assert.throws(() => broker.pub(event('a')), /t\/c is full/)
      assert.throws(() => broker.publish('t', event('a'), 0, { x: 'y' }), /is full/)
      assert.throws(() => broker.mpub([event('b'), event('a')]), /is full/)
      assert.throws(
        () => broker.t.intake.publishFor(broker.c.name, Buffer.from('x'), false),
        /is full/,
      )
      broker.pub(event('b'))
      broker.publish('t', event('b'), 0, { x: 'y' })
      assert.equal(broker.t.stats().messageCount, 10_005)
      void cancelMessage(broker.t, broker.t.intake.idOf(5_002))
      broker.run()
      broker.pub(event('a', 4))
      assert.throws(() => broker.pub(event('a')), /is full/)
      broker.t.setPaused(false)
      assert.deepEqual(
        consumed(broker),
        [1, 3, 4].map((n) => event('a', n)),
      )
    })
  }
}

test('a lookup goes by the filter that has judged the message, also after a crash', () => {
  let broker = withSettings({ retain_for: '1d' })
  const found = (): number[] =>
    [1, 2, 3, 4, 5].filter(
      (n) => locateMessage(broker.t, broker.t.intake.idOf(n), 0)!.channels.size > 0,
    )
  broker.pub(event('b'))
  consumed(broker)
  broker.c.subscribers[0]!.close()
  filtered(broker, 'json:/type in a,c').pub(event('a'), event('b'), event('c'))
  filtered(broker).pub(event('c'))
  assert.deepEqual(found(), [1, 2])
  filtered(broker, 'off').pass(2_000)
  assert.deepEqual(found(), [1, 2])
  broker = broker.afterKill()
  assert.deepEqual(found(), [1, 2])
  seek(filtered(broker, 'json:/type in c'), 'beginning')
  consumed(broker)
  assert.deepEqual(found(), [4, 5])
})
