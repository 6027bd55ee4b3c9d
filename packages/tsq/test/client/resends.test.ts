// A pool that sends a publish again, because its response was lost, stores it once.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { test, type TestContext } from 'node:test'

import { until } from '@tsq/testing'

import { Admin, Consumer, type Message, openBroker, ProducerPool } from '../../src/index.ts'

/** A broker behind a port that loses the response to the first publish of `lost`. */
async function startNode(t: TestContext, cuts: { count: number }) {
  const broker = await openBroker({ inMemory: true })
  const server = createServer((client) => {
    const inner = broker.connect().on('error', () => {})
    let losesResponse = false
    client.on('error', () => {}).on('close', () => inner.destroy())
    client.on('data', (bytes) => {
      if (bytes.includes('lost') && cuts.count === 0) losesResponse = ++cuts.count > 0
      inner.write(bytes)
    })
    inner.on('data', (bytes: Buffer) => (losesResponse ? client.destroy() : client.write(bytes)))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const admin = new Admin({ nsqd: broker })
  await admin.createChannel('t', 'c')
  t.after(async () => {
    server.close()
    await broker.close()
  })
  const stored = async (): Promise<number> => {
    const { waiting, deferred } = await admin.countMessages('t', 'c')
    return waiting + deferred
  }
  return { broker, stored, address: `127.0.0.1:${(server.address() as AddressInfo).port}` }
}

const CALLS: readonly [string, number, (pool: ProducerPool) => Promise<unknown>, object?][] = [
  ['a plain publish', 1, (pool) => pool.publish('t', 'lost')],
  ['one with a key', 1, (pool) => pool.publish('t', 'lost', { key: 'k', headers: { a: 1 } })],
  ['a delayed one', 1, (pool) => pool.publishDeferred('t', 'lost', 60_000)],
  ['a batch', 2, (pool) => pool.publishMany('t', ['lost', 'lost'])],
  ['a batch with ids', 2, (pool) => pool.publishMany('t', ['lost', 'b'], { ids: ['a', 'b'] })],
  [
    'combined publishes',
    3,
    (pool) => Promise.all([1, 2, 3].map(() => pool.publish('t', 'lost'))),
    { batchMaxMessages: 10 },
  ],
]

for (const [name, count, publish, options] of CALLS) {
  test(`${name} is stored once, although another node is connected`, async (t) => {
    const cuts = { count: 0 }
    const nodes = [await startNode(t, cuts), await startNode(t, cuts)]
    await using pool = new ProducerPool({ nsqd: nodes.map(({ address }) => address), ...options })
    pool.on('error', () => {})
    await until('both are connected', () => pool.nodes.every(({ isConnected }) => isConnected))
    await publish(pool)
    assert.equal(cuts.count, 1)
    assert.equal((await nodes[0]!.stored()) + (await nodes[1]!.stored()), count)
  })
}

test("a pool's own id keeps the other headers, and is not inherited with them", async (t) => {
  const { broker, address, stored } = await startNode(t, { count: 1 })
  await using pool = new ProducerPool({ nsqd: address })
  await pool.publish('source', 'a', { headers: { tenant: 'x' } })
  await using consumer = new Consumer({
    nsqd: broker,
    topic: 'source',
    channel: 'c',
    headers: true,
  })
  const message = await new Promise<Message>((resolve) => consumer.run(resolve))
  assert.deepEqual(message.headers, { '##id': message.publishId, tenant: 'x' })
  for (const body of ['b', 'c']) await pool.publish('t', body, { headers: message.headers })
  assert.equal(await stored(), 2)
})
