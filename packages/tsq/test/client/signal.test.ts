import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'

import { until } from '@tsq/testing'

import type { Consumer, Message, NsqError } from '../../src/index.ts'
import { openFixture } from './fixture.ts'

/** Its handlers resolve when their signal aborts. Returns the codes of the reasons so far. */
async function waitForAborts(consumer: Consumer): Promise<string[]> {
  const codes: string[] = []
  let isStarted = false
  consumer.run(async ({ signal, attempts }) => {
    if (attempts > 1) return
    isStarted = true
    await once(signal, 'abort')
    codes.push((signal.reason as NsqError).code)
  })
  await until('the handler runs', () => isStarted)
  return codes
}

test('it aborts at the timeout, and a handler that then resolves does not finish the message', async () => {
  await using fixture = await openFixture()
  await fixture.producer.publish('orders', 'slow')
  const consumer = fixture.consumer()
  const codes = await waitForAborts(consumer)
  await fixture.broker.advance(50_000)
  assert.deepEqual(codes, [])
  await fixture.broker.advance(11_000)
  await until(
    'the redelivery is finished',
    () => consumer.stats.messagesReceived === 2 && consumer.stats.messagesInFlight === 0,
  )
  assert.deepEqual([codes, consumer.stats.messagesFinished], [['ERR_MESSAGE_TIMEOUT'], 1])
})

test('it aborts when the connection is lost', async () => {
  await using fixture = await openFixture()
  await fixture.producer.publish('orders', 'slow')
  const codes = await waitForAborts(fixture.consumer())
  await fixture.admin.deleteChannel('orders', 'billing')
  await until('the abort', () => codes.length > 0)
  assert.deepEqual(codes, ['ERR_CONNECTION_LOST'])
})

test('it aborts when close() gives up', async () => {
  await using fixture = await openFixture()
  await fixture.producer.publish('orders', 'slow')
  const consumer = fixture.consumer({ closeTimeoutMs: 10 })
  const codes = await waitForAborts(consumer)
  await consumer.close()
  await until('the abort', () => codes.length > 0)
  assert.deepEqual([codes, consumer.stats.messagesFinished], [['ERR_CLOSED'], 0])
})

test('a lease that is finished only after close() has given up is delivered again', async () => {
  await using fixture = await openFixture()
  await fixture.producer.publish('orders', 'late')
  const consumer = fixture.consumer({ leases: true, closeTimeoutMs: 0 })
  const received: Message[] = []
  consumer.run((message) => {
    message.disableAutoResponse()
    received.push(message)
  })
  await until('the delivery', () => received.length === 1)
  await consumer.close()
  received[0]!.finish()
  fixture.consumer().run((message) => received.push(message))
  await fixture.broker.advance(120_000)
  await until('the redelivery', () => received.length === 2)
  assert.equal(received[1]!.id, received[0]!.id)
})

test('it never aborts after a response', async () => {
  await using fixture = await openFixture()
  await fixture.producer.publish('orders', 'quick')
  const signals: AbortSignal[] = []
  const consumer = fixture.consumer()
  consumer.run(({ signal }) => signals.push(signal))
  await until('it is finished', () => consumer.stats.messagesFinished === 1)
  await fixture.broker.advance(120_000)
  await consumer.close()
  assert.deepEqual(
    signals.map(({ aborted }) => aborted),
    [false],
  )
})
