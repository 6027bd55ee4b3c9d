// What the records say after messages have ended without one.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { coverageOf } from '../../src/finished/records.ts'
import { ResolvedPosition } from '../../src/history/positions.ts'
import { type MemoryBroker, withSettings } from '../support/memory-broker.ts'
import { C, findIn, RECORDS, recordsIn } from './reading.ts'

const IDS = { dedupe_by: 'id', dedupe_for: '1s', track_ids: true }
const ON = { ...IDS, keep_finished: '1h' }

function add(broker: MemoryBroker, id: string, headers: object = {}): void {
  broker.publish('t', id, 0, { '##id': id, ...headers })
  broker.run()
}

function finishAll(broker: MemoryBroker): void {
  const consumer = broker.consume()
  broker.run()
  consumer.finishAll()
  consumer.leave()
  broker.run()
}

/** Has the records of the jobs `reused` and `other`, whose ids are free again. */
function withRecords(): MemoryBroker {
  const broker = withSettings(ON)
  for (const id of ['reused', 'other']) add(broker, id)
  finishAll(broker)
  broker.pass(5_000)
  return broker
}

function gapOf(broker: MemoryBroker): number | undefined {
  return coverageOf(broker, broker.t, C)!.missingUntilMs
}

/** Each adds the job `reused`, and ends it without a record. */
const ENDINGS: Readonly<Record<string, (broker: MemoryBroker) => void>> = {
  'an empty'(broker) {
    add(broker, 'reused')
    broker.t.emptyChannel(broker.c)
  },
  'a replacement and an empty'(broker) {
    add(broker, 'reused')
    add(broker, 'reused', { '##replace': 'token' })
    broker.t.emptyChannel(broker.c)
  },
  'an empty of the paused topic'(broker) {
    broker.t.setPaused(true)
    add(broker, 'reused')
    broker.t.empty()
  },
  'a seek'(broker) {
    add(broker, 'reused')
    const { own, endSequence } = broker.t
    broker.t.seekChannel(broker.c, new ResolvedPosition(new Map([[own, endSequence]])))
  },
  'a drop at max_depth'(broker) {
    broker.t.changeSettings({ max_depth: 1, when_full: 'drop_oldest' }, C)
    for (const id of ['reused', 'newer']) add(broker, id)
    broker.t.own.saveNow(broker.c.own)
  },
  'a deletion of the channel'(broker) {
    add(broker, 'reused')
    broker.t.deleteChannel(C)
    broker.t.channel(C)
  },
  'a deletion of the topic'(broker) {
    add(broker, 'reused')
    broker.delete('t')
    broker.channel('t', 'c')
  },
  'a time without the setting'(broker) {
    broker.t.changeSettings({ keep_finished: 'off' }, C)
    add(broker, 'reused')
    finishAll(broker)
    assert.equal(gapOf(broker), broker.clock.wallMs())
    broker.t.changeSettings({ keep_finished: '1h' }, C)
  },
}

for (const [name, end] of Object.entries(ENDINGS)) {
  test(`after ${name}, the gap is reported and an id does not find its earlier job`, async () => {
    const broker = withRecords()
    end(broker)
    broker.run()
    const endedMs = broker.clock.wallMs()
    const check = (one: MemoryBroker, when: string): void => {
      const found = ['reused', 'other'].map((id) => findIn(one, RECORDS, id)?.name)
      assert.deepEqual([when, ...found, gapOf(one)], [when, undefined, 'other', endedMs])
    }
    check(broker.afterKill(), 'after a kill')
    check(broker, 'at once')
    check(await broker.reopen(5_000), 'after a restart')
  })
}

test('a kill between an add and its discard does not bring back the earlier job', () => {
  let broker = withRecords()
  add(broker, 'reused')
  add(broker, 'other')
  add(broker, 'other', { '##cancel': 'token' })
  for (const token of ['1', '2']) add(broker, 'updated', { '##replace': token })
  broker = broker.afterKill()
  broker.t.emptyChannel(broker.c)
  const found = ['reused', 'updated', 'other'].map((id) => findIn(broker, RECORDS, id)?.ending)
  assert.deepEqual(found, [undefined, undefined, 'cancelled'])
})

test('a restart leaves a gap only if the configuration has lacked the setting', async () => {
  let broker = await withRecords().reopen(5_000)
  assert.equal(gapOf(broker), undefined)
  broker = await broker.reopen(5_000, { topics: [{ match: 't', ...IDS }] })
  add(broker, 'unrecorded')
  finishAll(broker)
  const endedMs = broker.clock.wallMs()
  broker = await broker.reopen(5_000, { topics: [{ match: 't', ...ON }] })
  assert.equal(gapOf(broker), endedMs)
})

test('a reused id costs a mark only until its job has a record', () => {
  const broker = withRecords()
  const { kept } = broker.topic(RECORDS).own
  add(broker, 'reused')
  assert.deepEqual(kept!.state().outdated, [[1, 2]])
  finishAll(broker)
  assert.equal(kept!.state().outdated, undefined)
  assert.equal(findIn(broker, RECORDS, 'reused')?.ending, 'completed')
})

test('very many marks are saved less often', () => {
  const broker = withRecords()
  const { kept } = broker.topic(RECORDS).own
  for (let i = 0; i < 25_000; i++) kept!.markOutdated(10 + 2 * i)
  kept!.saveMarks()
  broker.pass(3_000)
  kept!.markOutdated(1)
  const found = [3_000, 5_000].map((ms) => {
    broker.pass(ms)
    return findIn(broker.afterKill(), RECORDS, 'reused')?.name
  })
  assert.deepEqual(found, ['reused', undefined])
})

test('a dead letter from before a kill gets its record when max_dead drops it', () => {
  let broker = withSettings({ ...ON, max_attempts: 1, max_dead: 1 })
  for (const id of ['first', 'second']) {
    const consumer = broker.consume()
    add(broker, id)
    consumer.requeue(consumer.newest, 0)
    broker.pass(3_000)
    broker = broker.afterKill()
  }
  assert.deepEqual(
    recordsIn(broker).map(({ name, ending }) => [name, ending]),
    [['first', 'dropped']],
  )
})
