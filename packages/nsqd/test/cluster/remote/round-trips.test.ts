import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Requests } from '@tsq/cluster/testing'

import { consumerOn, stage } from './support.ts'

const ROUNDS = 30

test('a backlog of few keys takes one request each way per round of them', async (t) => {
  const { relay, channel, publish, pass } = await stage({ order_by: 'json:/key' })
  await publish(Array.from({ length: ROUNDS }, () => 1))
  const send = t.mock.method(Requests.prototype, 'send')
  const consumer = consumerOn(relay, { ready: 10, finishes: true })
  await pass(2_000)
  assert.equal(channel.pendingCount, 0)
  assert.deepEqual(
    consumer.seen(),
    Array.from({ length: ROUNDS }, (_, i) => `${i + 1}/1`),
  )
  const requests = send.mock.calls.filter((call) => call.arguments[1] === 'relay').length
  assert.ok(requests < 2.5 * ROUNDS, `${requests} requests`)
})

test('a FIN reaches the leader although no fetch follows it', async () => {
  const { relay, channel, publish, pass } = await stage()
  await publish([1, 2, 3])
  const consumer = consumerOn(relay)
  await consumer.untilFirst()
  consumer.connection.send('RDY 0\n')
  consumer.respond('FIN')
  await pass(100)
  assert.deepEqual([channel.inFlightCount, channel.pendingCount], [0, 2])
})
