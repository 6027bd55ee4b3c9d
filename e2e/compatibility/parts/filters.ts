// The settings `filter` and `alert_after`, a channel's former filters, where a late channel began, and a topology file.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import path from 'node:path'

import { type DaemonProcess, TempFolder } from '@tsq/testing'

import {
  assertStored,
  createChannel,
  drain,
  getJson,
  peek,
  post,
  setSettings,
  startNsqd,
  THIS_CHECKOUT,
  tsq,
} from '../scenario.ts'
import { billingOf, finishNext } from './http-consumer.ts'

const CHANNEL = billingOf('events')
const SETTINGS = { filter: 'json:/type in paid,sent', alert_after: '5m' }
const TOPOLOGY = 'topology.toml'

export const event = (type: string): string => JSON.stringify({ type })

async function assertSettings(nsqd: DaemonProcess): Promise<void> {
  assert.deepEqual(
    (await getJson<{ own: unknown }>(nsqd, `/topic/settings?${CHANNEL}`)).own,
    SETTINGS,
  )
}

export async function writeFilters(release: string, folder: string): Promise<void> {
  await using nsqd = await startNsqd(release, folder)
  for (const channel of ['billing', 'all']) await createChannel(nsqd, 'events', channel)
  await setSettings(nsqd, 'topic=events', { retain_for: '3650d' })
  await setSettings(nsqd, CHANNEL, { filter: 'json:/type in paid' })
  await post(nsqd, '/mpub?topic=events', ['sent', 'paid'].map(event).join('\n'))
  await finishNext(nsqd, 'events')
  await setSettings(nsqd, CHANNEL, SETTINGS)
  await createChannel(nsqd, 'events', 'late')
  await post(nsqd, '/mpub?topic=events', ['other', 'sent'].map(event).join('\n'))
  writeFileSync(
    path.join(folder, TOPOLOGY),
    tsq(release, ['export', `--nsqd-http-address=${nsqd.httpAddress}`]),
  )
  await nsqd.stop()
  for (const field of ['filters', 'starts']) assertStored(folder, 'events', field)
}

export async function checkFilters(folder: string): Promise<void> {
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder)
  await assertSettings(nsqd)
  // The first message matches the present filter, but the former one has skipped it.
  const lookups = (await peek(nsqd, 'events', 'all', 'waiting')).map(async ({ id }) =>
    (await nsqd.get(`/message?topic=events&id=${id}`)).includes('"billing"'),
  )
  assert.deepEqual(await Promise.all(lookups), [false, true, false, true])
  const late = await nsqd.post(
    '/channel/create?topic=events&channel=late&from=beginning&dry_run=true&with=settings',
    '{}',
  )
  assert.match(late.text, /CHANNEL_STARTED_LATER/)
  await post(nsqd, '/mpub?topic=events', ['other', 'paid'].map(event).join('\n'))
  assert.deepEqual(await drain(nsqd, 'events', 'billing', 2), ['sent', 'paid'].map(event))

  using empty = new TempFolder('topology')
  await using fresh = await startNsqd(THIS_CHECKOUT, empty.path)
  tsq(THIS_CHECKOUT, [
    'apply',
    path.join(folder, TOPOLOGY),
    `--nsqd-http-address=${fresh.httpAddress}`,
  ])
  await assertSettings(fresh)
}
