import assert from 'node:assert/strict'
import { performance } from 'node:perf_hooks'
import { test } from 'node:test'

import { until } from '@tsq/testing'

import { consumerOf, deliver, gate, id } from '../support/consumers.ts'
import { FakeNsqd } from '../support/fake-nsqd.ts'

const LIMIT_MS = 100_000

test('of handlers that end in one turn, only those after a block have run too long', async (t) => {
  await using fake = await FakeNsqd.start()
  const realNow = performance.now.bind(performance)
  let blockedMs = 0
  t.mock.method(performance, 'now', () => realNow() + blockedMs)
  const channelLimits = { maxRunTimeMs: LIMIT_MS, maxRequeueDelayMs: 0 }
  const options = { leases: true, channelLimits, maxInFlight: 5, concurrency: 5, closeTimeoutMs: 0 }
  await using consumer = consumerOf(fake, options)
  const failed: string[] = []
  consumer.on('handlerError', (_, message) => failed.push(message.id))
  const end = gate()
  let started = 0
  consumer.run(async (message) => {
    started++
    await end.opened
    if (message.id === id(0) || message.id === id(1)) return
    // The ends of the first two are handled during this wait.
    await Promise.resolve()
    blockedMs = LIMIT_MS
  })
  await deliver(fake, 5)
  await until('the handlers', () => started === 5)
  end.open()
  await new Promise(setImmediate)
  assert.deepEqual(failed, [id(2), id(3), id(4)])
  assert.equal(consumer.stats.messagesFinished, 2)
})
