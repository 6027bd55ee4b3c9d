import assert from 'node:assert/strict'
import { test } from 'node:test'

import { bodiesOf, drain } from '../support/manual-broker.ts'
import { MemoryBroker, withChannels } from '../support/memory-broker.ts'
import { add, REUSE, TRACKED } from './jobs.ts'

const WINDOW_MS = 300_000

test('a message with an id is stored once by default, also after a restart or a kill', async () => {
  const broker = withChannels('c')
  broker.pub('plain', 'plain')
  broker.mpub(['plain', 'plain'])
  assert.deepEqual([add(broker, 'a', 'first'), add(broker, 'a', 'second')], [true, false])
  broker.run()
  assert.equal(drain(broker, 't', 'c').length, 5)
  broker.pass(WINDOW_MS - 40_000)
  assert.deepEqual([broker.notes, broker.t.intake.missingIdCount], [[], 0])
  for (const next of [broker.afterKill(), await broker.reopen()]) {
    assert.equal(add(next, 'a', 'third'), false)
    next.pass(60_000)
    assert.equal(add(next, 'a', 'fourth'), true)
  }
})

test('an ephemeral topic stores an id once too', () => {
  const broker = new MemoryBroker()
  const publish = () => broker.publish('e#ephemeral', 'x', 0, { '##id': 'a' })
  publish()
  publish()
  assert.equal(broker.topic('e#ephemeral').intake.duplicateCount, 1)
})

test('dedupe_by=off stores every message, and unsetting it finds their ids', () => {
  const broker = new MemoryBroker()
  broker.t.changeSettings({ dedupe_by: 'off' })
  assert.deepEqual([add(broker, 'a', 'first'), add(broker, 'a', 'second')], [true, true])
  broker.t.changeSettings({ dedupe_by: null })
  assert.equal(add(broker, 'a', 'third'), false)
})

test('the default is told from a stated value', () => {
  const { t } = new MemoryBroker()
  const state = () => [t.settings.view().settings['dedupe_by'], t.settings.forTopic().statesDedupe]
  assert.deepEqual(state(), ['id', false])
  t.changeSettings({ dedupe_by: 'id' })
  assert.deepEqual(state(), ['id', true])
})

test('a topic whose messages have no headers has no window, timer or retained messages', async () => {
  const broker = withChannels('c')
  broker.pub('a', 'b')
  drain(broker, 't', 'c')
  broker.pass(2_000)
  for (const one of [broker.afterKill(), broker, await broker.reopen()]) {
    const { intake, retention, reusedIds } = one.t.own
    assert.deepEqual(
      [intake.deduplicates, retention.isOn, retention.alarmAt, reusedIds],
      [false, false, Infinity, undefined],
    )
  }
})

test('finished messages are retained only while the window has an id', () => {
  const broker = withChannels('c')
  const isRetaining = (one = broker): boolean => {
    one.pass(60_000)
    return one.t.own.retention.isOn
  }
  broker.publish('t', 'no id', 0, { tenant: 'x' })
  assert.deepEqual([isRetaining(), isRetaining(broker.afterKill())], [false, false])
  add(broker, 'a', 'first')
  assert.deepEqual([isRetaining(), isRetaining(broker.afterKill())], [true, true])
  broker.pass(WINDOW_MS)
  assert.equal(isRetaining(), false)
  assert.deepEqual([add(broker, 'a', 'second'), add(broker, 'a', 'third')], [true, false])
  assert.equal(isRetaining(), true)
})

test('a job that names an earlier one is not dropped before its queue is declared', () => {
  const broker = withChannels('c')
  add(broker, 'a', 'added')
  add(broker, 'a', 'replaced', 0, { '##replace': 'r' })
  add(broker, 'a', 'reused', 0, REUSE)
  add(broker, 'a', 'cancelled', 0, { '##cancel': 'c' })
  broker.run()
  for (const one of [broker.afterKill(), broker]) {
    assert.deepEqual([add(one, 'a', 'again'), add(one, 'a', 'repeated')], [true, false])
    one.run()
    assert.equal(bodiesOf(drain(one, 't', 'c')).length, 5)
  }
})

test('the ids stay taken when the topic becomes a queue', () => {
  const broker = withChannels('c')
  add(broker, 'a', 'first')
  broker.t.changeSettings(TRACKED)
  assert.equal(add(broker, 'a', 'second'), false)
})
