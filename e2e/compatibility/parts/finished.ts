// The records of `keep_finished` with their gap and their last limit, and a dead letter whose id was used again.

import assert from 'node:assert/strict'

import { Producer } from '@tsq/client'
import { type DaemonProcess, until } from '@tsq/testing'

import { createChannel, getJson, post, setSettings, startNsqd, THIS_CHECKOUT } from '../scenario.ts'
import { clockAfter, recordTime } from './clock.ts'
import { billingOf, finishNext, receive, respond, untilDead } from './http-consumer.ts'
import { TRACKED } from './leases.ts'

/** Longer than `dedupe_for` and the limit of the topic `former`, and shorter than that of `jobs`. */
const ELAPSED_MS = 2 * 86_400_000
const JOBS = billingOf('jobs')

interface Found {
  readonly id: string
  readonly channels: readonly { readonly record?: { readonly outcome: string } }[]
}

async function recordsOf(
  nsqd: DaemonProcess,
  topic: string,
): Promise<{ count?: number; missing_until?: number }> {
  return (
    (await getJson<{ records?: object }>(nsqd, `/channel/counts?${billingOf(topic)}`)).records ?? {}
  )
}

export async function writeFinished(release: string, folder: string): Promise<void> {
  await using nsqd = await startNsqd(release, folder)
  for (const [topic, limit] of Object.entries({ jobs: '7d,1000', former: '1d', reused: 'off' })) {
    await createChannel(nsqd, topic, 'billing')
    await setSettings(nsqd, `topic=${topic}`, { ...TRACKED, keep_finished: limit })
    await post(nsqd, `/pub?topic=${topic}&id=completed`, 'completed')
    await finishNext(nsqd, topic)
  }
  for (const id of ['cancelled', 'emptied']) await post(nsqd, `/pub?topic=jobs&id=${id}`, id)
  await post(nsqd, '/message/cancel?topic=jobs&publish_id=cancelled')
  await post(nsqd, `/channel/empty?${JOBS}`)

  await setSettings(nsqd, 'topic=former', { keep_finished: 'off' })
  assert.equal((await recordsOf(nsqd, 'former')).count, 1)

  await post(nsqd, '/pub?topic=reused&id=twice', 'first use')
  await respond(nsqd, 'reject', await receive(nsqd, 'reused'))
  await untilDead(nsqd, 'reused', ['first use'])
  {
    await using producer = new Producer({ nsqd: nsqd.tcpAddress })
    await producer.publish('reused', 'second use', { id: 'twice', headers: { '##reuse': 'true' } })
  }
  await finishNext(nsqd, 'reused')
  await nsqd.stop()
  recordTime(folder)
}

export async function checkFinished(folder: string): Promise<void> {
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder, [], [clockAfter(folder, ELAPSED_MS)])
  const { count, missing_until: gapMs = 0 } = await recordsOf(nsqd, 'jobs')
  assert.deepEqual([count, gapMs > 0], [2, true])
  for (const outcome of ['completed', 'cancelled']) {
    const { id, channels } = await getJson<Found>(nsqd, `/message?${JOBS}&publish_id=${outcome}`)
    assert.equal(channels[0]!.record?.outcome, outcome)
    await post(nsqd, `/message/rerun?${JOBS}&id=${id}`)
    assert.equal(await finishNext(nsqd, 'jobs'), outcome)
  }
  await until('the last limit applies', async () => !(await recordsOf(nsqd, 'former')).count)

  await untilDead(nsqd, 'reused', ['first use'])
  const found = await fetch(
    `http://${nsqd.httpAddress}/message?${billingOf('reused')}&publish_id=twice`,
  )
  assert.match(await found.text(), /MESSAGE_NOT_FOUND|"state":"finished_or_removed"/)
}
