// A schedule's `id` and `max_run_time`, through Admin.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { REQUIRED } from '@tsq/admin/queue-settings'

import { messageOf } from '../../src/schedules/definition.ts'
import { call } from '../support/http.ts'
import { withAdmin } from './support.ts'

const YEARLY = { cron: '0 0 1 1 *', body: 'x' }

test('they become headers, and a message with the id holds the schedule back until it is cancelled', async (t) => {
  const { admin, nsqd } = await withAdmin(t)
  const schedules = { s: { ...YEARLY, id: 'poll "é"', max_run_time: '90000ms' } }
  const { warnings } = await admin.declare('t', 'c', { settings: REQUIRED, schedules })
  const { id, maxRunTime } = await admin.schedule('s')
  assert.deepEqual([warnings, id, maxRunTime], [[], 'poll "é"', '1m30s'])
  const { bytes, bodyStart } = messageOf({ body: 'x', id, maxRunTime }, 0)
  assert.deepEqual(JSON.parse(bytes.toString('utf8', 2, bodyStart)), {
    '##id': id,
    '##max_run_time': '1m30s',
    '##reuse': 'true',
  })

  const query = encodeURIComponent(id!)
  await call(nsqd.httpAddress, 'POST', `/pub?topic=t&id=${query}`, 'by hand')
  for (const runs of [1, 2]) {
    await assert.rejects(admin.runSchedule('s'), { code: 'SCHEDULE_CONFLICT' })
    await call(nsqd.httpAddress, 'POST', `/message/cancel?topic=t&publish_id=${query}`)
    assert.equal((await admin.runSchedule('s')).runs, runs)
  }
  const { intake } = nsqd.broker.find('t')!
  const before = intake.duplicateCount
  await call(nsqd.httpAddress, 'POST', `/pub?topic=t&id=${query}&skip_if_taken=true`, 'a duplicate')
  assert.equal(intake.duplicateCount, before + 1)
})

test('invalid values are refused, and an id without effect gets a warning', async (t) => {
  const { admin } = await withAdmin(t)
  const set = (more: object) => admin.setSchedule('s', { topic: 't', ...YEARLY, ...more })
  for (const id of ['', 'x'.repeat(257), 'poll-{{due}}', 7, Number.NaN])
    await assert.rejects(set({ id }), /invalid id|id cannot be NaN/)
  for (const maxRunTime of ['90', '999ms', '8d', 90_000])
    await assert.rejects(set({ maxRunTime }), /invalid max_?run_?time/i)
  const expected = [
    'schedule s: id skips no run until the topic has dedupe_by=id and track_ids=yes',
  ]
  assert.deepEqual((await set({ id: 'poll' })).warnings, expected)
  const schedules = { s: { ...YEARLY, id: 'poll' } }
  assert.deepEqual((await admin.declare('t', 'c', { schedules })).warnings, expected)
})
