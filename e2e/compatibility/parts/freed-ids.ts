// Ids that an empty has freed, a reused id, and a replacement whose target only its `##supersedes` header names.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { Producer } from '@tsq/client'

import { createChannel, drain, post, setSettings, startNsqd, THIS_CHECKOUT } from '../scenario.ts'
import { clockAfter, recordTime } from './clock.ts'
import { billingOf, finishNext, receive, respond, untilDead } from './http-consumer.ts'
import { TRACKED } from './leases.ts'

const CHANNEL = billingOf('jobs')

export async function writeFreedIds(release: string, folder: string): Promise<void> {
  await using first = await startNsqd(release, folder)
  await createChannel(first, 'jobs', 'billing')
  await setSettings(first, 'topic=jobs', { ...TRACKED, dedupe_for: '1d' })
  for (const id of ['finished', 'reused']) {
    await post(first, `/pub?topic=jobs&id=${id}`, id)
    await finishNext(first, 'jobs')
  }
  await post(first, '/pub?topic=jobs&id=emptied', 'emptied')
  await post(first, `/channel/empty?${CHANNEL}`)
  await post(first, '/pub?topic=jobs&id=returned', 'returned')
  await respond(first, 'reject', await receive(first, 'jobs'))
  await untilDead(first, 'jobs', ['returned'])
  await post(first, `/dead/return?${CHANNEL}`)
  await first.stop()
  const checkpoint = path.join(folder, 'topics/jobs/billing.channel')
  const earlier = readFileSync(checkpoint)

  await using second = await startNsqd(release, folder)
  // Without the header, a start never takes a returned dead letter for the replaced message.
  await post(second, '/message/replace?topic=jobs&publish_id=returned', '{"body":"successor"}')
  {
    await using producer = new Producer({ nsqd: second.tcpAddress })
    await producer.publish('jobs', 'second use', { id: 'reused', headers: { '##reuse': 'true' } })
  }
  await second.stop()
  // As if the later checkpoints were lost, so that only the log says what was replaced.
  writeFileSync(checkpoint, earlier)
  recordTime(folder)
}

export async function checkFreedIds(folder: string): Promise<void> {
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder, [], [clockAfter(folder, 60_000)])
  await using producer = new Producer({ nsqd: nsqd.tcpAddress })
  // A reused id is taken while its latest job is pending.
  await producer.publish('jobs', 'third use', { id: 'reused', headers: { '##reuse': 'true' } })
  for (const id of ['finished', 'emptied'])
    await post(nsqd, `/pub?topic=jobs&id=${id}&skip_if_taken=true`, `${id} again`)
  assert.deepEqual(await drain(nsqd, 'jobs', 'billing', 3), [
    'successor',
    'second use',
    'emptied again',
  ])
}
