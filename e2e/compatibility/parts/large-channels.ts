// Checkpoints of format 2: channels that list more than 1,024 messages, saved whole and then as changes.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import path from 'node:path'

import { type DaemonProcess, until } from '@tsq/testing'

import {
  channelStats,
  createChannel,
  drain,
  handle,
  peek,
  post,
  range,
  setSettings,
  startNsqd,
  TEN_YEARS_MS,
  THIS_CHECKOUT,
  tsq,
} from '../scenario.ts'

export const FRAME_MAGIC = 'TSQC0002'
const IDS = range(0, 1_040)
const FINISHED_ID = 1
/** Only a frame of changes says that these are settled. */
const CANCELLED_IDS = [2, 20]
const DEFERRED_IDS = IDS.filter((id) => id !== FINISHED_ID && !CANCELLED_IDS.includes(id))
const NINE_YEARS_MS = TEN_YEARS_MS * 0.9

const bodyOf = (id: number): string => JSON.stringify({ id })

async function cancel(nsqd: DaemonProcess, topic: string, id: string): Promise<void> {
  await post(nsqd, `/message/cancel?topic=${topic}&id=${id}`)
}

/** The topic `reminders` must have the channel `billing`. Each cancel is saved before it is confirmed. */
export async function fillDeferred(nsqd: DaemonProcess): Promise<void> {
  await post(nsqd, '/mpub?topic=reminders', IDS.map(bodyOf).join('\n'))
  await handle(nsqd, 'reminders', IDS.length, (message, id) => {
    if (id !== FINISHED_ID) message.requeue(TEN_YEARS_MS, { backoff: false })
  })
  const deferred = await peek(nsqd, 'reminders', 'billing', 'deferred')
  for (const id of CANCELLED_IDS) {
    await cancel(nsqd, 'reminders', deferred.find(({ body }) => body === bodyOf(id))!.id)
  }
  const waiting = { method: 'POST', headers: { 'x-nsqext-##key': 'ann' }, body: 'waiting' }
  assert.ok((await fetch(`http://${nsqd.httpAddress}/pub?topic=reminders`, waiting)).ok)
}

export async function assertDeferred(nsqd: DaemonProcess): Promise<void> {
  assert.deepEqual(await drain(nsqd, 'reminders', 'billing'), ['annwaiting'])
  const stats = await channelStats(nsqd, 'reminders', 'billing')
  assert.equal(stats?.deferred_count, DEFERRED_IDS.length)
  const deferred = await peek(nsqd, 'reminders', 'billing', 'deferred')
  assert.equal(new Set(deferred.map(({ body }) => body)).size, 100)
  const expected = new Set(DEFERRED_IDS.map(bodyOf))
  for (const { body, attempts, due, timestamp_ns: publishedNs } of deferred) {
    assert.ok(expected.has(body), body)
    assert.equal(attempts, 1)
    assert.ok(due! - Number(publishedNs) / 1e6 > NINE_YEARS_MS, `due at ${due}`)
  }
}

const heldBodyOf = (id: number): string => JSON.stringify({ id, k: 1 })

/** One deferred message holds back all others of its key. */
async function fillHeld(nsqd: DaemonProcess): Promise<void> {
  await setSettings(nsqd, 'topic=ledger', { order_by: 'json:/k' })
  await post(nsqd, '/mpub?topic=ledger', [...IDS.map(heldBodyOf), '{"id":-1,"k":2}'].join('\n'))
  await handle(nsqd, 'ledger', 2, (message, id) => {
    if (id === 0) message.requeue(TEN_YEARS_MS, { backoff: false })
  })
  const waiting = await peek(nsqd, 'ledger', 'billing', 'waiting')
  for (const { id } of waiting.slice(0, 2)) await cancel(nsqd, 'ledger', id)
}

async function assertHeld(nsqd: DaemonProcess): Promise<void> {
  const [first, ...others] = await peek(nsqd, 'ledger', 'billing', 'deferred')
  assert.deepEqual([first?.body, others], [heldBodyOf(0), []])
  await cancel(nsqd, 'ledger', first!.id)
  assert.deepEqual(await drain(nsqd, 'ledger', 'billing'), IDS.slice(3).map(heldBodyOf))
}

/** nsqd is killed, so that its files end with the frames of changes. */
export async function writeLargeChannels(release: string, folder: string): Promise<void> {
  await using nsqd = await startNsqd(release, folder, ['--max-bytes-per-file=1048576'])
  for (const [topic, fill] of Object.entries({ reminders: fillDeferred, ledger: fillHeld })) {
    await createChannel(nsqd, topic, 'billing')
    await fill(nsqd)
    const file = path.join(folder, 'topics', topic, 'billing.channel')
    const frames = (): number => readFileSync(file, 'latin1').split(FRAME_MAGIC).length - 1
    await until(`${topic} has a frame of changes`, () => frames() >= 2)
  }
}

export async function checkLargeChannels(folder: string): Promise<void> {
  tsq(THIS_CHECKOUT, ['check', folder])
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder)
  await assertDeferred(nsqd)
  await assertHeld(nsqd)
}
