import assert from 'node:assert/strict'
import { test } from 'node:test'

import { hashPassword } from '@tsq/daemon'
import type { ChannelName, TopicName } from '@tsq/protocol'
import { until } from '@tsq/testing'

import { EventBus } from '../../src/index.ts'
import { startNsqd } from '../support/tsq.ts'

test('subscribe_only lets a consumer declare its channel again after a deletion', async (t) => {
  const authorizations = [{ topic: 'shop', channels: ['mail'], permissions: ['subscribe_only'] }]
  const users = [{ name: 'app', password_hash: await hashPassword('pw'), authorizations }]
  const nsqd = await startNsqd(t, 1, { users, httpAuth: true })
  const topic = nsqd.broker.topic('shop' as TopicName)
  const mail = () => topic.channels.get('mail' as ChannelName)
  await using bus = new EventBus({
    connection: { address: nsqd.httpAddress, authSecret: 'app:pw' },
  })
  const errors: string[] = []
  bus.on('error', ({ message }) => errors.push(message))
  const consumer = bus.consume('shop', 'mail', () => {})
  await until('it consumes', () => consumer.isConnected)
  const first = mail()
  topic.deleteChannel('mail' as ChannelName)
  await until('it is back', () => mail() !== first && mail()?.settings.maxAttempts === 5, {
    timeoutMs: 30_000,
  })
  assert.doesNotMatch(errors.join('\n'), /UNAUTHORIZED/)
})
