import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Random, SEED, until } from '@tsq/testing'
import { ProducerPool } from '../../src/producer/producer-pool.ts'
import { Producer } from '../../src/producer/producer.ts'
import { codesOf, Node, QUICK } from '../support/publishing.ts'

for (const Kind of [Producer, ProducerPool]) {
  void test(`${Kind.name}: any mix of publishes, batching and refusals keeps call order`, async () => {
    const random = new Random(SEED)
    for (const batchMaxMessages of [0, 3, 200]) {
      await using node = await Node.start()
      node.refuse = (bodies) => (bodies.includes('bad') ? 'E_BAD_MESSAGE invalid' : undefined)
      const batchLingerMs = random.between(0, 2)
      await using producer = new Kind({
        nsqd: node.address,
        batchMaxMessages,
        batchLingerMs,
        ...QUICK,
      })
      const expected: string[] = []
      const next = (): string => `m${expected.push(`m${expected.length + 1}`)}`
      const calls = [
        () => producer.publish('t', next()),
        () => producer.publish('t', next()),
        () => producer.publish('t', next(), { key: `k${expected.length % 3}` }),
        () => producer.publish('t', next(), { id: `i${expected.length}` }),
        () => producer.publish('t', next(), { headers: { a: 1 } }),
        () => producer.publishDeferred('t', next(), 5),
        () => producer.publishMany('t', [next(), next()]),
        () => producer.publishForId('t', next()),
      ]
      const publishing: Promise<unknown>[] = []
      for (let i = 0; i < 150; i++) {
        publishing.push(calls[i < calls.length ? i : Math.floor(random.next() * calls.length)]!())
        if (random.chance(0.04)) {
          publishing.push(assert.rejects(producer.publish('t', 'bad'), { code: 'ERR_SERVER' }))
        }
        if (random.chance(0.1)) await new Promise((resolve) => void setTimeout(resolve, 1))
      }
      await Promise.all(publishing)
      assert.deepEqual(node.stored, expected)
      assert.equal(producer.stats.messagesPublished, expected.length)
    }
  })

  void test(`${Kind.name}: a publish from a listener or logger queues behind earlier ones`, async () => {
    await using node = await Node.start()
    const publish = (body: string): void => void producer.publish('t', body)
    const logger = { ...console, info: () => publish('logger') }
    const producer: Producer = new Kind({ nsqd: node.address, logger }) as Producer
    producer.on('connect', () => publish('listener'))
    await producer.publish('t', 'first')
    await producer.close()
    assert.deepEqual(node.stored, ['first', 'logger', 'listener'])
  })

  void test(`${Kind.name}: flush waits for earlier publishes only`, async () => {
    await using node = await Node.start()
    const options = { batchMaxMessages: 10, batchLingerMs: 60_000, closeTimeoutMs: 0 }
    await using producer = new Kind({ nsqd: node.address, ...options })
    const earlier = producer.publish('t', 'earlier')
    await Promise.all([producer.flush(), producer.flush(), earlier])
    void producer.publish('t', 'second')
    const flushed = producer.flush()
    const later = codesOf([producer.publish('t', 'later')])
    await flushed
    assert.deepEqual(node.stored, ['earlier', 'second'])
    await producer.close()
    await later
  })
}

void test('a message that is aborted while its batch is collected is not sent', async () => {
  await using node = await Node.start()
  await using producer = new Producer({ nsqd: node.address, batchMaxMessages: 10 })
  await producer.connect()
  const aborter = new AbortController()
  const codes = codesOf([
    producer.publish('t', 'a'),
    producer.publish('t', 'b', { signal: aborter.signal }),
    producer.publish('t', 'c'),
  ])
  aborter.abort(new Error('no'))
  assert.deepEqual(await codes, ['ok', 'Error: no', 'ok'])
  assert.deepEqual(node.fake.commands, ['MPUB t a c'])
})

void test('a batch that is being collected survives a lost connection, ahead of later publishes', async () => {
  await using node = await Node.start()
  const batching = { batchMaxMessages: 10, batchLingerMs: 60_000 }
  await using producer = new Producer({ nsqd: node.address, ...batching, ...QUICK })
  await producer.connect()
  const first = producer.publish('t', '1')
  node.holdsHandshakes = true
  node.fake.last.destroy()
  await until('disconnected', () => !producer.isConnected)
  const second = producer.publish('t', '2', { id: 'i' })
  node.release()
  await Promise.all([first, second])
  assert.deepEqual(node.stored, ['1', '2'])
})
