// The ids that a topic remembers by default, of a numbered batch and of a single message. Also an id of two fields, and a
// topic's level of durability.

import assert from 'node:assert/strict'

import { batchIdOf, numberedIdOf } from '@tsq/protocol'
import { batch, Client } from '@tsq/testing'

import {
  createChannel,
  drain,
  getJson,
  post,
  setSettings,
  startNsqd,
  THIS_CHECKOUT,
} from '../scenario.ts'
import { clockAfter, recordTime } from './clock.ts'

const BATCH_ID = batchIdOf('0123456789abcdef01')
const BATCH = ['first', 'second', 'third']
const SETTINGS = { dedupe_by: 'json:/source,json:/id', durability: 'synced' }
const eventOf = (source: string, id: string): string => JSON.stringify({ source, id })

export async function writeDefaultIds(release: string, folder: string): Promise<void> {
  await using nsqd = await startNsqd(release, folder)
  await createChannel(nsqd, 'plain', 'billing')
  const client = await Client.open(nsqd.tcpAddress)
  await client.request('IDENTIFY', '{"feature_negotiation":true,"numbered_batches":true}')
  assert.equal(await client.request(`MPUB plain ${BATCH_ID}`, batch(BATCH)), 'OK')
  client.close()
  await post(nsqd, '/pub?topic=plain&id=7', 'single')

  await createChannel(nsqd, 'events', 'billing')
  await setSettings(nsqd, 'topic=events', SETTINGS)
  await post(nsqd, '/pub?topic=events', eventOf('shop,1', '7'))
  await nsqd.stop()
  recordTime(folder)
}

export async function checkDefaultIds(folder: string): Promise<void> {
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder, [], [clockAfter(folder, 60_000)])
  await post(nsqd, '/pub?topic=plain&id=7', 'single')
  await assert.rejects(post(nsqd, '/pub?topic=plain&id=7', 'other'), /ID_TAKEN/)
  for (const id of BATCH.map((_, index) => numberedIdOf(BATCH_ID, index)))
    await post(nsqd, `/pub?topic=plain&id=${id}`, 'repeated')
  await post(nsqd, `/pub?topic=plain&id=${numberedIdOf(BATCH_ID, BATCH.length)}`, 'new')
  const messages = [...BATCH, 'single', 'new']
  assert.deepEqual(await drain(nsqd, 'plain', 'billing', messages.length), messages)

  const { own } = await getJson<{ own: object }>(nsqd, '/topic/settings?topic=events')
  assert.deepEqual(own, SETTINGS)
  const events = [eventOf('shop,1', '7'), eventOf('shop', '1,7')]
  for (const event of events) await post(nsqd, '/pub?topic=events', event)
  assert.deepEqual(await drain(nsqd, 'events', 'billing', events.length), events)
}
