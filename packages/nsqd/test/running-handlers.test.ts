import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { Client } from '@tsq/testing'

import type { NsqdOptions } from '../src/options/options.ts'
import { call, post } from './support/http.ts'
import { runNsqd } from './support/nsqd.ts'

async function withMessageInFlight(
  t: TestContext,
  orderBy: string,
  options: Partial<NsqdOptions> = {},
) {
  const nsqd = await runNsqd(t, options)
  await post(nsqd, '/topic/create?topic=t')
  const topic = nsqd.broker.find('t')!
  topic.changeSettings({ order_by: orderBy })
  const consumer = await Client.open(nsqd.tcpAddress)
  await consumer.subscribe('t', 'c', 5)
  await post(nsqd, '/pub?topic=t', '{"key":1}')
  const [message] = await consumer.take(1)
  return { nsqd, consumer, message: message!, channel: [...topic.channels.values()][0]! }
}

test('a shutdown lets the handlers of an ordered channel finish, and starts no others', async (t) => {
  const { nsqd, consumer, message, channel } = await withMessageInFlight(t, 'json:/key')
  assert.equal(nsqd.closeGraceMs, 20_000)
  const closed = nsqd.close()
  await post(nsqd, '/pub?topic=t', '{"key":2}')
  assert.equal((await call(nsqd.httpAddress, 'GET', '/ready')).status, 503)
  assert.equal(channel.own.inFlightCount, 1)
  consumer.finish(message)
  await closed
  assert.equal(channel.stats().depth, 1)
})

test('a shutdown waits no longer than --shutdown-grace', async (t) => {
  const { nsqd, channel } = await withMessageInFlight(t, 'json:/key', { shutdownGraceMs: 50 })
  assert.equal(nsqd.closeGraceMs, 50)
  await nsqd.close()
  assert.equal(channel.stats().depth, 1)
})

test('a shutdown does not wait for a plain channel', async (t) => {
  const { nsqd, channel } = await withMessageInFlight(t, 'off')
  assert.equal(nsqd.closeGraceMs, 0)
  await nsqd.close()
  assert.equal(channel.stats().depth, 1)
})
