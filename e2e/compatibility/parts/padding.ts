// A log that was extended ahead of a lone synced publisher, and killed before it could remove that padding.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'

import {
  createChannel,
  drain,
  killBeforeWriting,
  post,
  startNsqd,
  THIS_CHECKOUT,
  tsq,
  untilKilled,
} from '../scenario.ts'

const TOPIC = 'invoices'
const BODIES = Array.from({ length: 100 }, (_, i) => `invoice ${i}`)
const PADDING = Buffer.alloc(64, 0xfe)

export async function writePadding(release: string, folder: string): Promise<void> {
  const flags = ['--ack-after=fsync', '--max-bytes-per-file=16384']
  await using nsqd = await startNsqd(release, folder, flags, [killBeforeWriting(/never stored/)])
  await createChannel(nsqd, TOPIC, 'billing')
  for (const body of BODIES) await post(nsqd, `/pub?topic=${TOPIC}`, body)
  await assert.rejects(nsqd.post(`/pub?topic=${TOPIC}`, 'never stored'))
  await untilKilled(nsqd)
  const topic = path.join(folder, 'topics', TOPIC)
  const segments = readdirSync(topic).filter((file) => file.endsWith('.log'))
  const newest = readFileSync(path.join(topic, segments.toSorted().at(-1)!))
  assert.deepEqual(newest.subarray(-PADDING.length), PADDING, 'the log ends in padding')
}

export async function checkPadding(folder: string): Promise<void> {
  tsq(THIS_CHECKOUT, ['check', folder])
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder)
  await post(nsqd, `/pub?topic=${TOPIC}`, 'after the restart')
  assert.deepEqual(await drain(nsqd, TOPIC, 'billing'), [...BODIES, 'after the restart'])
}
