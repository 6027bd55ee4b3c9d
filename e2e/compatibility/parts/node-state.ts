// The version that has declared each setting, the saved warnings, and a backup that names a loss.

import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import path from 'node:path'

import { type DaemonProcess, TempFolder } from '@tsq/testing'

import { createChannel, getJson, ORDERS, post, startNsqd, THIS_CHECKOUT, tsq } from '../scenario.ts'
import { clockAfter, recordTime } from './clock.ts'
import { billingOf } from './http-consumer.ts'

const CHANNEL = billingOf('declared')
const BACKUP = 'incomplete.tsqbackup'
const SEGMENT = '0000000000000001.log'

async function declare(nsqd: DaemonProcess, version: number, settings: object): Promise<void> {
  await nsqd.requestOk('PUT', `/channel/declare?${CHANNEL}`, JSON.stringify({ version, settings }))
}

function namesLoss({ status, stdout, stderr }: Record<string, unknown>): boolean {
  return status === 1 && [stdout, stderr].join().includes(SEGMENT)
}

export async function writeNodeState(release: string, folder: string): Promise<void> {
  using damaged = new TempFolder('fixture')
  await using other = await startNsqd(release, damaged.path)
  await createChannel(other, 'orders', 'billing')
  for (const body of ORDERS) await post(other, '/pub?topic=orders', body)
  await other.stop()
  rmSync(damaged.at(`topics/orders/${SEGMENT}`))
  assert.throws(() => tsq(release, ['backup', damaged.path, path.join(folder, BACKUP)]), namesLoss)

  await using nsqd = await startNsqd(release, folder)
  await declare(nsqd, 1, { rate: 1 })
  await declare(nsqd, 9, { max_attempts: 9 })
  await post(nsqd, '/pub?topic=declared&tcp_nodelay=1', 'its unknown parameter is logged')
  await nsqd.stop()
  recordTime(folder)
}

export async function checkNodeState(folder: string): Promise<void> {
  using restored = new TempFolder('compatibility')
  assert.throws(
    () => tsq(THIS_CHECKOUT, ['restore', path.join(folder, BACKUP), restored.path]),
    namesLoss,
  )

  await using nsqd = await startNsqd(THIS_CHECKOUT, folder, [], [clockAfter(folder, 1_000)])
  const { node } = await getJson<{ node: { logged: { text: string; before_restart?: true }[] } }>(
    nsqd,
    '/stats?format=json',
  )
  assert.ok(node.logged.some((line) => line.before_restart && line.text.includes('delay')))

  await declare(nsqd, 2, { rate: 2, max_attempts: 2 })
  const { settings } = await getJson<{ settings: object }>(nsqd, `/topic/settings?${CHANNEL}`)
  assert.deepEqual(settings, { ...settings, rate: 2, max_attempts: 9 })
}
