import assert from 'node:assert/strict'
import { once } from 'node:events'
import { beforeEach, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Consumer } from '../src/consumer/consumer.ts'
import { ProducerPool } from '../src/producer/producer-pool.ts'
import { Producer } from '../src/producer/producer.ts'
import { Writer } from '../src/nsqjs/writer.ts'
import { FakeNsqd } from './support/fake-nsqd.ts'

const QUICK = { reconnectMinMs: 1, reconnectMaxMs: 5 }

const warnings: string[] = []
process.on('warning', ({ name, message }) => {
  if (name === 'TsqWarning') warnings.push(message)
})

beforeEach(() => {
  warnings.length = 0
})

async function addressOfNone(): Promise<string> {
  await using fake = await FakeNsqd.start()
  return fake.address
}

for (const Kind of [Producer, ProducerPool]) {
  void test(`with nsqd down a ${Kind.name} reports the address and cause, and warns once`, async () => {
    const nsqd = await addressOfNone()
    const refused = `${nsqd} refused the connection (ECONNREFUSED)`
    await using producer = new Kind({ nsqd, queueTimeoutMs: 60, ...QUICK })
    await assert.rejects(producer.publish('t', 'x'), { message: `${refused}, tried for 0.06 s` })
    assert.deepEqual(warnings, [
      `${refused} (printed once; listen for 'error' to see every failure)`,
    ])
  })
}

void test('a failure that reaches a listener or logger prints no warning', async () => {
  const nsqd = await addressOfNone()
  const reported: string[] = []
  const record = (text: string): void => void reported.push(text)
  const logger = { debug: () => {}, info: () => {}, warn: record, error: record }
  await using listened = new Producer({ nsqd, ...QUICK, keepConnected: true })
  listened.on('error', (error) => record(error.message))
  await using logged = new Producer({ nsqd, ...QUICK, keepConnected: true, logger })
  const refused = [listened, logged].map((producer) => assert.rejects(producer.connect()))
  await Promise.all(refused)
  await sleep(1)
  assert.ok(reported.length >= 2)
  assert.deepEqual(warnings, [])
})

void test('a publish of nsqjs that fails with neither callback nor listener is a warning', async () => {
  await using fake = await FakeNsqd.start({
    onCommand: ({ name }, session) => {
      if (name === 'PUB') session.error('E_PUB_FAILED disk full')
      return name === 'PUB'
    },
  })
  const writer = new Writer('127.0.0.1', fake.port)
  writer.connect()
  await once(writer, 'ready')
  writer.publish('t', 'x')
  await writer.close()
  await sleep(1)
  assert.match(warnings.join(), /^E_PUB_FAILED disk full /)
})

void test('a message that always fails is always requeued, and the first failure is printed', async () => {
  await using fake = await FakeNsqd.start()
  await using consumer = new Consumer({
    topic: 't',
    channel: 'c',
    nsqd: fake.address,
    maxInFlight: 10,
    maxBackoffMs: 0,
    ...QUICK,
  })
  consumer.run(() => Promise.reject(new Error('database is away')))
  await fake.until(() => fake.commands.length >= 2, 'SUB, RDY')
  const attempts = [1, 4, 5, 6, 7, 65_535]
  for (const attempt of attempts) fake.last.message(`m${attempt}`, 'x', attempt)
  await fake.until(() => fake.commands.length === 2 + attempts.length, 'the answers')
  for (const response of fake.commands.slice(2)) assert.match(response, /^REQ /)
  assert.equal(warnings.length, 1)
  assert.match(warnings[0]!, /message \S*m1\S* of t\/c: database is away/)
})

for (const [maxAttempts, handled] of [
  [undefined, [5]],
  [0, [5, 6]],
] as const) {
  void test(`with onGiveUp and maxAttempts ${maxAttempts}, attempts ${handled.join()} reach the handler`, async () => {
    await using fake = await FakeNsqd.start()
    await using consumer = new Consumer({
      topic: 't',
      channel: 'c',
      nsqd: fake.address,
      maxInFlight: 10,
      maxAttempts,
      onGiveUp: () => {},
    })
    const seen: number[] = []
    consumer.run(({ attempts }) => seen.push(attempts))
    await fake.until(() => fake.commands.length >= 2, 'SUB, RDY')
    for (const attempt of [5, 6]) fake.last.message(`m${attempt}`, 'x', attempt)
    await fake.until(() => fake.commands.length === 4, 'both FINs')
    assert.deepEqual(seen, handled)
  })
}

void test('an unknown publish option is refused, and a string is not a batch', async () => {
  await using fake = await FakeNsqd.start()
  await using producer = new ProducerPool({ nsqd: fake.address })
  const misspelt: object = { delay: 5_000 }
  const refusal = { code: 'ERR_ARGUMENT', message: 'unknown publish option "delay"; write delayMs' }
  await assert.rejects(producer.publish('t', 'x', misspelt), refusal)
  await assert.rejects(producer.publishMany('t', ['x'], misspelt), refusal)
  await producer.publish('t', 'y', { signal: AbortSignal.timeout(60_000) })
  assert.deepEqual([fake.commands, warnings], [['PUB t y'], []])
  await assert.rejects(producer.publishMany('t', 'abc' as never), { code: 'ERR_BODY_TYPE' })
})
