// Nothing that user code throws or passes may disturb other messages or connections.

import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import type { ConsumerOptions } from '../../src/consumer/consumer-options.ts'
import {
  consumerOf,
  deliver,
  finalCommands,
  id,
  subscribed,
  WITH_FLAGS,
} from '../support/consumers.ts'
import { FakeNsqd } from '../support/fake-nsqd.ts'

function fail(): never {
  throw new Error('broken')
}

const failLater: () => unknown = async () => fail()

for (const concurrency of [0, 1]) {
  void test(`a handler never sees another's async context, with concurrency ${concurrency}`, async () => {
    const storage = new AsyncLocalStorage<string>()
    await using fake = await FakeNsqd.start()
    await using consumer = consumerOf(fake, { maxInFlight: 4, concurrency })
    const seen: unknown[] = []
    storage.run('application', () =>
      consumer.run((message) => {
        seen.push(storage.getStore())
        storage.enterWith(message.text())
        return seen.length % 2 === 0 ? setImmediate() : undefined
      }),
    )
    await deliver(fake, 4)
    await fake.until(() => seen.length === 4, 'four handlers')
    assert.deepEqual(seen, Array(4).fill('application'))
  })
}

const DELAYS: [given: unknown, sent: string, errors: number][] = [
  [Infinity, '9000000000000', 0],
  [1_000 * 2 ** 60, '9000000000000', 0],
  [1.6, '2', 0],
  [undefined, '90000 default', 0],
  [-Infinity, '90000 default', 0],
  [Number.NaN, '90000 default', 1],
]

void test('a requeue whose delay is no number fails the handler, which requeues the message', async () => {
  await using fake = await FakeNsqd.start(WITH_FLAGS)
  await using consumer = consumerOf(fake)
  const reported: string[] = []
  consumer.on('handlerError', ({ message }) => reported.push(message))
  consumer.run((message) => message.requeue('250' as never))
  await deliver(fake, 1)
  await fake.until(() => fake.commands.length === 3, 'REQ')
  assert.equal(fake.commands[2], `REQ ${id(0)} 90000 default`)
  assert.match(reported.join(), /takes a number of milliseconds as delayMs, not a string/)
})

for (const [given, sent, errors] of DELAYS) {
  void test(`requeue(${String(given)}) sends a valid delay`, async () => {
    await using fake = await FakeNsqd.start(WITH_FLAGS)
    await using consumer = consumerOf(fake)
    const reported: Error[] = []
    consumer.on('error', (error) => reported.push(error))
    consumer.run((message) => message.requeue(given as number, {}))
    await deliver(fake, 1)
    await fake.until(() => fake.commands.length === 3, 'REQ')
    assert.equal(fake.commands[2], `REQ ${id(0)} ${sent}`)
    assert.equal(reported.length, errors)
  })
}

void test("a requeueDelayMs that the user set is not left to the channel's retry setting", async () => {
  await using fake = await FakeNsqd.start(WITH_FLAGS)
  await using consumer = consumerOf(fake, { requeueDelayMs: 90_000 })
  consumer.on('handlerError', () => {}).run(fail)
  await deliver(fake, 1)
  await fake.until(() => fake.commands.length === 3, 'REQ')
  assert.equal(fake.commands[2], `REQ ${id(0)} 90000`)
})

void test('a handler may throw or return anything', async () => {
  await using fake = await FakeNsqd.start()
  await using consumer = consumerOf(fake, { maxInFlight: 4, requeueDelayMs: 1 })
  const results = [
    () => Promise.reject(Object.create(null) as Error),
    () => new Proxy({}, { has: fail }),
    () => new Proxy({}, { has: () => true, get: () => fail }),
    () => 'done',
  ]
  consumer.on('handlerError', () => {}).run(() => results.shift()!())
  await deliver(fake, 4)
  await fake.until(() => fake.commands.length === 6, 'four answers')
  assert.deepEqual(fake.commands.slice(2).toSorted(), [
    `FIN ${id(3)}`,
    ...[0, 1, 2].map((number) => `REQ ${id(number)} 1`),
  ])
})

const BROKEN_OPTIONS: Record<string, Partial<ConsumerOptions>> = {
  listeners: {},
  'a logger': { logger: { debug: fail, info: fail, warn: fail, error: fail } },
  'a backoffStrategy': { backoffStrategy: fail },
}

for (const [what, options] of Object.entries(BROKEN_OPTIONS)) {
  void test(`exceptions from ${what} are reported and cost no message`, async (t) => {
    const warnings = t.mock.method(process, 'emitWarning', () => {})
    await using fake = await FakeNsqd.start()
    const backoff = { maxBackoffMs: 10, backoffMultiplierMs: 1 }
    const consumer = consumerOf(fake, { ...backoff, ...options, maxInFlight: 2, requeueDelayMs: 1 })
    if (what === 'listeners') {
      const events = ['connect', 'disconnect', 'error', 'handlerError', 'backoff', 'close'] as const
      for (const event of events) consumer.on(event, fail)
      consumer.prependListener('connect', failLater)
    }
    consumer.run((message) => message.text() === 'm0' && fail())
    await deliver(fake, 2)
    await fake.until(() => fake.commands.includes(`FIN ${id(1)}`), 'FIN')
    await consumer.close()
    assert.ok((await finalCommands(fake)).includes(`REQ ${id(0)} 1`))
    assert.equal(fake.sessions.length, 1)
    assert.match(String(warnings.mock.calls[0]?.arguments[0]), /failed.*: broken/)
  })
}

void test('handlers that never wait for I/O do not block FINs', async (t) => {
  let nowMs = performance.now()
  t.mock.method(performance, 'now', () => nowMs)
  await using fake = await FakeNsqd.start()
  await using consumer = consumerOf(fake, { maxInFlight: 50 })
  let answersAtLastStart = 0
  consumer.run(() => {
    nowMs += 100
    answersAtLastStart = fake.commands.filter((line) => line.startsWith('FIN')).length
  })
  await deliver(fake, 50)
  await fake.until(() => consumer.stats.messagesFinished === 50, 'all handlers')
  assert.ok(answersAtLastStart > 0)
})

void test('messages that arrive before run() wait for it', async () => {
  await using unused = await FakeNsqd.start()
  await using fake = await FakeNsqd.start()
  await using consumer = consumerOf(unused, { maxInFlight: 2 })
  await consumer.addNsqd(fake.address)
  await deliver(fake, 1)
  await fake.until(() => consumer.stats.messagesReceived === 1, 'the message')
  consumer.run(() => {})
  await fake.until(() => fake.commands.includes(`FIN ${id(0)}`), 'FIN')
})

void test('many nodes and a shared signal cause no listener warning', async (t) => {
  const warnings = t.mock.method(process, 'emitWarning', () => {})
  const fakes = await Promise.all(Array.from({ length: 12 }, () => FakeNsqd.start()))
  t.after(() => Promise.all(fakes.map((fake) => fake.close())))
  const nsqd = fakes.map(({ address }) => address)
  const { signal } = new AbortController()
  const consumers = fakes.map((fake, i) => consumerOf(fake, i > 0 ? {} : { nsqd, maxInFlight: 12 }))
  for (const consumer of consumers) consumer.run(() => {}, { signal })
  await Promise.all(fakes.map(subscribed))
  await Promise.all(consumers.map((consumer) => consumer.close()))
  assert.equal(warnings.mock.callCount(), 0)
})
