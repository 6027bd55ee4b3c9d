// The field `removals` of topic.json: what a replay leaves out, and which ids are free.

import assert from 'node:assert/strict'

import {
  assertStored,
  createChannel,
  drain,
  post,
  setSettings,
  startNsqd,
  THIS_CHECKOUT,
} from '../scenario.ts'
import { clockAfter, recordTime } from './clock.ts'
import { billingOf } from './http-consumer.ts'
import { TRACKED } from './leases.ts'

export async function writeRemovals(release: string, folder: string): Promise<void> {
  await using nsqd = await startNsqd(release, folder)
  await createChannel(nsqd, 'jobs', 'billing')
  await setSettings(nsqd, 'topic=jobs', { ...TRACKED, dedupe_for: '1d', retain_for: '3650d' })
  for (const id of ['kept', 'cancelled', 'replaced'])
    await post(nsqd, `/pub?topic=jobs&id=${id}`, id)
  await post(nsqd, '/message/cancel?topic=jobs&publish_id=cancelled')
  await post(nsqd, '/message/replace?topic=jobs&publish_id=replaced', '{"body":"successor"}')
  await nsqd.stop()
  assertStored(folder, 'jobs', 'removals')
  recordTime(folder)
}

export async function checkRemovals(folder: string): Promise<void> {
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder, [], [clockAfter(folder, 60_000)])
  assert.deepEqual(await drain(nsqd, 'jobs', 'billing', 2), ['kept', 'successor'])
  const replay = JSON.parse(
    await nsqd.requestOk('POST', `/channel/seek?${billingOf('jobs')}&to=beginning`),
  )
  assert.equal(replay.messages, 2)
  for (const id of ['kept', 'cancelled'])
    await post(nsqd, `/pub?topic=jobs&id=${id}&skip_if_taken=true`, `${id} again`)
  assert.deepEqual(await drain(nsqd, 'jobs', 'billing', 3), [
    'kept',
    'successor',
    'cancelled again',
  ])
}
