// A parent that waits, with one child that has a result and one that has not run.

import assert from 'node:assert/strict'

import type { JobAnswer } from '@tsq/protocol'
import type { DaemonProcess } from '@tsq/testing'

import { createChannel, setSettings, startNsqd, THIS_CHECKOUT } from '../scenario.ts'
import { clockAfter, recordTime } from './clock.ts'
import { finishNext, receive } from './http-consumer.ts'
import { TRACKED } from './leases.ts'

async function call(nsqd: DaemonProcess, fields: object): Promise<JobAnswer> {
  const calls = [{ topic: 'jobs', channel: 'billing', id: 'doc', ...fields }]
  return JSON.parse(await nsqd.requestOk('POST', '/calls', JSON.stringify({ calls }))).replies[0]
}

export async function writeChildren(release: string, folder: string): Promise<void> {
  await using nsqd = await startNsqd(release, folder)
  await createChannel(nsqd, 'jobs', 'billing')
  await setSettings(nsqd, 'topic=jobs', { ...TRACKED, keep_results: true })
  await call(nsqd, { op: 'add', body: 'merge', children: [{ body: 'one' }, { body: 'two' }] })
  const tokens = [{ token: (await receive(nsqd, 'jobs')).token, result_json: '1' }]
  await nsqd.requestOk('POST', '/finish', JSON.stringify({ tokens }))
  await nsqd.end('SIGKILL')
  recordTime(folder)
}

export async function checkChildren(folder: string): Promise<void> {
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder, [], [clockAfter(folder, 60_000)])
  const { job, page } = await call(nsqd, { op: 'children' })
  assert.deepEqual([job!.state, job!.children], ['delayed', { total: 2, ended: 1 }])
  assert.deepEqual(
    page!.jobs.map(({ body, parent, state, result_json: result }) => [body, parent, state, result]),
    [
      ['one', 'doc', 'finished', '1'],
      ['two', 'doc', 'waiting', undefined],
    ],
  )
  assert.equal(await finishNext(nsqd, 'jobs'), 'two')
  assert.equal(await finishNext(nsqd, 'jobs'), 'merge')
}
