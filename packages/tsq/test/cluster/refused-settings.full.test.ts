import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Admin } from '@tsq/admin/api'
import { REQUIRED, SERVER_DEFAULTS } from '@tsq/admin/queue-settings'

import { NatsWorld } from '../matrix/nats-world.ts'
import { startNsqd } from '../support/tsq.ts'

test('a setting that one node refuses is set on none, and creates no topic', async (t) => {
  const lenient = await startNsqd(t, 1)
  const strict = await startNsqd(t, 2, { maxReqTimeoutMs: 60_000 })
  using admin = new Admin({ nsqd: [lenient.httpAddress, strict.httpAddress] })
  const change = { retry: '1s..30m', ttl: '1s' }
  await assert.rejects(admin.setTopicSettings('t', change), { code: 'INVALID_ARGUMENT' })
  assert.deepEqual((await admin.listTopics()).topics, [])
  await admin.createChannel('t', 'c')
  await assert.rejects(admin.setChannelSettings('t', 'c', change), { code: 'INVALID_ARGUMENT' })
  for (const { own } of (await admin.channelSettings('t', 'c')).nodes) assert.deepEqual(own, {})
})

test('a declaration that the cluster refuses leaves no channel and no version', async (t) => {
  const world = await NatsWorld.start(t, 'partitioned')
  using admin = new Admin({
    nsqd: world.first.address,
    wholeCluster: true,
    requestTimeoutMs: 120_000,
  })
  const declare = (topic: string, settings: object, version = 1) =>
    admin.declare(topic, 'c', {
      settings: { ...REQUIRED, ...settings },
      defaults: SERVER_DEFAULTS,
      version,
    })
  const channelsOf = async (topic: string) =>
    (await admin.listChannels(topic)).channels.map(({ name }) => name)

  await world.must('topic set t partitions=2')
  await assert.rejects(declare('t', { order_by: 'key' }), /was partitioned with order_by=off/)
  assert.deepEqual(await channelsOf('t'), [])

  await declare('t', { rate: 5 })
  await assert.rejects(declare('t', { order_by: 'key', rate: 6 }, 2), /was partitioned/)
  assert.equal((await declare('t', { rate: 7 })).settings['rate'], '7')

  await world.must('channel create u ordered')
  await world.must('channel set u ordered order_by=key')
  const spread = admin.declare('u', 'c', { settings: { partitions: 2 } })
  await assert.rejects(spread, /channel ordered has order_by=key/)
  assert.deepEqual(await channelsOf('u'), ['ordered'])
})
