// The interrupted runs of a job, which a checkpoint keeps among its leases.

import assert from 'node:assert/strict'

import { type DaemonProcess, until } from '@tsq/testing'

import {
  channelStats,
  createChannel,
  getJson,
  post,
  setSettings,
  startNsqd,
  THIS_CHECKOUT,
} from '../scenario.ts'
import { billingOf, receive } from './http-consumer.ts'
import { connectHolder, TRACKED } from './leases.ts'

const TOPIC = 'interrupted'

async function interruptionsOf(nsqd: DaemonProcess): Promise<number | undefined> {
  const url = `/message?${billingOf(TOPIC)}&publish_id=job`
  return (await getJson<{ channels: { interruptions?: number }[] }>(nsqd, url)).channels[0]!
    .interruptions
}

export async function writeInterruptions(release: string, folder: string): Promise<void> {
  await using nsqd = await startNsqd(release, folder)
  await createChannel(nsqd, TOPIC, 'billing')
  await setSettings(nsqd, `topic=${TOPIC}`, { ...TRACKED, max_attempts: 3 })
  await post(nsqd, `/pub?topic=${TOPIC}&id=job`, 'suspect')
  for (const run of [1, 2]) {
    const holder = { lease_holder: String(run).repeat(16), lease_connection: 1, lease_grace: 1_000 }
    const worker = connectHolder(nsqd, holder, `SUB ${TOPIC} billing\nRDY 1\n`)
    await until(
      'the job runs',
      async () => (await channelStats(nsqd, TOPIC, 'billing'))?.in_flight_count === 1,
    ).finally(() => worker.destroy())
    await until('its worker is lost', async () => (await interruptionsOf(nsqd)) === run)
  }
  await nsqd.stop()
}

export async function checkInterruptions(folder: string): Promise<void> {
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder)
  assert.equal(await interruptionsOf(nsqd), 2)
  const { body, attempts } = await receive(nsqd, TOPIC)
  assert.deepEqual([body, attempts], ['suspect', 1])
}
