import assert from 'node:assert/strict'
import { getEventListeners, once } from 'node:events'
import { test } from 'node:test'
import { TEST_CERT, until } from '@tsq/testing'
import { Writer } from '../../src/nsqjs/writer.ts'
import { ProducerPool } from '../../src/producer/producer-pool.ts'
import { Producer } from '../../src/producer/producer.ts'
import { FakeLookupd } from '../support/fake-lookupd.ts'
import { FakeNsqd } from '../support/fake-nsqd.ts'
import { codesOf, Node, QUICK } from '../support/publishing.ts'

function fail(): never {
  throw new Error('user code')
}

for (const Kind of [Producer, ProducerPool]) {
  void test(`${Kind.name}: listeners and loggers that throw disturb no publish`, async () => {
    await using node = await Node.start()
    node.refuse = ([body]) => (body === 'bad' ? 'E_BAD_MESSAGE invalid' : undefined)
    const logger = { debug: fail, info: fail, warn: fail, error: fail }
    const producer = new Kind({ nsqd: node.address, logger, ...QUICK }) as Producer
    const errors = new Set<string>()
    producer.on('connect', fail).on('disconnect', fail)
    producer.on('error', ({ message }) => errors.add(message)).on('error', fail)
    const codes = await codesOf(['a', 'bad', 'b'].map((body) => producer.publish('t', body)))
    await producer.close()
    assert.deepEqual(codes, ['ok', 'ERR_SERVER', 'ok'])
    assert.deepEqual(
      [...errors],
      ['connect', 'disconnect'].map((event) => `a listener for '${event}' failed: user code`),
    )
  })

  void test(`${Kind.name}: an invalid argument fails only its own publish`, async () => {
    await using node = await Node.start()
    await using producer = new Kind({ nsqd: node.address, batchMaxMessages: 10 })
    const sparse = ['x']
    sparse[2] = 'x'
    const transferred = new Uint8Array(8)
    const first = producer.publish('t', 'first', { signal: null as never })
    const invalid = [
      ...[NaN, -1, 0.5, Infinity, 2 ** 53].flatMap((ms) => [
        producer.publishDeferred('t', 'x', ms),
        producer.publishMany('t', ['x'], { delayMs: ms }),
      ]),
      producer.publish('t', null as never),
      producer.publish('t', transferred),
      producer.publish('t', 'x', { signal: {} as never }),
      producer.publish('t', 'x', { key: 7 as never }),
      producer.publish('t', 'x', { headers: { a: { toJSON: fail } } }),
      producer.publishMany('t', sparse),
      producer.publishMany('t', new Uint8Array(2) as never),
    ]
    structuredClone(transferred, { transfer: [transferred.buffer] })
    const last = producer.publish('t', 'last')
    assert.equal((await codesOf(invalid)).indexOf('ok'), -1)
    await Promise.all([first, last])
    assert.deepEqual([node.stored, node.fake.sessions.length], [['first', 'last'], 1])
    assert.deepEqual([producer.stats.pendingMessages, producer.stats.pendingBytes], [0, 0])
  })

  void test(`${Kind.name}: timeouts beyond the range of setTimeout do not fire at once`, async () => {
    await using node = await Node.start()
    node.holdsHandshakes = true
    const ms = Number.MAX_SAFE_INTEGER
    const timeouts = { queueTimeoutMs: ms, closeTimeoutMs: ms, responseTimeoutMs: ms }
    const producer = new Kind({ nsqd: node.address, ...timeouts })
    const done = Promise.all([producer.publish('t', 'x'), producer.close()])
    setTimeout(() => node.release(), 30)
    await done
    assert.deepEqual(node.stored, ['x'])
  })
}

void test('a certificate check that throws fails the connection', async () => {
  await using fake = await FakeNsqd.start({ grants: { tls: true } })
  const tls = { ca: TEST_CERT, checkServerIdentity: fail }
  await using producer = new Producer({ nsqd: fake.address, tls }).on('error', () => {})
  await assert.rejects(producer.connect(), { code: 'ERR_TLS', message: /user code/ })
})

void test('a discoveryFilter that throws leaves the named nodes usable', async () => {
  await using node = await Node.start()
  await using lookupd = await FakeLookupd.start()
  const options = { nsqd: node.address, lookupd: lookupd.address, discoveryFilter: fail }
  await using pool = new ProducerPool(options)
  const [[error]] = await Promise.all([once(pool, 'error'), pool.publish('t', 'x', { key: 'k' })])
  assert.match(String(error), /user code/)
})

void test("a Writer reports its callbacks' and listeners' errors, and continues", async () => {
  await using node = await Node.start()
  const writer = new Writer('127.0.0.1', node.fake.port)
  const errors: string[] = []
  writer.on('error', ({ message }) => errors.push(message))
  writer.on('ready', fail).on('closed', fail).connect()
  writer.publish('t', 'a', fail)
  writer.publish('t', 'b')
  await Promise.race([writer.close(), writer.close()])
  assert.deepEqual(node.stored, ['a', 'b'])
  assert.deepEqual(errors, [
    "a listener for 'ready' failed: user code",
    'a publish callback failed: user code',
    "a listener for 'closed' failed: user code",
  ])
})

void test('many producers and calls share one listener on a signal', async () => {
  await using node = await Node.start()
  node.holdsHandshakes = true
  const { signal } = new AbortController()
  const producers = Array.from({ length: 12 }, () => new Producer({ nsqd: node.address }))
  const calls = producers.flatMap((producer) => [
    producer.connect({ signal }),
    producer.publish('t', 'x', { signal }),
  ])
  assert.equal(getEventListeners(signal, 'abort').length, 1)
  node.release()
  await Promise.all([...calls, ...producers.map((producer) => producer.close())])
  assert.equal(getEventListeners(signal, 'abort').length, 0)
})

void test('many nsqlookupd print no warning of a listener leak', async (t) => {
  const warnings = t.mock.method(process, 'emitWarning')
  await using lookupd = await FakeLookupd.start()
  const urls = Array.from({ length: 12 }, (_, i) => `http://${lookupd.address}/nodes?${i}`)
  await using _pool = new ProducerPool({ lookupd: urls })
  await until('all are asked', () => lookupd.requests.length === 12)
  assert.equal(warnings.mock.callCount(), 0)
})
