// Messages with a fallback id, which counts only if the body has no id.

import assert from 'node:assert/strict'

import { createChannel, drain, post, setSettings, startNsqd, THIS_CHECKOUT } from '../scenario.ts'
import { clockAfter, recordTime } from './clock.ts'

const urlWithFallbackId = (n: number): string =>
  `/pub?topic=events&id=0000000${n}-0000-8000-8000-000074737100`

export async function writeFallbackIds(release: string, folder: string): Promise<void> {
  await using nsqd = await startNsqd(release, folder)
  await createChannel(nsqd, 'events', 'billing')
  await setSettings(nsqd, 'topic=events', { dedupe_by: 'json:/id', dedupe_for: '1d' })
  await post(nsqd, urlWithFallbackId(1), '{"id":"7"}')
  await post(nsqd, urlWithFallbackId(2), '{}')
  await nsqd.stop()
  recordTime(folder)
}

export async function checkFallbackIds(folder: string): Promise<void> {
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder, [], [clockAfter(folder, 60_000)])
  await post(nsqd, urlWithFallbackId(3), '{"id":7}')
  await post(nsqd, urlWithFallbackId(2), '{"is":"repeated"}')
  await post(nsqd, urlWithFallbackId(1), '{"is":"new"}')
  const expected = ['{"id":"7"}', '{}', '{"is":"new"}']
  assert.deepEqual(await drain(nsqd, 'events', 'billing', expected.length), expected)
}
