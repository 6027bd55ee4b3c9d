import assert from 'node:assert/strict'
import { test } from 'node:test'

import { until } from '@tsq/testing'

import { Consumer, type Message, openBroker, Producer } from '../src/index.ts'

test('headers reach consumers that request them, and publishForId returns the message id', async () => {
  await using broker = await openBroker({ inMemory: true })
  await using producer = new Producer({
    nsqd: broker,
    inject: (headers) => void (headers['traceparent'] = '00-1-2-01'),
  })
  const consumerOf = (channel: string, headers: boolean): Consumer =>
    new Consumer({ topic: 'orders', channel, nsqd: broker, headers, maxInFlight: 9 })
  await using askingConsumer = consumerOf('asking', true)
  await using plainConsumer = consumerOf('plain', false)
  const asking: Message[] = []
  const plain: Message[] = []
  askingConsumer.run((message) => void asking.push(message))
  plainConsumer.run((message) => void plain.push(message))
  const ids = [
    await producer.publishForId('orders', 'one', { key: 'c7', id: 'order-17' }),
    await producer.publishForId('orders', 'two', { headers: { n: 2 } }),
  ]
  await until('all have arrived', () => asking.length === 2 && plain.length === 2)
  assert.deepEqual(
    asking.map((message) => [message.id, message.text(), message.key, message.publishId]),
    [
      [ids[0], 'one', 'c7', 'order-17'],
      [ids[1], 'two', undefined, undefined],
    ],
  )
  assert.deepEqual(asking[1]!.headers, { n: 2, traceparent: '00-1-2-01', '##trace_id': '1' })
  assert.deepEqual(
    plain.map((message) => [message.id, message.text()]),
    [
      [ids[0], 'one'],
      [ids[1], 'two'],
    ],
  )
  assert.throws(() => plain[0]!.headers, /need the consumer option headers: true/)
})

test('a batch takes an id for each message', async () => {
  await using broker = await openBroker({
    inMemory: true,
    topics: [{ match: 't', dedupe_by: 'id' }],
  })
  await using producer = new Producer({ nsqd: broker })
  await assert.rejects(producer.publishMany('t', ['1', '2'], { ids: ['a'] }), {
    code: 'ERR_HEADERS',
  })
  await producer.publishMany('t', ['1', '2', '3'], { ids: ['a', 'a', 'b'], skipIfTaken: true })
  await using consumer = new Consumer({ nsqd: broker, topic: 't', channel: 'c', headers: true })
  const seen: string[] = []
  consumer.run((message) => seen.push(`${message.publishId}${message.text()}`))
  await broker.advance(0)
  assert.deepEqual(seen, ['a1', 'b3'])
})
