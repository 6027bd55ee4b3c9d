// Results in finished records, a stop in a checkpoint, and the change record with that stop's token.

import assert from 'node:assert/strict'

import type { JobAnswer } from '@tsq/protocol'
import type { DaemonProcess } from '@tsq/testing'

import { createChannel, post, setSettings, startNsqd, THIS_CHECKOUT } from '../scenario.ts'
import { clockAfter, recordTime } from './clock.ts'
import { poll, receive, respond } from './http-consumer.ts'
import { TRACKED } from './leases.ts'

/** What the worker reports of each job, which `find` shows again. A job's body is its id. */
const REPORTS = {
  value: { result_json: '{"größe":"✓"}' },
  empty: { result_json: '' },
  failed: { result_error: 'too large' },
  none: {},
}
const STOP = { op: 'cancel', id: 'stopped', running: true, token: 'token of the stop' }

async function call(nsqd: DaemonProcess, fields: object): Promise<JobAnswer> {
  const calls = [{ topic: 'jobs', channel: 'billing', ...fields }]
  return JSON.parse(await nsqd.requestOk('POST', '/calls', JSON.stringify({ calls }))).replies[0]
}

export async function writeResults(release: string, folder: string): Promise<void> {
  await using nsqd = await startNsqd(release, folder)
  await createChannel(nsqd, 'jobs', 'billing')
  await setSettings(nsqd, 'topic=jobs', { ...TRACKED, dedupe_for: '1d', keep_results: true })
  for (const [id, report] of Object.entries(REPORTS)) {
    await post(nsqd, `/pub?topic=jobs&id=${id}`, id)
    const { token } = await receive(nsqd, 'jobs')
    const tokens = [id === 'none' ? token : { token, ...report }]
    await nsqd.requestOk('POST', '/finish', JSON.stringify({ tokens }))
  }
  await post(nsqd, '/pub?topic=jobs&id=stopped', 'stopped')
  const { token } = await receive(nsqd, 'jobs')
  // The check needs the token to end the run.
  await post(nsqd, '/pub?topic=jobs&id=token&defer=3000000', token)
  assert.equal((await call(nsqd, STOP)).result, 'stopping')
  await nsqd.end('SIGKILL')
  recordTime(folder)
}

export async function checkResults(folder: string): Promise<void> {
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder, [], [clockAfter(folder, 60_000)])
  const find = async (id: string) => (await call(nsqd, { op: 'find', id, max_bytes: 1_000 })).job!
  for (const [id, report] of Object.entries(REPORTS)) {
    const { body, result_json, result_error } = await find(id)
    const expected = { body: id, result_json: undefined, result_error: undefined, ...report }
    assert.deepEqual({ body, result_json, result_error }, expected)
  }
  assert.equal((await find('stopped')).stopping, true)
  await respond(nsqd, 'requeue', { token: (await find('token')).body! })
  assert.equal(await poll(nsqd, 'jobs'), undefined)
  assert.equal((await find('stopped')).state, 'cancelled')
  assert.equal((await call(nsqd, STOP)).result, 'stopping')
}
