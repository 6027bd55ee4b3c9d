// Two segments that overlap, because a kill has interrupted a split on a full disk.

import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import path from 'node:path'

import {
  createChannel,
  deferredBodies,
  drain,
  handle,
  post,
  range,
  startNsqd,
  TEN_YEARS_MS,
  THIS_CHECKOUT,
  untilKilled,
} from '../scenario.ts'

const ONE_SEGMENT = '--max-bytes-per-file=131072'
const BODIES = range(0, 80).map((id) => JSON.stringify({ id, note: 'x'.repeat(1_000) }))

const isDeferred = (id: number): boolean => id % 4 === 3

export async function writeSplitSegments(release: string, folder: string): Promise<void> {
  await using nsqd = await startNsqd(release, folder, [ONE_SEGMENT])
  await createChannel(nsqd, 'orders', 'billing')
  await post(nsqd, '/mpub?topic=orders', BODIES.join('\n'))
  await handle(nsqd, 'orders', BODIES.length, (message, id) => {
    if (isDeferred(id)) message.requeue(TEN_YEARS_MS, { backoff: false })
  })
  await nsqd.stop()
  const killing = `--import=${new URL('../kill-during-split.js', import.meta.url).href}`
  await using full = await startNsqd(
    release,
    folder,
    [ONE_SEGMENT, '--disk-reserve=1048576'],
    [killing],
  )
  await untilKilled(full)
  const files = readdirSync(path.join(folder, 'topics/orders'))
  assert.equal(files.filter((file) => file.endsWith('.log')).length, 2, files.join())
}

export async function checkSplitSegments(folder: string): Promise<void> {
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder, [ONE_SEGMENT])
  assert.deepEqual(
    (await deferredBodies(nsqd, 'orders', 'billing')).toSorted(),
    BODIES.filter((_, id) => isDeferred(id)).toSorted(),
  )
  await post(nsqd, '/pub?topic=orders', 'next')
  assert.deepEqual(await drain(nsqd, 'orders', 'billing'), ['next'])
}
