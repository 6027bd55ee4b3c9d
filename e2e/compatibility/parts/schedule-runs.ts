// A schedule's run that a kill has interrupted: before its message was stored, and after that but before the schedule knew.
// The run is a manual one of a paused schedule, so the date cannot add another.

import assert from 'node:assert/strict'
import { mkdirSync, readFileSync } from 'node:fs'
import path from 'node:path'

import { type DaemonProcess, until } from '@tsq/testing'

import {
  CLUSTER_WAIT,
  createChannel,
  drain,
  getJson,
  killBeforeWriting,
  post,
  startNsqd,
  THIS_CHECKOUT,
  untilKilled,
} from '../scenario.ts'

const NAME = 'interrupted'
const TOPIC = 'runs'
/** By data path, the write that does not happen. */
export const KILL_POINTS = { claimed: /due \d{13}/, stored: /"runCount": ?1/ }

interface Progress {
  readonly runs: number
  readonly requested: number
  readonly last: string | null
}

/** @param nsqd started with one of the {@link KILL_POINTS}. */
export async function interruptRun(nsqd: DaemonProcess): Promise<void> {
  await createChannel(nsqd, TOPIC, 'billing')
  const definition = JSON.stringify({ body: 'due {{due_ms}}', cron: '0 0 29 2 *' })
  await nsqd.requestOk('PUT', `/schedule?name=${NAME}&topic=${TOPIC}`, definition)
  await post(nsqd, `/schedule/pause?name=${NAME}`)
  await assert.rejects(nsqd.post(`/schedule/run?name=${NAME}`))
  await untilKilled(nsqd)
}

export async function assertRunsOnce(nsqd: DaemonProcess): Promise<void> {
  const progress = (): Promise<Progress> => getJson(nsqd, `/schedule?name=${NAME}`)
  await until('the run ends', async () => (await progress()).requested === 0, CLUSTER_WAIT)
  const { runs, last } = await progress()
  assert.equal(runs, 1)
  assert.deepEqual(await drain(nsqd, TOPIC, 'billing'), [`due ${Date.parse(last!)}`])
}

export async function writeScheduleRuns(release: string, folder: string): Promise<void> {
  for (const [state, pattern] of Object.entries(KILL_POINTS)) {
    const dataPath = path.join(folder, state)
    mkdirSync(dataPath)
    await using nsqd = await startNsqd(release, dataPath, [], [killBeforeWriting(pattern)])
    await interruptRun(nsqd)
    const read = (file: string): string => readFileSync(path.join(dataPath, 'topics', file), 'utf8')
    const { run } = JSON.parse(read(`.schedules/${NAME}.json`)) as { run: { id: string } }
    assert.ok(read(`${TOPIC}/topic.json`).includes(run.id), 'the topic has the mark of the run')
  }
}

export async function checkScheduleRuns(folder: string): Promise<void> {
  for (const state of Object.keys(KILL_POINTS)) {
    await using nsqd = await startNsqd(THIS_CHECKOUT, path.join(folder, state))
    await assertRunsOnce(nsqd)
  }
}
