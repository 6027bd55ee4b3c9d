// Tracked ids with replacements and tombstones, a declaration, the revision of an unlisted topic, and a used quota.

import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { Consumer } from '@tsq/client'
import { type DaemonProcess, until } from '@tsq/testing'

import {
  channelStats,
  createChannel,
  deferredBodies,
  drain,
  getJson,
  post,
  setSettings,
  startNsqd,
  TEN_YEARS_MS,
  THIS_CHECKOUT,
} from '../scenario.ts'
import { clockAt } from './clock.ts'

const CHANNEL = 'topic=jobs&channel=billing'
const DECLARED = {
  dedupe_by: 'id',
  track_ids: 'yes',
  max_tracked_ids: 5_000,
  max_delay: '3650d',
  max_run_time: '2h',
  retry: '1s..10m',
  retry_jitter: 0.25,
  force_retry: 'yes',
  finish_on_shutdown: 'yes',
  when_expired: 'dead_letter',
  max_reported_attempts: 5,
  max_attempts: 7,
}
const BY_OPERATOR = { max_attempts: 9 }

async function declare(nsqd: DaemonProcess, settings: object, schedules: object): Promise<void> {
  await nsqd.requestOk(
    'PUT',
    `/channel/declare?${CHANNEL}`,
    JSON.stringify({ settings, schedules }),
  )
}

async function assertSettings(nsqd: DaemonProcess, expected: object): Promise<void> {
  const settings = {}
  for (const scope of ['topic=jobs', CHANNEL]) {
    Object.assign(
      settings,
      (await getJson<{ settings: object }>(nsqd, `/topic/settings?${scope}`)).settings,
    )
  }
  assert.deepEqual(settings, { ...settings, ...expected })
}

export async function writeDeclaration(nsqd: DaemonProcess, more: object = {}): Promise<void> {
  await declare(nsqd, { ...DECLARED, ...more }, { leap: { body: 'leap', cron: '0 0 29 2 *' } })
  await post(nsqd, '/schedule/pause?name=leap')
  await setSettings(nsqd, CHANNEL, BY_OPERATOR)
}

/** Only the stored record tells the next declaration which values and schedules are its own. */
export async function assertDeclaration(nsqd: DaemonProcess): Promise<void> {
  await assertSettings(nsqd, { ...DECLARED, ...BY_OPERATOR })
  const find = JSON.stringify({ calls: [{ op: 'find_schedule', topic: 'jobs', id: 'leap' }] })
  await until("the schedule is in its queue's log", async () => {
    const { schedule } = JSON.parse(await nsqd.requestOk('POST', '/calls', find)).replies[0]
    return schedule?.declared === true && schedule.paused === true
  })
  await nsqd.requestOk('GET', '/schedule?name=leap')
  const changed = { max_tracked_ids: 6_000, retry_jitter: 0.5, max_attempts: 8 }
  await declare(nsqd, changed, {})
  await assertSettings(nsqd, { ...DECLARED, ...changed, ...BY_OPERATOR })
  assert.equal((await nsqd.request('GET', '/schedule?name=leap')).status, 404)
}

export async function writeTrackedIds(nsqd: DaemonProcess): Promise<void> {
  const deferred = `topic=jobs&defer=${TEN_YEARS_MS}`
  for (const id of ['kept', 'replaced', 'cancelled'])
    await post(nsqd, `/pub?${deferred}&id=${id}`, id)
  const messageId = await nsqd.requestOk('POST', `/pub?${deferred}&id=removed&answer=id`, 'removed')
  await post(nsqd, `/message/replace?${deferred}&publish_id=replaced`, '{"body":"successor"}')
  await post(nsqd, '/message/cancel?topic=jobs&publish_id=cancelled')
  await post(nsqd, `/message/cancel?topic=jobs&id=${messageId}`)
}

export async function assertTrackedIds(nsqd: DaemonProcess): Promise<void> {
  // Pending ids are taken, and cancelled ones are free.
  for (const id of ['kept', 'replaced', 'cancelled', 'removed'])
    await post(nsqd, `/pub?topic=jobs&id=${id}&skip_if_taken=true`, `${id} again`)
  assert.deepEqual(await drain(nsqd, 'jobs', 'billing', 2), ['cancelled again', 'removed again'])
  assert.deepEqual(await deferredBodies(nsqd, 'jobs', 'billing'), ['kept', 'successor'])
  await post(nsqd, '/message/cancel?topic=jobs&publish_id=replaced')
  assert.deepEqual(await deferredBodies(nsqd, 'jobs', 'billing'), ['kept'])
}

/** When the quota was last used, in Unix milliseconds. */
function quotaUsedMs(folder: string): number | undefined {
  const text = readFileSync(path.join(folder, 'topics/limited/topic.json'), 'utf8')
  return (JSON.parse(text) as { quotas?: { usage: number[][] }[] }).quotas?.[0]?.usage[0]?.[0]
}

export async function writeJobs(release: string, folder: string): Promise<void> {
  await using nsqd = await startNsqd(release, folder)
  await writeDeclaration(nsqd)
  const checkpoint = path.join(folder, 'topics/jobs/billing.channel')
  await until('the channel has a checkpoint', () => existsSync(checkpoint))
  const earlier = readFileSync(checkpoint)
  await writeTrackedIds(nsqd)
  for (const attempts of [2, 3])
    await setSettings(nsqd, 'topic=spare&unlisted=true', { max_attempts: attempts })
  await createChannel(nsqd, 'limited', 'billing')
  await setSettings(nsqd, 'topic=limited&channel=billing', { rate: '2/h' })
  await post(nsqd, '/pub?topic=limited', 'counted')
  await drain(nsqd, 'limited', 'billing')
  await nsqd.stop()
  assert.ok(quotaUsedMs(folder) !== undefined, 'topic.json has the quota')
  // As if the later checkpoints were lost, so that only the log says what was replaced and cancelled.
  writeFileSync(checkpoint, earlier)
}

export async function checkJobs(folder: string): Promise<void> {
  // A quota lasts a day at most, so nsqd's clock is set back to when it was used.
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder, [], [clockAt(quotaUsedMs(folder)!)])
  await assertTrackedIds(nsqd)
  await assertDeclaration(nsqd)
  const copy = await getJson<object>(nsqd, '/topic/settings/copy?topic=spare')
  assert.deepEqual(copy, { ...copy, revision: 2, unlisted: true, topic: { max_attempts: 3 } })

  await post(nsqd, '/mpub?topic=limited', 'within\nbeyond')
  await using consumer = new Consumer({
    topic: 'limited',
    channel: 'billing',
    nsqd: nsqd.tcpAddress,
  })
  const received: string[] = []
  consumer.run((message) => void received.push(message.text()))
  await until(
    'the rest of the quota is used',
    async () =>
      received.length > 0 &&
      (await channelStats(nsqd, 'limited', 'billing'))?.in_flight_count === 0,
  )
  assert.equal((await channelStats(nsqd, 'limited', 'billing'))?.depth, 1)
  assert.deepEqual(received, ['within'])
}
