import assert from 'node:assert/strict'
import { test } from 'node:test'

import { decodeRanges } from '../../src/storage/stored-removals.ts'
import { MemoryBroker, withSettings } from '../support/memory-broker.ts'
import { add } from './jobs.ts'

/** Asserts that the same ids are remembered with and without a kill. */
function assertRemembered(broker: MemoryBroker, ids: string[], expected: string[]): void {
  broker.run()
  for (const one of [broker.afterKill(), broker]) {
    const known = ids.filter((id) => one.t.intake.findRecent(Buffer.from(`"${id}"`)) > 0)
    assert.deepEqual(known, expected)
  }
}

for (const [before, after] of [
  [1_000, 5_000],
  [2_500, 9_000],
  [9_000, 1_000],
  [9_000, 5_000],
] as const) {
  test(`changing dedupe_count from ${before} to ${after} keeps the ids that fit both`, () => {
    const broker = withSettings({ dedupe_by: 'id', dedupe_count: before })
    const ids = Array.from({ length: 3_000 }, (_, i) => `${i}`)
    for (const id of ids) add(broker, id, 'x')
    broker.t.changeSettings({ dedupe_count: after })
    assertRemembered(broker, ids, ids.slice(-Math.min(before, after)))
  })
}

for (const [before, after] of [
  ['2s', '24h'],
  ['24h', '2s'],
]) {
  test(`changing dedupe_for from ${before} to ${after} keeps no id beyond the shorter one`, () => {
    const broker = withSettings({ dedupe_by: 'id', dedupe_for: before })
    add(broker, 'old', 'x')
    broker.pass(3_000)
    broker.t.changeSettings({ dedupe_for: after })
    add(broker, 'new', 'x')
    assertRemembered(broker, ['old', 'new'], ['new'])
  })
}

for (const before of ['off', 'id', 'body']) {
  test(`changing dedupe_by from ${before} reads the ids of earlier messages`, () => {
    const broker = withSettings({ dedupe_by: before })
    add(broker, 'header', 'x')
    broker.publish('t', '{"id":"body"}')
    broker.t.changeSettings({ dedupe_by: 'json:/id' })
    assertRemembered(broker, ['header', 'body', 'other'], ['header', 'body'])
  })
}

test('a new dedupe_by covers the messages that are only in memory', () => {
  const broker = new MemoryBroker({ ackAfter: 'memory' })
  add(broker, 'a', 'x')
  broker.t.changeSettings({ dedupe_by: 'id' })
  assert.ok(!add(broker, 'a', 'x'))
})

test('raising dedupe_for stores one range, however many gaps compaction has left', () => {
  const broker = new MemoryBroker({ maxBytesPerFile: 40_000 })
  broker.t.changeSettings({ dedupe_by: 'id', dedupe_for: '2s' })
  const consumer = broker.consume()
  const ids = Array.from({ length: 30 }, (_, i) => `${i}`)
  for (const id of ids) {
    add(broker, id, 'kept')
    broker.mpub(['x'.repeat(20_000)])
    for (const one of consumer.take()) {
      if (one.body === 'kept') consumer.requeue(one, 800_000)
      else consumer.finish(one)
    }
  }
  for (let i = 0; i < 15; i++) broker.advance(1_000)
  assert.ok(broker.t.own.log.segments!.list.flatMap(({ gaps }) => gaps).length > 10)
  broker.t.changeSettings({ dedupe_for: '24h' })
  assert.equal(decodeRanges(broker.t.own.removals.state()!.freed).length, 1)
  assertRemembered(broker, ids, [])
})
