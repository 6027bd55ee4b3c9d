// The record of a cancellation that came too late for one channel, and so names that channel.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { Producer } from '@tsq/client'

import { createChannel, drain, post, setSettings, startNsqd, THIS_CHECKOUT } from '../scenario.ts'
import { clockAfter, recordTime } from './clock.ts'
import { billingOf, finishNext, receive, respond } from './http-consumer.ts'
import { loadTokens, saveTokens, TRACKED } from './leases.ts'

export async function writeSparedChannels(release: string, folder: string): Promise<void> {
  const fileOf = (name: string): string => path.join(folder, 'topics/jobs', name)
  await using nsqd = await startNsqd(release, folder)
  for (const channel of ['billing', 'audit']) await createChannel(nsqd, 'jobs', channel)
  await setSettings(nsqd, 'topic=jobs', TRACKED)
  for (const id of ['running', 'kept']) await post(nsqd, `/pub?topic=jobs&id=${id}`, id)
  saveTokens(folder, { running: await receive(nsqd, 'jobs') })
  // Each of these saves the channel before it responds.
  for (const action of ['pause', 'unpause'])
    await post(nsqd, `/channel/${action}?${billingOf('jobs')}`)
  const earlier = ['topic.json', 'billing.channel', 'audit.channel']
    .map(fileOf)
    .map((file) => ({ file, content: readFileSync(file) }))
  await using producer = new Producer({ nsqd: nsqd.tcpAddress })
  await producer.publish('jobs', '-', { id: 'running', headers: { '##cancel': 'true' } })
  await producer.close()
  await nsqd.end('SIGKILL')
  // However late the kill came, only the log may know of the cancellation.
  for (const { file, content } of earlier) writeFileSync(file, content)
  assert.ok(readFileSync(fileOf('0000000000000001.log')).includes('cancelled except billing'))
  recordTime(folder)
}

export async function checkSparedChannels(folder: string): Promise<void> {
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder, [], [clockAfter(folder, 60_000)])
  assert.deepEqual(await drain(nsqd, 'jobs', 'audit'), ['kept'])
  assert.equal(await finishNext(nsqd, 'jobs'), 'kept')
  await respond(nsqd, 'requeue', loadTokens(folder)['running']!)
  const { body, attempts } = await receive(nsqd, 'jobs')
  assert.deepEqual([body, attempts], ['running', 2])
}
