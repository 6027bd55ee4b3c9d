// The records of calls that have changed a job. Only the log has the promotion and the tokens.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import type { DaemonProcess } from '@tsq/testing'

import {
  createChannel,
  drain,
  post,
  setSettings,
  startNsqd,
  TEN_YEARS_MS,
  THIS_CHECKOUT,
} from '../scenario.ts'
import { clockAfter, recordTime } from './clock.ts'
import { receive, respond, untilDead } from './http-consumer.ts'
import { TRACKED } from './leases.ts'

/** The calls, each with its result. A job's id is the result of the call that changes it. */
const RESULTS = { retry: 'retried', drop: 'dropped', cancel: 'cancelled', promote: 'promoted' }

async function makeCalls(nsqd: DaemonProcess): Promise<void> {
  for (const [op, id] of Object.entries(RESULTS)) {
    const calls = [{ op, topic: 'jobs', channel: 'billing', id, token: `token of ${op}` }]
    const [reply] = JSON.parse(
      await nsqd.requestOk('POST', '/calls', JSON.stringify({ calls })),
    ).replies
    assert.deepEqual([reply.outcome, reply.result], ['done', id])
  }
}

export async function writeChanges(release: string, folder: string): Promise<void> {
  await using first = await startNsqd(release, folder)
  await createChannel(first, 'jobs', 'billing')
  await setSettings(first, 'topic=jobs', { ...TRACKED, dedupe_for: '1d', keep_finished: '1d' })
  for (const id of ['retried', 'dropped']) {
    await post(first, `/pub?topic=jobs&id=${id}`, id)
    await respond(first, 'reject', await receive(first, 'jobs'))
  }
  await untilDead(first, 'jobs', ['retried', 'dropped'])
  for (const id of ['cancelled', 'promoted', 'delayed'])
    await post(first, `/pub?topic=jobs&id=${id}&defer=${TEN_YEARS_MS}`, id)
  await first.stop()
  const checkpoints = ['jobs/billing.channel', 'jobs.billing.dead/kept.channel']
    .map((name) => path.join(folder, 'topics', name))
    .map((file) => ({ file, content: readFileSync(file) }))

  await using second = await startNsqd(release, folder)
  await makeCalls(second)
  await second.end('SIGKILL')
  // As if the kill had come before any later checkpoint.
  for (const { file, content } of checkpoints) writeFileSync(file, content)
  recordTime(folder)
}

export async function checkChanges(folder: string): Promise<void> {
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder, [], [clockAfter(folder, 60_000)])
  // The finished record of the drop names its letter. The other letter goes with the repeated retry.
  await untilDead(nsqd, 'jobs', ['retried'])
  assert.deepEqual((await drain(nsqd, 'jobs', 'billing', 2)).toSorted(), ['promoted', 'retried'])
  await post(nsqd, '/pub?topic=jobs&id=cancelled', 'later job')
  await makeCalls(nsqd)
  await untilDead(nsqd, 'jobs', [])
  assert.deepEqual(await drain(nsqd, 'jobs', 'billing'), ['later job'])
}
