// A topic whose order came from one channel. Of the two others, partitioning has turned the
// order off for `audit`, and an operator for `archive`. Only the catalog tells them apart.

import assert from 'node:assert/strict'
import path from 'node:path'

import { type DaemonProcess, NatsCluster } from '@tsq/testing'

import { loadStreams, saveStreams, streamsContain } from '../nats-streams.ts'
import { untilLeading } from '../partitions.ts'
import { createChannel, getJson, setSettings, THIS_CHECKOUT } from '../scenario.ts'
import { addJobs, assertJobs, startNode } from './grown.ts'
import { billingOf } from './http-consumer.ts'
import { TRACKED } from './leases.ts'

const TOPIC = 'ordered'
const OTHER_CHANNELS = ['audit', 'archive']

function ordersOfOthers(nsqd: DaemonProcess): Promise<string[]> {
  const orders = OTHER_CHANNELS.map(async (channel) => {
    const url = `/topic/settings?topic=${TOPIC}&channel=${channel}`
    return (await getJson<{ settings: { order_by: string } }>(nsqd, url)).settings.order_by
  })
  return Promise.all(orders)
}

export async function writeImpliedSettings(
  release: string,
  folder: string,
  natsServer: string,
): Promise<void> {
  await using nats = await NatsCluster.start(natsServer)
  await using nsqd = await startNode(release, folder, nats, 1)
  for (const channel of ['billing', ...OTHER_CHANNELS]) await createChannel(nsqd, TOPIC, channel)
  await setSettings(nsqd, billingOf(TOPIC), { order_by: 'key' })
  await setSettings(nsqd, `topic=${TOPIC}&channel=archive`, { order_by: 'off' })
  for (const partitions of [2, 1])
    await setSettings(nsqd, `topic=${TOPIC}`, { ...TRACKED, partitions })
  await addJobs(nsqd, TOPIC)
  await nsqd.stop()
  const file = path.join(folder, 'streams.json')
  await saveStreams(nats, file)
  assert.ok(streamsContain(file, '"isImplied":true'), 'NATS has isImplied')
}

/** @param folder a copy of the fixture. */
export async function checkImpliedSettings(folder: string, natsServer: string): Promise<void> {
  await using nats = await NatsCluster.start(natsServer)
  await loadStreams(nats, path.join(folder, 'streams.json'))
  await using nsqd = await startNode(THIS_CHECKOUT, folder, nats, 1)
  await untilLeading(nsqd, TOPIC, 1)
  assert.deepEqual(await ordersOfOthers(nsqd), ['off', 'off'])
  await setSettings(nsqd, `topic=${TOPIC}`, { order_by: 'key' })
  assert.deepEqual(await ordersOfOthers(nsqd), ['key', 'off'])
  await assertJobs(nsqd, TOPIC)
}
