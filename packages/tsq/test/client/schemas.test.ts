import assert from 'node:assert/strict'
import { test } from 'node:test'

import { until } from '@tsq/testing'
import * as v from 'valibot'
import { z } from 'zod'

import { Consumer } from '../../src/index.ts'
import { openFixture } from './fixture.ts'

const orders = {
  topic: 'orders',
  schema: z.object({
    id: z.number(),
    price: z.string().transform(Number),
    note: z.string().default('none'),
  }),
}

test('zod: both sides get their types, and a transformation runs once', async () => {
  await using fixture = await openFixture()
  const { producer, broker } = fixture
  await producer.publishJson(orders, { id: 1, price: '2.5' })
  const wrong = producer.publishManyJson(orders, [
    { id: 2, price: '1' },
    // @ts-expect-error -- the price of the input is a string
    { id: 3, price: 1 },
  ])
  await assert.rejects(wrong, {
    code: 'ERR_VALIDATION',
    message: /^invalid message 1 for orders: price: .*string/,
  })
  assert.equal(producer.stats.messagesPublished, 1)
  for await (const message of new Consumer({ ...orders, channel: 'billing', nsqd: broker })) {
    const order: { id: number; price: number; note: string } = message.data
    assert.deepEqual(order, { id: 1, price: 2.5, note: 'none' })
    // @ts-expect-error -- not in the schema
    assert.equal(message.data.customer, undefined)
    message.finish()
    break
  }
})

test('valibot: invalid messages are dead-lettered with their issues, and do not block their key', async () => {
  await using fixture = await openFixture({ topics: [{ match: 'orders', order_by: 'key' }] })
  const schema = v.object({ items: v.array(v.object({ count: v.number() })) })
  const bodies = ['{"items":[{"count":"1"}]}', 'oops', '{"items":[{"count":3}]}']
  await fixture.producer.publishMany('orders', bodies, { key: 'c7' })
  const counts: number[] = []
  const consumer = fixture.consumer({ schema, maxBackoffMs: 60_000 })
  consumer.run(({ data }) => void counts.push(data.items[0]!.count))
  const [first, second] = await fixture.deadLetters(2)
  assert.match(
    first!.join(' '),
    /^{"items".* rejected invalid message: items\.0\.count: Invalid type/,
  )
  assert.match(second!.join(' '), /^oops rejected invalid message: not JSON: /)
  await until('the valid one is handled', () => counts[0] === 3)
  assert.deepEqual([consumer.stats.messagesDeadLettered, consumer.stats.backoffLevel], [2, 0])
})

async function slowly(n: number): Promise<boolean> {
  for (let i = n; i < 5; i++) await new Promise(setImmediate)
  return n !== 2
}

test('asynchronous schemas keep the order of publishes, and close() waits for them', async () => {
  await using fixture = await openFixture()
  const typed = { topic: 'orders', schema: z.number().refine(slowly) }
  const all = Promise.allSettled([1, 2, 3, 4].map((n) => fixture.producer.publishJson(typed, n)))
  await fixture.producer.close()
  assert.deepEqual(
    (await all).map(({ status }) => status === 'fulfilled'),
    [true, false, true, true],
  )
  const seen: number[] = []
  const schema = v.pipeAsync(
    v.number(),
    v.checkAsync((n) => slowly(n + 1)),
  )
  for await (const message of fixture.consumer({ schema, maxInFlight: 10 })) {
    message.finish()
    if (seen.push(message.data) === 2) break
  }
  assert.deepEqual(seen, [3, 4])
})

test('no plain publish overtakes a value that is being validated', async () => {
  await using fixture = await openFixture()
  const { producer } = fixture
  const typed = { topic: 'orders', schema: z.number().refine(slowly) }
  const batch = ['4', '5']
  const calls: Promise<unknown>[] = [
    producer.publishJson(typed, 1),
    producer.publish('orders', '2'),
    producer.publishForId('orders', '3'),
    producer.publishMany('orders', batch),
    producer.publishJson('orders', 6),
  ]
  batch.length = 0
  await assert.rejects(producer.publish('orders', ''), { code: 'ERR_BODY_EMPTY' })
  await Promise.all(calls)
  const seen: string[] = []
  for await (const message of fixture.consumer({ maxInFlight: 10 })) {
    message.finish()
    if (seen.push(message.text()) === 6) break
  }
  assert.deepEqual(seen, ['1', '2', '3', '4', '5', '6'])
})

test('an asynchronous schema may await a plain publish to its own topic', async () => {
  await using fixture = await openFixture()
  const { producer } = fixture
  const validate = async (value: unknown) => {
    // From here on, the producer counts the value as being validated.
    await Promise.resolve()
    await producer.publish('orders', 'checked')
    return { value }
  }
  const schema = { '~standard': { version: 1, vendor: 'test', validate } } as const
  await producer.publishJson({ topic: 'orders', schema }, 1)
  const seen: string[] = []
  for await (const message of fixture.consumer({ maxInFlight: 10 })) {
    message.finish()
    if (seen.push(message.text()) === 2) break
  }
  assert.deepEqual(seen, ['checked', '1'])
})

test('a value is refused if its JSON is missing or would be invalid', async () => {
  await using fixture = await openFixture()
  const { producer } = fixture
  await assert.rejects(producer.publishJson({ topic: 'orders', schema: z.date() }, new Date(0)), {
    code: 'ERR_VALIDATION',
  })
  await assert.rejects(producer.publishJson('orders', undefined), /JSON: its type is undefined/)
  await assert.rejects(
    producer.publishJson('orders', { ids: new Set([1]) }),
    /JSON: "ids" is a Set/,
  )
  await assert.rejects(producer.publishJson({ topic: 'orders' } as never, 1), /Standard Schema/)
  assert.throws(() => fixture.consumer({ schema: {} as never }), /schema is not a Standard Schema/)
  assert.equal(producer.stats.messagesPublished, 0)
})

test("a dead letter has the last handler's error, unless that is turned off", async () => {
  const topics = [{ match: 'orders', max_attempts: 2 }]
  for (const sendHandlerErrors of [true, false]) {
    await using fixture = await openFixture({ topics })
    await fixture.producer.publishMany('orders', ['a', 'b'])
    fixture.consumer({ requeueDelayMs: 0, sendHandlerErrors }).run((message) => {
      if (message.text() === 'a') return message.deadLetter(new RangeError('no such customer'))
      throw new Error(`try ${message.attempts}`, { cause: new TypeError('é') })
    })
    assert.deepEqual(await fixture.deadLetters(2), [
      ['a', 'rejected', 'RangeError: no such customer'],
      ['b', 'requeued', sendHandlerErrors ? 'Error: try 2\ncaused by TypeError: é' : undefined],
    ])
  }
})
