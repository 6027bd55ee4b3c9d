import assert from 'node:assert/strict'
import { test } from 'node:test'

import { type ScheduleEntry, SCHEDULES } from '@tsq/cluster/catalog'
import type { TopicName } from '@tsq/protocol'

import { ManualRun } from '../../src/schedules/manual-run.ts'

const entryWith = (fields: Partial<ScheduleEntry>) => ({
  ...SCHEDULES.empty('job' as TopicName),
  runCount: 5,
  ...fields,
})

/** Whether a request from the time 100, whose write got no response, is added to this entry. */
function isAddedAgain(fields: Partial<ScheduleEntry>): boolean {
  const request = new ManualRun()
  request.addTo(entryWith({}), 100)
  request.failed()
  return request.addTo(entryWith(fields), 200)
}

test('a request without a response is repeated only if it has certainly not been stored', () => {
  assert.equal(isAddedAgain({}), true)
  assert.equal(isAddedAgain({ runCount: 6, lastDueMs: 150 }), true)
  assert.equal(isAddedAgain({ requests: [100] }), false)
  assert.equal(isAddedAgain({ runCount: 7, lastDueMs: 100 }), false)
  assert.throws(() => isAddedAgain({ runCount: 7, lastDueMs: 150 }), /not confirmed/)
  assert.throws(() => isAddedAgain({ runCount: 0 }), /not confirmed/)
})

test('100 manual runs wait for a schedule', () => {
  const entry = entryWith({})
  for (let i = 0; i < 100; i++) new ManualRun().addTo(entry, 100)
  assert.throws(() => new ManualRun().addTo(entry, 100), /100 runs are waiting already/)
  assert.equal(entry.requests.length, 100)
})

test('a request that conflicts with another of the same millisecond is added after it', () => {
  const request = new ManualRun()
  request.addTo(entryWith({}), 100)
  const entry = entryWith({ requests: [100] })
  request.addTo(entry, 100)
  assert.deepEqual(entry.requests, [100, 101])
})
