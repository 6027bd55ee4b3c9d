// A partition releases a record to its channel only once it is replicated, which can be after the
// response to the call that has ended the job. Suspending the fanout gives one node that state.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { coverageOf } from '../../src/finished/records.ts'
import { type MemoryBroker, withSettings } from '../support/memory-broker.ts'
import { C, findIn, RECORDS, recordsIn } from './reading.ts'

function withUnreleasedRecord(): MemoryBroker {
  const ids = { dedupe_by: 'id', dedupe_for: '1s', track_ids: true }
  const broker = withSettings({ ...ids, keep_finished: '1h' })
  const consumer = broker.consume()
  broker.t.own.recordLog(broker.c.own)
  broker.topic(RECORDS).own.suspendFanout()
  broker.publish('t', 'job', 0, { '##id': 'job' })
  broker.run()
  consumer.finishAll()
  consumer.leave()
  broker.pass(5_000)
  return broker
}

test('a record is counted as soon as it is listed', () => {
  const broker = withUnreleasedRecord()
  assert.equal(recordsIn(broker).length, 1)
  assert.equal(coverageOf(broker, broker.t, C)!.count, 1)
})

test('a later job with its id outdates a record that is not yet released', () => {
  const broker = withUnreleasedRecord()
  assert.equal(findIn(broker, RECORDS, 'job')?.name, 'job')
  broker.publish('t', 'later', 0, { '##id': 'job' })
  broker.run()
  assert.equal(findIn(broker, RECORDS, 'job'), undefined)
})
