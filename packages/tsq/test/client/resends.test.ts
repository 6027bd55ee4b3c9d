// A pool that sends a publish again, because its response was lost, stores it once.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { test, type TestContext } from 'node:test'

import { Random, SEED, until } from '@tsq/testing'

import { Admin, Consumer, type Message, openBroker, ProducerPool } from '../../src/index.ts'

/** A broker behind a port that loses the response to the first publish of `lost`. */
async function startNode(t: TestContext, cuts: { count: number }) {
  const broker = await openBroker({ inMemory: true })
  const commands: string[] = []
  const server = createServer((client) => {
    const inner = broker.connect().on('error', () => {})
    let losesResponse = false
    client.on('error', () => {}).on('close', () => inner.destroy())
    client.on('data', (bytes) => {
      if (bytes.includes('lost') && cuts.count === 0) losesResponse = ++cuts.count > 0
      commands.push(...(bytes.toString('latin1').match(/M?PUB(?:_EXT)?(?= t[ \n])/g) ?? []))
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
  return {
    broker,
    admin,
    commands,
    stored,
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
  }
}

function publishAll(pool: ProducerPool, bodies: readonly string[]): Promise<unknown> {
  return Promise.all(bodies.map((body) => pool.publish('t', body)))
}

const CALLS: readonly [string, number, (pool: ProducerPool) => Promise<unknown>, object?][] = [
  ['a plain publish', 1, (pool) => pool.publish('t', 'lost')],
  ['one with a key', 1, (pool) => pool.publish('t', 'lost', { key: 'k', headers: { a: 1 } })],
  ['a delayed one', 1, (pool) => pool.publishDeferred('t', 'lost', 60_000)],
  ['a batch', 2, (pool) => pool.publishMany('t', ['lost', 'lost'])],
  ['a batch with a header', 2, (pool) => pool.publishMany('t', ['lost', 'lost'], { key: 'k' })],
  ['a delayed batch', 2, (pool) => pool.publishMany('t', ['lost', 'lost'], { delayMs: 60_000 })],
  ['a batch with ids', 2, (pool) => pool.publishMany('t', ['lost', 'b'], { ids: ['a', 'b'] })],
  ['the publishes of one turn', 9, (pool) => publishAll(pool, Array<string>(9).fill('lost'))],
  [
    'the delayed publishes of one turn',
    6,
    (pool) =>
      Promise.all(
        [9, 8, undefined, 7, 7, 6].map((s) =>
          pool.publish('t', 'lost', s ? { delayMs: s * 10_000 } : {}),
        ),
      ),
  ],
  [
    'publishes of one turn with headers',
    4,
    (pool) =>
      Promise.all([1, 2, undefined, 4].map((a) => pool.publish('t', 'lost', { headers: { a } }))),
  ],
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

test('an id changes neither headers nor body, and no two messages share one', async (t) => {
  const { broker, address } = await startNode(t, { count: 1 })
  await using pool = new ProducerPool({ nsqd: address })
  const random = new Random(SEED)
  const kinds = [
    [{ headers: { a: 'é', b: [1] } }, { a: 'é', b: [1] }],
    [{ headers: { omitted: undefined } }, {}],
    [{ key: 'k' }, { '##key': 'k' }],
    [{ delayMs: 1 }, { '##defer': '1' }],
    [{ delayMs: 20 }, { '##defer': '20' }],
  ] as const
  const sent = new Map<string, object>()
  const publishes = Array.from({ length: 200 }, () => {
    const [options, headers] = random.pick(kinds)
    const bodies = Array.from({ length: random.pick([1, 1, 3]) }, () => {
      const body = String(sent.size).padEnd(random.pick([1, 3_000, 16_380, 70_000]), 'x')
      sent.set(body, headers)
      return body
    })
    if (bodies.length > 1) return pool.publishMany('t', bodies, options)
    return pool.publish('t', bodies[0]!, options)
  })
  await Promise.all(publishes)
  const received: Message[] = []
  await using consumer = new Consumer({ nsqd: broker, topic: 't', channel: 'c', headers: true })
  consumer.run((message) => void received.push(message))
  await until('all have arrived', () => received.length === sent.size)
  for (const { body, headers } of received) {
    const { '##id': id, '##batch': _batch, ...others } = headers
    if (id !== undefined)
      assert.match(
        id as string,
        /^[\da-f]{8}-[\da-f]{4}-8[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{4}74737100$/,
      )
    assert.deepEqual(others, sent.get(body.toString()))
  }
})

test('a delay that is too long fails only its own publish', async (t) => {
  const { address, stored } = await startNode(t, { count: 1 })
  await using pool = new ProducerPool({ nsqd: address }).on('error', () => {})
  const results = await Promise.allSettled(
    [60_000, 60_000, 1e13, 60_000].map((delayMs) => pool.publish('t', 'x', { delayMs })),
  )
  assert.deepEqual(
    results.map(({ status }) => status),
    ['fulfilled', 'fulfilled', 'rejected', 'fulfilled'],
  )
  assert.equal(await stored(), 3)
})

test('messages with as many headers as nsqd takes are published', async (t) => {
  const { address, stored } = await startNode(t, { count: 1 })
  await using pool = new ProducerPool({ nsqd: address })
  for (const length of [63, 64]) {
    const headers = Object.fromEntries(Array.from({ length }, (_, i) => [`h${i}`, i]))
    await pool.publish('t', 'a', { headers })
    await pool.publishMany('t', ['b', 'c'], { headers })
  }
  assert.deepEqual([await stored(), pool.stats.connects], [6, 1])
})

test('the publishes of one turn share a command, and are sent again one by one', async (t) => {
  const { address, commands, stored } = await startNode(t, { count: 0 })
  await using pool = new ProducerPool({ nsqd: address }).on('error', () => {})
  await publishAll(pool, ['a', 'b', 'lost'])
  assert.deepEqual(commands, ['PUB_EXT', 'MPUB', 'PUB_EXT', 'PUB_EXT', 'PUB_EXT'])
  assert.equal(await stored(), 3)
})

test('publishes of any kind and size keep their topics and their order', async (t) => {
  const { broker, address } = await startNode(t, { count: 1 })
  await using pool = new ProducerPool({ nsqd: address })
  const random = new Random(SEED)
  const sent = { t: [] as string[], u: [] as string[] }
  const publishes = Array.from({ length: 400 }, (_, i) => {
    const topic = random.chance(0.1) ? 'u' : 't'
    const body = String(i).padEnd(random.chance(0.05) ? 20_000 : random.pick([1, 3_000]))
    sent[topic].push(body)
    if (random.chance(0.05)) return pool.publishMany(topic, [body])
    return pool.publish(topic, body, random.chance(0.05) ? { headers: { a: 1 } } : undefined)
  })
  await Promise.all(publishes)
  for (const [topic, bodies] of Object.entries(sent)) {
    const received: string[] = []
    await using consumer = new Consumer({ nsqd: broker, topic, channel: 'c' })
    consumer.run(({ body }) => void received.push(body.toString()))
    await until('all have arrived', () => received.length === bodies.length)
    assert.deepEqual(received, bodies)
  }
})

test('a publish that is refused does not fail those that shared its command', async (t) => {
  const { admin, address, stored } = await startNode(t, { count: 1 })
  await admin.createChannel('t', 'full')
  await admin.setChannelSettings('t', 'full', { filter: 'json:/kind == "x"', max_depth: 1 })
  await using pool = new ProducerPool({ nsqd: address }).on('error', () => {})
  await pool.publish('t', '{"kind":"x"}')
  const results = ['a', 'b', 'x', 'c'].map((kind) =>
    pool.publish('t', JSON.stringify({ kind })).then(
      () => 'OK',
      (error) => error.serverCode,
    ),
  )
  assert.deepEqual(await Promise.all(results), ['OK', 'OK', 'E_PUB_FAILED', 'OK'])
  assert.equal(await stored(), 4)
})

test('messages around the size that leaves room for an id are published', async (t) => {
  const { address, stored } = await startNode(t, { count: 1 })
  await using pool = new ProducerPool({ nsqd: address })
  // With these options, an id makes the headers and their length 49, 57 and 67 bytes long.
  for (const [options, bytes] of [
    [{}, 49],
    [{ headers: { a: 123 } }, 57],
    [{ delayMs: 60_000 }, 67],
  ] as const)
    for (const more of [0, 1])
      await pool.publish('t', 'x'.repeat(1_048_576 - bytes + more), options)
  assert.deepEqual([await stored(), pool.stats.connects], [6, 1])
})

test('messages that leave no room for a header are still published', async (t) => {
  const { address, stored } = await startNode(t, { count: 1 })
  await using pool = new ProducerPool({ nsqd: address })
  const largest = 'x'.repeat(1_048_576)
  await Promise.all([publishAll(pool, ['a', 'b', largest]), pool.publishMany('t', [largest, 'c'])])
  assert.deepEqual([await stored(), pool.stats.connects], [5, 1])
})
