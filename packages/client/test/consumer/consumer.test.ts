import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '@tsq/testing'
import { Consumer } from '../../src/consumer/consumer.ts'
import { NsqError } from '../../src/errors.ts'
import type { Message } from '../../src/consumer/message.ts'
import { consumerOf, id, QUICK, subscribed } from '../support/consumers.ts'
import { FakeLookupd } from '../support/fake-lookupd.ts'
import { FakeNsqd } from '../support/fake-nsqd.ts'

void test('a handler that resolves finishes, one that rejects requeues', async () => {
  await using fake = await FakeNsqd.start()
  await using consumer = consumerOf(fake, { maxInFlight: 10, requeueDelayMs: 100 })
  const failures: string[] = []
  consumer.on('handlerError', (error, message) =>
    failures.push(`${message.text()} ${error.message}`),
  )
  consumer.run(async (message) => {
    await sleep(1)
    if (message.text() === 'bad') throw new Error('no')
  })
  await subscribed(fake)
  fake.last.message('1', 'good')
  fake.last.message('2', 'bad', 3)
  await fake.until(() => fake.commands.length === 4, 'two answers')
  assert.deepEqual(fake.commands.slice(2).toSorted(), [`FIN ${id(1)}`, `REQ ${id(2)} 300`])
  assert.deepEqual(failures, ['bad no'])
  assert.equal(consumer.stats.messagesFinished, 1)
  assert.equal(consumer.stats.messagesRequeued, 1)
})

void test('a message exposes the fields of its frame, and only the first response is sent', async () => {
  await using fake = await FakeNsqd.start()
  await using consumer = consumerOf(fake, { maxAttempts: 0 })
  const seen: Message[] = []
  consumer.run((message) => {
    message.touch()
    message.finish()
    message.finish()
    message.requeue()
    message.touch()
    seen.push(message)
  })
  await subscribed(fake)
  fake.last.message('abc', '{"a":1}', 40_000)
  fake.last.message('abd', 'x', 1)
  await fake.until(() => fake.commands.length >= 6, 'the answers')
  assert.deepEqual(fake.commands.slice(2), [
    `TOUCH ${'abc'.padStart(16, '0')}`,
    `FIN ${'abc'.padStart(16, '0')}`,
    `TOUCH ${'abd'.padStart(16, '0')}`,
    `FIN ${'abd'.padStart(16, '0')}`,
  ])
  const [first] = seen
  assert.equal(first?.attempts, 40_000)
  assert.deepEqual(first.json(), { a: 1 })
  assert.equal(first.timestampNs, 1_700_000_000_000_000_000n)
  assert.equal(first.publishedAt.getTime(), 1_700_000_000_000)
  assert.equal(first.address, fake.address)
  assert.equal(first.hasResponded, true)
  assert.equal(first.touchCount, 1)
})

void test('running handlers never exceed the concurrency', async () => {
  await using fake = await FakeNsqd.start()
  await using consumer = consumerOf(fake, { maxInFlight: 20, concurrency: 3 })
  let running = 0
  let peak = 0
  consumer.run(async () => {
    peak = Math.max(peak, ++running)
    await sleep(1)
    running--
  })
  await subscribed(fake)
  for (let i = 0; i < 20; i++) fake.last.message(String(i))
  await fake.until(() => fake.commands.length === 22, '20 FIN')
  assert.equal(peak, 3)
})

void test('a message that exceeds maxAttempts is given up and finished', async () => {
  await using fake = await FakeNsqd.start()
  const givenUp: string[] = []
  await using consumer = consumerOf(fake, {
    maxAttempts: 2,
    onGiveUp: (message) => void givenUp.push(message.id),
  })
  let handled = 0
  consumer.run(() => void handled++)
  await subscribed(fake)
  fake.last.message('2', 'x', 2)
  fake.last.message('3', 'x', 3)
  await fake.until(() => fake.commands.length === 4, 'two FIN')
  assert.equal(handled, 1)
  assert.deepEqual(givenUp, [id(3)])
  assert.equal(consumer.stats.messagesGivenUp, 1)
  assert.equal(consumer.stats.messagesFinished, 2)
})

void test('a message is requeued when giving it up fails', async () => {
  await using fake = await FakeNsqd.start()
  await using consumer = consumerOf(fake, {
    maxAttempts: 2,
    requeueDelayMs: 10,
    onGiveUp: () => Promise.reject(new Error('no dead letters')),
  })
  const failures: string[] = []
  consumer.on('handlerError', (error) => failures.push(error.message))
  consumer.run(() => {})
  await subscribed(fake)
  fake.last.message('3', 'x', 3)
  await fake.until(() => fake.commands.length === 3, 'the response')
  assert.equal(fake.commands[2], `REQ ${id(3)} 30`)
  assert.deepEqual(failures, ['no dead letters'])
  assert.equal(consumer.stats.messagesGivenUp, 0)
})

void test('reconnects when nsqd restarts, and errors without a listener are not thrown', async () => {
  const fake = await FakeNsqd.start()
  const { port } = fake
  await using consumer = consumerOf(fake)
  consumer.run(() => {})
  await subscribed(fake)
  fake.last.error('E_FIN_FAILED FIN 1 failed ID not in flight')
  fake.last.error('E_TOUCH_FAILED TOUCH 1 failed ID not in flight')
  fake.last.message('1')
  await fake.until(() => fake.commands.length === 3, 'FIN')
  await fake.close()
  await sleep(50)
  await using again = await FakeNsqd.start({ listen: { port, host: '127.0.0.1' } })
  await subscribed(again)
  again.last.message('2')
  await again.until(() => again.commands.length === 3, 'FIN')
})

void test('errors are emitted to listeners', async () => {
  await using fake = await FakeNsqd.start()
  await using consumer = consumerOf(fake)
  const codes: string[] = []
  consumer.on('error', (error) => codes.push(error instanceof NsqError ? error.code : 'other'))
  consumer.run(() => {})
  await subscribed(fake)
  fake.last.error('E_REQ_FAILED REQ 1 failed ID not in flight')
  await fake.until(() => codes.length === 1, 'an error')
  fake.last.raw(Buffer.from('00000005000000027f', 'hex'))
  await fake.until(() => codes.length === 2, 'another')
  assert.deepEqual(codes, ['ERR_SERVER', 'ERR_PROTOCOL'])
})

void test('queries every nsqlookupd and merges the results', async () => {
  await using one = await FakeNsqd.start()
  await using two = await FakeNsqd.start()
  await using first = await FakeLookupd.start([one.port])
  await using second = await FakeLookupd.start([one.port, two.port])
  await using broken = await FakeLookupd.start()
  broken.response = { status: 500, text: 'no' }
  await using unknown = await FakeLookupd.start()
  unknown.response = { status: 404, text: '{"message":"TOPIC_NOT_FOUND"}' }
  const errors: Error[] = []
  await using consumer = new Consumer({
    topic: 't',
    channel: 'c',
    lookupd: [first, second, broken, unknown].map((lookupd) => lookupd.address),
    authSecret: 'secret',
    maxInFlight: 2,
    ...QUICK,
  })
  consumer.on('error', (error) => errors.push(error))
  consumer.run(() => {})
  await subscribed(one)
  await subscribed(two)
  assert.equal(one.sessions.length + two.sessions.length, 2)
  assert.equal(errors.length, 1)
  assert.match(String(errors[0]?.message), /returned 500 no, which is not nsqlookupd's response$/)
  const [request] = first.requests
  assert.equal(request?.url, '/lookup?topic=t')
  assert.equal(request.headers['accept'], 'application/vnd.nsq; version=1.0')
  assert.equal(request.headers['authorization'], 'Bearer secret')
})

void test('discovers nodes that are added or move', async () => {
  const one = await FakeNsqd.start()
  await using two = await FakeNsqd.start()
  await using lookupd = await FakeLookupd.start()
  await using silent = await FakeLookupd.start()
  silent.isSilent = true
  await using consumer = new Consumer({
    topic: 't',
    channel: 'c',
    lookupd: [lookupd.address, `http://${silent.address}/`],
    lookupdPollIntervalMs: 20,
    lookupdPollTimeoutMs: 10,
    discoveryFilter: (found) => found.filter((address) => !address.endsWith(':1')),
    ...QUICK,
  })
  consumer.run(() => {})
  await sleep(30)
  lookupd.ports = [one.port, 1]
  await subscribed(one)
  lookupd.ports = [two.port]
  await one.close()
  await subscribed(two)
  assert.equal(two.sessions.length, 1)
})

void test('finds a restarted node long before the next regular poll', async () => {
  const before = await FakeNsqd.start()
  await using after = await FakeNsqd.start()
  await using lookupd = await FakeLookupd.start([before.port])
  await using consumer = new Consumer({
    topic: 't',
    channel: 'c',
    lookupd: lookupd.address,
    lookupdPollIntervalMs: 300_000,
    ...QUICK,
  })
  consumer.run(() => {})
  await subscribed(before)
  lookupd.ports = []
  await before.close()
  await until('the loss causes a poll', () => lookupd.requests.length === 2)
  lookupd.ports = [after.port]
  await subscribed(after)
  assert.equal(after.sessions.length, 1)
})

void test('nodes can be added and removed while it runs', async () => {
  await using one = await FakeNsqd.start()
  await using two = await FakeNsqd.start()
  await using consumer = consumerOf(one, { maxInFlight: 10 })
  consumer.run(() => {})
  await subscribed(one)
  await consumer.addNsqd(two.address)
  await two.until(() => two.commands.length === 2)
  assert.deepEqual(two.commands, ['SUB t c', 'RDY 5'])
  await assert.rejects(consumer.addNsqd(two.address), { message: /^already connected/ })
  consumer.removeNsqd(one.address)
  await one.until(() => one.last.isClosed, 'closed')
  assert.deepEqual(one.commands, ['SUB t c', 'RDY 10', 'RDY 5', 'CLS'])
  await two.until(() => two.commands.length === 3)
  assert.equal(two.commands[2], 'RDY 10')
  assert.throws(() => consumer.removeNsqd(one.address), { message: /^not connected/ })
  const gone = await FakeNsqd.start()
  await gone.close()
  await assert.rejects(consumer.addNsqd(gone.address), { code: 'ERR_CONNECT' })
  consumer.removeNsqd(gone.address)
})

void test('with 20 nsqd and maxInFlight 1, the one with messages gets its turn', async () => {
  // ready-control.test.ts checks the latency with a fake clock. The timeout here allows for a busy machine.
  const fakes = await Promise.all(Array.from({ length: 20 }, () => FakeNsqd.start()))
  const [busy] = fakes.slice(13)
  try {
    const nsqd = fakes.map(({ address }) => address)
    await using consumer = new Consumer({ topic: 't', channel: 'c', nsqd, ...QUICK })
    let isWaiting = true
    consumer.run(() => {
      isWaiting = false
    })
    await Promise.all(fakes.map((fake) => fake.until(() => fake.commands.length >= 1)))
    await busy!.until(() => busy!.commands.at(-1) === 'RDY 1', 'RDY 1')
    busy!.last.message('1')
    await busy!.until(() => !isWaiting, 'the message')
  } finally {
    await Promise.all(fakes.map((fake) => fake.close()))
  }
})

void test('bad names, addresses and options are refused', () => {
  const good = { topic: 't', channel: 'c', nsqd: 'h:1' }
  assert.throws(() => new Consumer({ ...good, topic: 'a b' }), { code: 'ERR_TOPIC_NAME' })
  assert.throws(() => new Consumer({ ...good, channel: '' }), { code: 'ERR_CHANNEL_NAME' })
  assert.throws(() => new Consumer({ ...good, nsqd: 'h' }), { code: 'ERR_ADDRESS' })
  assert.throws(() => new Consumer({ ...good, lookupd: 'host' }), { message: /missing port/ })
  assert.throws(() => new Consumer({ topic: 't', channel: 'c' }), { code: 'ERR_OPTION' })
  assert.throws(() => new Consumer({ ...good, heartbeatIntervalMs: -1 }), { code: 'ERR_OPTION' })
  const wrong: unknown = 'linear'
  // @ts-expect-error -- no such strategy
  assert.throws(() => new Consumer({ ...good, backoffStrategy: wrong }), {
    message: 'invalid backoffStrategy: "linear" is not one of exponential, full_jitter',
  })
  // @ts-expect-error -- a handler is a function
  assert.throws(() => new Consumer(good).run(undefined), { code: 'ERR_ARGUMENT' })
})

void test('a signal closes the consumer', async () => {
  await using fake = await FakeNsqd.start()
  await using consumer = consumerOf(fake)
  const aborter = new AbortController()
  consumer.run(() => {}, { signal: aborter.signal })
  await subscribed(fake)
  aborter.abort()
  await fake.until(() => fake.last.isClosed, 'closed')
})

void test('`from` sets the start position, and is sent only once to each nsqd', async () => {
  await using fake = await FakeNsqd.start({ identify: { extend_support: true } })
  await using consumer = consumerOf(fake, { from: '2h' })
  consumer.run(() => undefined)
  await subscribed(fake)
  fake.last.destroy()
  await fake.until(() => fake.sessions.length === 2 && fake.last.commands.length >= 2, 'again')
  assert.deepEqual(
    fake.sessions.map(({ commands }) => commands[0]),
    ['SUB t c from=2h', 'SUB t c'],
  )
})

void test('a time in `from` is sent with the zone of this process', async () => {
  await using fake = await FakeNsqd.start({ identify: { extend_support: true } })
  await using consumer = consumerOf(fake, { from: '2026-01-31T07:00' })
  consumer.run(() => undefined)
  await subscribed(fake)
  assert.match(fake.last.commands[0]!, /^SUB t c from=2026-01-31T07:00:00[Z+-]/)
})

void test('`from` fails the subscription on an nsqd without replay', async () => {
  await using fake = await FakeNsqd.start()
  await using other = await FakeNsqd.start({ identify: { extend_support: true } })
  await using consumer = consumerOf(other, { from: 'beginning' })
  consumer.on('error', () => {})
  consumer.run(() => undefined)
  await assert.rejects(consumer.addNsqd(fake.address), {
    code: 'ERR_NOT_SUPPORTED',
    message: `${fake.address} does not support starting a channel in the past`,
  })
  assert.deepEqual(fake.commands, [])
  assert.throws(() => consumerOf(fake, { from: '2 h' }), /invalid from: "2 h" is not a string/)
})
