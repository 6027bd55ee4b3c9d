// Responses that nsqd has confirmed right before a kill. Only a frame of changes has them.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import path from 'node:path'

import type { DaemonProcess } from '@tsq/testing'

import { createChannel, peek, post, startNsqd, TEN_YEARS_MS, THIS_CHECKOUT } from '../scenario.ts'
import { finishNext, poll, receive, respond, untilDead } from './http-consumer.ts'

export const CONFIRMED = 'confirmed'

export async function confirmResponses(nsqd: DaemonProcess): Promise<void> {
  await post(nsqd, `/mpub?topic=${CONFIRMED}`, 'retried\nrejected\nfinished\nwaiting')
  const { token } = await receive(nsqd, CONFIRMED)
  await post(nsqd, `/requeue?token=${token}&delay=${TEN_YEARS_MS}ms`)
  await respond(nsqd, 'reject', await receive(nsqd, CONFIRMED))
  assert.equal(await finishNext(nsqd, CONFIRMED), 'finished')
}

export async function assertConfirmed(nsqd: DaemonProcess): Promise<void> {
  assert.equal(await finishNext(nsqd, CONFIRMED), 'waiting')
  assert.equal(await poll(nsqd, CONFIRMED), undefined)
  const deferred = await peek(nsqd, CONFIRMED, 'billing', 'deferred')
  assert.deepEqual(
    deferred.map(({ body, attempts }) => [body, attempts]),
    [['retried', 1]],
  )
  await untilDead(nsqd, CONFIRMED, ['rejected'])
}

export async function writeConfirmations(release: string, folder: string): Promise<void> {
  await using nsqd = await startNsqd(release, folder)
  await createChannel(nsqd, CONFIRMED, 'billing')
  await confirmResponses(nsqd)
  await nsqd.end('SIGKILL')
  const checkpoint = path.join(folder, 'topics', CONFIRMED, 'billing.channel')
  assert.equal(readFileSync(checkpoint, 'latin1').slice(0, 8), 'TSQC0002')
}

export async function checkConfirmations(folder: string): Promise<void> {
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder)
  await assertConfirmed(nsqd)
}
