// The schedules that a queue stores in its log: one that has run, one that was replaced, and one that was removed.

import assert from 'node:assert/strict'

import { type DaemonProcess, until } from '@tsq/testing'

import { createChannel, drain, setSettings, startNsqd, THIS_CHECKOUT } from '../scenario.ts'
import { clockAfter, recordTime } from './clock.ts'
import { TRACKED } from './leases.ts'

const YEARLY = { cron: '0 9 1 7 *', zone: 'Europe/Berlin', body: 'yearly', job_name: 'digest' }
const OFTEN = { every: '1s', missed: 'all', max_missed: 1_000, body: '{{due_ms}}' }
const LATER_MS = 20_000

async function call(nsqd: DaemonProcess, op: string, fields: object) {
  const body = JSON.stringify({ calls: [{ op, topic: 'jobs', ...fields }] })
  return JSON.parse(await nsqd.requestOk('POST', '/calls', body)).replies[0]
}

export async function writeQueueSchedules(release: string, folder: string): Promise<void> {
  await using nsqd = await startNsqd(release, folder)
  await createChannel(nsqd, 'jobs', 'billing')
  await setSettings(nsqd, 'topic=jobs', { ...TRACKED, dedupe_for: '1d' })
  for (const id of ['removed', 'yearly'])
    await call(nsqd, 'schedule', { id, definition: { ...YEARLY, body: 'earlier' } })
  await call(nsqd, 'schedule', { id: 'yearly', definition: YEARLY })
  await call(nsqd, 'unschedule', { id: 'removed', token: 'removal' })
  await call(nsqd, 'schedule', { id: 'often', definition: OFTEN })
  await until('a run', async () => {
    return (await call(nsqd, 'find_schedule', { id: 'often' })).schedule.last !== undefined
  })
  await nsqd.end('SIGKILL')
  recordTime(folder)
}

export async function checkQueueSchedules(folder: string): Promise<void> {
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder, [], [clockAfter(folder, LATER_MS)])
  assert.equal((await call(nsqd, 'list_schedules', {})).schedule_page.total, 2)
  const same = await call(nsqd, 'schedule', { id: 'yearly', definition: YEARLY })
  assert.equal(same.result, 'unchanged')
  const repeated = await call(nsqd, 'unschedule', { id: 'removed', token: 'removal' })
  assert.equal(repeated.result, 'removed')
  await until('the missed runs', async () => {
    const { counts } = await call(nsqd, 'counts', { channel: 'billing' })
    return counts.waiting >= LATER_MS / 1_000
  })
  await call(nsqd, 'unschedule', { id: 'often' })
  const { counts } = await call(nsqd, 'counts', { channel: 'billing' })
  const times = (await drain(nsqd, 'jobs', 'billing', counts.waiting)).map(Number)
  assert.deepEqual(
    times,
    times.map((_, i) => times[0]! + i * 1_000),
  )
}
