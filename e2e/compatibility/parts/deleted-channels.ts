// A topic with many channels, killed while its latest deletions were recorded only beside `topic.json`.

import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import path from 'node:path'

import { createChannel, drain, getJson, post, startNsqd, THIS_CHECKOUT, tsq } from '../scenario.ts'

const TOPIC = 'events'
const DELETED = ['gone-1', 'gone-2']
const KEPT = Array.from({ length: 70 }, (_, i) => `kept-${i}`)

export async function writeDeletedChannels(release: string, folder: string): Promise<void> {
  await using first = await startNsqd(release, folder)
  for (const channel of [...DELETED, ...KEPT]) await createChannel(first, TOPIC, channel)
  await post(first, `/pub?topic=${TOPIC}`, 'waiting')
  await first.stop()
  await using nsqd = await startNsqd(release, folder)
  for (const channel of DELETED)
    await post(nsqd, `/channel/delete?topic=${TOPIC}&channel=${channel}`)
  await nsqd.end('SIGKILL')
  assert.ok(existsSync(path.join(folder, 'topics', TOPIC, 'deleted-channels')))
}

export async function checkDeletedChannels(folder: string): Promise<void> {
  tsq(THIS_CHECKOUT, ['check', folder])
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder)
  const { topics } = await getJson<{ topics: { channels: { channel_name: string }[] }[] }>(
    nsqd,
    `/stats?format=json&topic=${TOPIC}`,
  )
  assert.deepEqual(new Set(topics[0]!.channels.map((one) => one.channel_name)), new Set(KEPT))
  assert.deepEqual(await drain(nsqd, TOPIC, KEPT[0]!), ['waiting'])
}
