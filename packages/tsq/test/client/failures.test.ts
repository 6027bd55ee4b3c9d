import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runInNewContext } from 'node:vm'

import { until } from '@tsq/testing'
import { z } from 'zod'

import type { NsqError } from '../../src/index.ts'
import { openFixture } from './fixture.ts'

const ONE_ATTEMPT = { topics: [{ match: 'orders', max_attempts: 1 }] }
const HOUR_MS = 3_600_000

test('a dead letter names the causes of its error, and nothing else of other objects', async () => {
  await using fixture = await openFixture(ONE_ATTEMPT)
  const refused = new AggregateError([new Error('refused at ::1'), new Error('refused at 1.2.3.4')])
  const circular = new Error('again')
  circular.cause = circular
  const thrown = [
    new TypeError('fetch failed', { cause: refused }),
    new Error('query failed: down', { cause: new Error('down', { cause: 'no route' }) }),
    circular,
    { message: 'plain', token: 'secret' },
  ]
  await fixture.producer.publishManyJson('orders', [0, 1, 2, 3])
  fixture.consumer<number>().run(({ data }) => Promise.reject(thrown[data]))
  assert.deepEqual(
    (await fixture.deadLetters(4)).map(([, , error]) => error),
    [
      'TypeError: fetch failed\ncaused by AggregateError\ncaused by Error: refused at ::1\ncaused by Error: refused at 1.2.3.4',
      'Error: query failed: down\ncaused by no route',
      'Error: again',
      'Error: plain',
    ],
  )
})

test('a dead letter keeps causes that are short, have only a code, follow a long text or are of another realm', async () => {
  await using fixture = await openFixture(ONE_ATTEMPT)
  const foreign: unknown = runInNewContext('new Error("outer", { cause: new RangeError("inner") })')
  const circular: Record<string, unknown> = { message: 'declined' }
  circular['self'] = circular
  const thrown = [
    new Error('saving failed', { cause: new RangeError('failed') }),
    new Error('no socket', { cause: { code: 'ECONNRESET', password: 'secret' } }),
    Object.assign(new Error(''), { code: 'EPIPE' }),
    new Error('é'.repeat(3_000), { cause: new Error('root') }),
    foreign,
  ]
  const reasons = [...thrown, foreign, circular]
  await fixture.producer.publishManyJson('orders', [...reasons.keys()])
  fixture.consumer<number>().run((message) => {
    if (message.data < thrown.length) throw thrown[message.data]
    message.deadLetter(reasons[message.data])
  })
  const letters = (await fixture.deadLetters(reasons.length)).toSorted(
    (a, b) => Number(a[0]) - Number(b[0]),
  )
  assert.deepEqual(
    letters.map(([, , error]) => String(error).replaceAll(/é{200,}/g, 'é')),
    [
      'Error: saving failed\ncaused by RangeError: failed',
      'Error: no socket\ncaused by ECONNRESET',
      'Error: EPIPE',
      'Error: é…é\ncaused by Error: root',
      'Error: outer\ncaused by RangeError: inner',
      'Error: outer\ncaused by RangeError: inner',
      'declined',
    ],
  )
})

for (const sendStacks of [false, true]) {
  test(`a dead letter has ${sendStacks ? 'the stack if that is asked for' : 'no stack by default'}`, async () => {
    await using fixture = await openFixture(ONE_ATTEMPT)
    await fixture.producer.publishMany('orders', ['throw', 'reject', 'long'])
    fixture.consumer({ sendStacks }).run(function chargeCard(message) {
      const error = new Error('declined')
      if (message.text() === 'long') error.stack += '\u0001é'.repeat(9_000)
      if (message.text() !== 'reject') throw error
      message.deadLetter(error)
    })
    await fixture.deadLetters(3)
    for (const { headers } of (await fixture.admin.listDeadLetters('orders', 'billing')).letters) {
      const stack = (headers['##dead_stack'] ?? '') as string
      assert.equal(headers['##dead_error'], 'Error: declined')
      assert.match(stack, sendStacks ? /at .*chargeCard/ : /^$/)
      assert.ok(Buffer.byteLength(stack) <= 4_096)
    }
  })
}

test('a requeue delay that nsqd shortens is reported, with the flag to raise', async () => {
  await using fixture = await openFixture({ maxReqTimeoutMs: 2 * HOUR_MS })
  await fixture.producer.publishManyJson('orders', [2, 24])
  const errors: Error[] = []
  const consumer = fixture.consumer<number>().on('error', (error) => errors.push(error))
  consumer.run((message) => message.requeue(message.data * HOUR_MS, { counts: false }))
  await until('both are requeued', () => consumer.stats.messagesRequeued === 2)
  assert.deepEqual(
    errors.map((error) => (error as NsqError).code),
    ['ERR_DELAY'],
  )
  assert.match(errors[0]!.message, /86400000 ms, but is due in 7200000 ms; raise --max-req-timeout/)
})

test('a time given as a requeue delay is reported as that', async () => {
  await using fixture = await openFixture()
  await fixture.producer.publish('orders', 'x')
  const error = await new Promise<Error>((resolve) =>
    fixture
      .consumer()
      .on('error', resolve)
      .run((message) => message.requeue(Date.now() + 5_000)),
  )
  assert.match(error.message, /takes a delay, not a time$/)
})

test('publishJsonForId validates its value and resolves with the id', async () => {
  await using fixture = await openFixture()
  const orders = { topic: 'orders', schema: z.number().refine(async (n) => n > 0) }
  await assert.rejects(fixture.producer.publishJsonForId(orders, 0), { name: 'ValidationError' })
  const id = await fixture.producer.publishJsonForId(orders, 7)
  for await (const message of fixture.consumer()) {
    assert.deepEqual([message.id, message.data], [id, 7])
    message.finish()
    break
  }
})
