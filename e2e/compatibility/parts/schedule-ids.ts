// A schedule with an `id` and a `max_run_time`, its pending job, and the runs that the job has prevented.
// The schedule is paused, so the date cannot add a run.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import path from 'node:path'

import { type DaemonProcess, until } from '@tsq/testing'

import {
  CLUSTER_WAIT,
  createChannel,
  getJson,
  post,
  setSettings,
  startNsqd,
  THIS_CHECKOUT,
} from '../scenario.ts'
import { finishNext, receive, respond } from './http-consumer.ts'
import { TRACKED } from './leases.ts'

export const POLLS = 'polls'
export const SCHEDULE_FIELDS = ['"maxRunTime":', '"overlaps":', '"refusedRequests":']
const DEFINITION = { body: 'poll', every: '1s', id: 'mailbox', max_run_time: '5m' }

interface Schedule {
  readonly runs: number
  readonly overlaps?: { readonly count: number }
}

const scheduleOf = (nsqd: DaemonProcess): Promise<Schedule> => getJson(nsqd, '/schedule?name=poll')

async function assertRunIsRefused(nsqd: DaemonProcess): Promise<void> {
  assert.match((await nsqd.post('/schedule/run?name=poll')).text, /is still pending/)
}

export async function setOverlappingSchedule(nsqd: DaemonProcess): Promise<void> {
  await nsqd.requestOk('PUT', `/schedule?name=poll&topic=${POLLS}`, JSON.stringify(DEFINITION))
  const hasSkipped = async (): Promise<boolean> => (await scheduleOf(nsqd)).overlaps !== undefined
  await until('the schedule skips a due time', hasSkipped, CLUSTER_WAIT)
  await post(nsqd, '/schedule/pause?name=poll')
  await assertRunIsRefused(nsqd)
}

export async function assertOverlappingSchedule(nsqd: DaemonProcess): Promise<void> {
  const schedule = await scheduleOf(nsqd)
  assert.deepEqual(schedule, { ...schedule, ...DEFINITION, runs: 1 })
  assert.ok(schedule.overlaps!.count > 0)
  await assertRunIsRefused(nsqd)
  const job = await receive(nsqd, POLLS)
  assert.deepEqual([job.headers['##id'], job.headers['##max_run_time']], ['mailbox', '5m'])
  await respond(nsqd, 'finish', job)
  await post(nsqd, '/schedule/run?name=poll')
  assert.equal(await finishNext(nsqd, POLLS), 'poll')
}

export async function writeScheduleIds(release: string, folder: string): Promise<void> {
  await using nsqd = await startNsqd(release, folder)
  await createChannel(nsqd, POLLS, 'billing')
  await setSettings(nsqd, `topic=${POLLS}`, TRACKED)
  await setOverlappingSchedule(nsqd)
  await nsqd.stop()
  const stored = readFileSync(path.join(folder, 'topics/.schedules/poll.json'), 'utf8')
  for (const field of SCHEDULE_FIELDS) assert.ok(stored.includes(field), field)
}

export async function checkScheduleIds(folder: string): Promise<void> {
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder)
  await assertOverlappingSchedule(nsqd)
}
