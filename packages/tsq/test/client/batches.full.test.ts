import assert from 'node:assert/strict'
import { test } from 'node:test'

import { until } from '@tsq/testing'
import { z } from 'zod'

import type { Message } from '../../src/index.ts'
import { openFixture } from './fixture.ts'

const HOUR_MS = 3_600_000

function texts(messages: readonly Message[]): string {
  return messages.map((message) => message.text()).join(' ')
}

test('a full batch starts at once, and a partial one after waitMs on the clock of the broker', async () => {
  await using fixture = await openFixture()
  await fixture.producer.publishManyJson('orders', [1, 2, 3, 4, 5])
  const batches: string[] = []
  const consumer = fixture.consumer()
  consumer.runBatch((messages) => batches.push(texts(messages)), { size: 3, waitMs: 20_000 })
  await until('all have arrived', () => consumer.stats.messagesReceived === 5)
  await fixture.broker.advance(10_000)
  assert.deepEqual(batches, ['1 2 3'])
  await fixture.broker.advance(10_000)
  await until('the second batch', () => batches.length === 2)
  assert.deepEqual(batches, ['1 2 3', '4 5'])
})

function settleTwoAndFail(messages: Message<number>[]): never {
  // Changing the array must not hide messages from the client.
  messages.shift()!.finish()
  messages.splice(0)[0]!.deadLetter('odd')
  throw new Error('down')
}

test('messages that the handler or the schema has settled do not follow a failure', async () => {
  await using fixture = await openFixture({ topics: [{ match: 'orders', max_attempts: 1 }] })
  await fixture.producer.publishManyJson('orders', [1, 'two', 3, 4, 5])
  const failures: string[] = []
  const consumer = fixture.consumer({ schema: z.number('no number') })
  consumer.on('handlerError', (_, message) => failures.push(message.text()))
  consumer.runBatch(settleTwoAndFail, { size: 5, split: false })
  assert.deepEqual(await fixture.deadLetters(4), [
    ['"two"', 'rejected', 'invalid message: no number'],
    ['3', 'rejected', 'odd'],
    ['4', 'requeued', 'Error: down'],
    ['5', 'requeued', 'Error: down'],
  ])
  assert.deepEqual(failures, ['4'])
})

test('a batch that cannot fill does not wait, and one that could is returned unread at close', async () => {
  await using fixture = await openFixture()
  await fixture.producer.publishManyJson('orders', [1, 2, 3])
  const batches: string[] = []
  const consumer = fixture.consumer()
  consumer.runBatch((messages) => batches.push(texts(messages)), { size: 10, waitMs: HOUR_MS })
  consumer.setMaxInFlight(2)
  await until('all have arrived', () => consumer.stats.messagesReceived === 3)
  await consumer.close()
  assert.deepEqual(batches, ['1 2'])
  for await (const message of fixture.consumer()) {
    assert.deepEqual([message.text(), message.attempts], ['3', 1])
    message.finish()
    break
  }
})

test('invalid options are refused and leave the consumer usable', async () => {
  await using fixture = await openFixture()
  const consumer = fixture.consumer({ maxInFlight: 5 })
  assert.throws(() => consumer.runBatch(texts, { size: 6 }), /batch size 6 > maxInFlight 5/)
  assert.throws(() => consumer.runBatch(texts, { size: 0 }), /invalid size/)
  assert.throws(() => consumer.runBatch(texts, { wait: 1 } as never), /no option "wait"/)
  assert.throws(() => consumer.runBatch({} as never), /the handler comes first/)
  consumer.runBatch(texts)
  assert.equal(consumer.maxInFlight, 5)
})

/** Runs one batch of the numbers below `size`, with one attempt each. */
async function runFailing(size: number, isBad: (n: number, call: number) => boolean) {
  await using fixture = await openFixture({ topics: [{ match: 'orders', max_attempts: 1 }] })
  await fixture.producer.publishManyJson('orders', [...Array(size).keys()])
  const result = { calls: 0, handled: [] as number[], reported: [] as string[] }
  const consumer = fixture.consumer<number>()
  consumer.on('handlerError', (error, message) =>
    result.reported.push(`${message.text()}: ${error.message}`),
  )
  consumer.runBatch(
    async (messages) => {
      result.calls++
      const numbers = messages.splice(0).map(({ data }) => data)
      const bad = numbers.find((n) => isBad(n, result.calls))
      if (bad !== undefined) throw new Error(`bad ${bad}`)
      result.handled.push(...numbers)
    },
    { size, waitMs: HOUR_MS },
  )
  await until('all are settled', () => {
    const { messagesFinished, messagesRequeued } = consumer.stats
    return messagesFinished + messagesRequeued === size
  })
  assert.equal(consumer.stats.messagesFinished, result.handled.length)
  return result
}

for (const bad of [[0], [60], [99], [0, 99], [0, 1, 2, 3, 4], [10, 35, 60, 85]]) {
  test(`of a failed batch, only the bad messages ${bad.join()} are requeued`, async () => {
    const { calls, handled, reported } = await runFailing(100, (n) => bad.includes(n))
    assert.deepEqual(
      handled.toSorted((a, b) => a - b),
      [...Array(100).keys()].filter((n) => !bad.includes(n)),
    )
    assert.deepEqual(reported.toSorted(), bad.map((n) => `${n}: bad ${n}`).toSorted())
    assert.ok(calls <= 15 * bad.length, `${calls} calls`)
  })
}

test('a batch that fails once is handled in halves, and no failure is reported', async () => {
  const { calls, handled, reported } = await runFailing(10, (_, call) => call === 1)
  assert.deepEqual([calls, handled.length, reported], [3, 10, []])
})

test('an outage costs a bounded number of calls', async () => {
  const total = await runFailing(500, () => true)
  assert.deepEqual([total.calls, total.reported.length], [11, 1])
  const later = await runFailing(500, (_, call) => call !== 2)
  assert.deepEqual([later.calls, later.handled.length], [34, 250])
})

const check = ({ data }: Message<number>): Error | undefined =>
  data === 2 ? new Error('bad') : undefined
const save = async (message: Message<number>): Promise<void> => assert.ifError(check(message))

for (const [name, handler] of Object.entries<(batch: Message<number>[]) => unknown>({
  'an Error for each message': (batch) => batch.map(check),
  'promises of them': (batch) => batch.map(async (message) => check(message)),
  'Promise.allSettled': (batch) => Promise.allSettled(batch.map(save)),
  'only the errors': (batch) => batch.flatMap((message) => check(message) ?? []),
})) {
  test(`a batch that returns ${name} fails only the bad message`, async () => {
    await using fixture = await openFixture({ topics: [{ match: 'orders', max_attempts: 1 }] })
    await fixture.producer.publishManyJson('orders', [1, 2, 3])
    const consumer = fixture.consumer<number>()
    const reported: string[] = []
    consumer.on('handlerError', (_, message) => reported.push(message.text()))
    consumer.runBatch(handler, { size: 3, waitMs: HOUR_MS })
    const bodies = (await fixture.deadLetters(1)).map(([body]) => body)
    await until('the others are finished', () => consumer.stats.messagesFinished === 2)
    assert.deepEqual([bodies, reported], [['2'], ['2']])
  })
}

test('an outage does not make a dead letter of a message that was not tried alone', async () => {
  await using fixture = await openFixture({ topics: [{ match: 'orders', max_attempts: 1 }] })
  await fixture.producer.publishManyJson('orders', [...Array(200).keys()])
  const consumer = fixture.consumer<number>({ leases: true })
  const handled: number[] = []
  consumer.runBatch(
    (messages) => {
      if (messages.some(({ data }) => data % 50 !== 7)) throw new Error('bad')
      handled.push(...messages.map(({ data }) => data))
    },
    { size: 200, waitMs: HOUR_MS },
  )
  await until('all are settled', () => {
    return consumer.stats.messagesFinished + consumer.stats.messagesRequeued === 200
  })
  assert.deepEqual(new Set(handled), new Set([7, 57, 107, 157]))
})

test('a last retry gets a batch of its own, so a message that hangs cannot fail it', async () => {
  await using fixture = await openFixture({ topics: [{ match: 'orders', max_attempts: 3 }] })
  await fixture.producer.publishManyJson('orders', [1, 2, 3])
  const batches: string[] = []
  fixture.consumer({ leases: true }).runBatch(
    (messages) => {
      batches.push(texts(messages))
      for (const one of messages) if (one.attempts < 3) one.requeue(0, { backoff: false })
    },
    { size: 3, waitMs: HOUR_MS },
  )
  await until('each has had three attempts', () => batches.length === 5)
  assert.deepEqual(batches, ['1 2 3', '1 2 3', '1', '2', '3'])
})

test('close returns the parts that were not tried, without counting an attempt', async () => {
  await using fixture = await openFixture({ topics: [{ match: 'orders', max_attempts: 1 }] })
  await fixture.producer.publishManyJson('orders', [1, 2])
  const consumer = fixture.consumer()
  await new Promise((resolve) => {
    const closeAndFail = (): never => {
      resolve(consumer.close())
      throw new Error('down')
    }
    consumer.runBatch(closeAndFail, { size: 2, waitMs: HOUR_MS })
  })
  const attempts: number[] = []
  fixture.consumer().run((message) => attempts.push(message.attempts))
  await until('both are back', () => attempts.length === 2)
  assert.deepEqual(attempts, [1, 1])
})

test('a close that times out during one part costs the untried parts no attempt', async () => {
  await using fixture = await openFixture()
  await fixture.producer.publishManyJson('orders', [1, 2])
  const consumer = fixture.consumer({ closeTimeoutMs: 0 })
  await new Promise((resolve) => {
    consumer.runBatch(
      (messages) => {
        if (messages.length === 2) throw new Error('down')
        resolve(undefined)
        return new Promise(() => {})
      },
      { size: 2, waitMs: HOUR_MS },
    )
  })
  await consumer.close()
  const attempts: Record<string, number> = {}
  fixture.consumer().run((message) => (attempts[message.text()] = message.attempts))
  await fixture.broker.advance(61_000)
  assert.deepEqual(attempts, { 1: 2, 2: 1 })
})
