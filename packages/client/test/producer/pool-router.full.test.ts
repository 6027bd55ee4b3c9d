import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { until } from '@tsq/testing'
import { ProducerPool, type ProducerPoolOptions } from '../../src/producer/producer-pool.ts'
import { FakeLookupd } from '../support/fake-lookupd.ts'
import { FakeNsqd } from '../support/fake-nsqd.ts'
import { codesOf, connectedCount, keyOf, Node, QUICK } from '../support/publishing.ts'

/** So long that a test would time out if it depended on the back-off. */
const SLOW = { reconnectMinMs: 3_000_000, reconnectMaxMs: 3_000_000 }

/** Two nodes, and a key that belongs to `owner`. */
async function twoNodes() {
  const nodes = await Promise.all([Node.start(), Node.start()])
  const [owner, other] = nodes
  const key = keyOf(owner, nodes)
  const pools: ProducerPool[] = []
  return {
    owner,
    other,
    key,
    open(options: ProducerPoolOptions = {}) {
      const nsqd = [owner.address, other.address]
      const pool = new ProducerPool({ nsqd, ...QUICK, ...options }).on('error', () => {})
      pools.push(pool)
      const publish = (...bodies: string[]): Promise<string[]> =>
        codesOf(bodies.map((body) => pool.publish('t', body, { key })))
      const connected = (count: number) =>
        until(`${count} connected`, () => connectedCount(pool) === count)
      return { pool, publish, connected }
    },
    async [Symbol.asyncDispose]() {
      await Promise.all(pools.map((pool) => pool.close()))
      await Promise.all(nodes.map((node) => node.fake.close()))
    },
  }
}

void test('a key or id waits for its node to connect, and other publishes do not', async () => {
  await using two = await twoNodes()
  two.owner.holdsHandshakes = true
  const { pool, publish } = two.open()
  const waiting = Promise.all([publish('key'), pool.publish('t', 'id', { id: two.key })])
  await pool.publish('t', 'any')
  two.owner.release()
  await waiting
  assert.deepEqual([two.owner.stored, two.other.stored], [['key', 'id'], ['any']])
})

void test('a key waits for the first response of nsqlookupd', async () => {
  await using two = await twoNodes()
  await using lookupd = await FakeLookupd.start([two.owner.fake.port])
  const { publish } = two.open({ nsqd: two.other.address, lookupd: lookupd.address })
  await publish('1')
  assert.deepEqual(two.owner.stored, ['1'])
})

void test('a lost connection moves no key, and its publishes are sent again in order', async () => {
  await using two = await twoNodes()
  const { publish, connected } = two.open(SLOW)
  two.owner.holdsResponses = true
  const sent = publish('1', '2')
  await until('sent', () => two.owner.stored.length === 2)
  await connected(2)
  two.owner.holdsResponses = false
  two.owner.holdsHandshakes = true
  two.owner.fake.last.destroy()
  await connected(1)
  const later = publish('3')
  two.owner.release()
  assert.deepEqual([...(await sent), ...(await later)], ['ok', 'ok', 'ok'])
  assert.deepEqual([two.owner.stored, two.other.stored], [['1', '2', '1', '2', '3'], []])
})

void test('a refused publish with a key is retried once at its node, then reported', async () => {
  await using two = await twoNodes()
  const refusals = ['2', '4', '4']
  two.owner.refuse = ([body]) =>
    body === refusals[0] ? `E_PUB_FAILED channel is full ${refusals.shift()}` : undefined
  const { pool, publish, connected } = two.open()
  await connected(2)
  assert.deepEqual(await publish('1', '2', '3', '4', '5'), ['ok', 'ok', 'ok', 'ERR_SERVER', 'ok'])
  assert.deepEqual([two.owner.stored, two.other.stored], [['1', '2', '3', '5'], []])
  assert.deepEqual([pool.stats.messagesPublished, pool.stats.messagesFailed], [4, 1])
})

void test('a full node refuses its keys, and other publishes go elsewhere', async () => {
  await using two = await twoNodes()
  const { pool, publish, connected } = two.open({ maxPendingMessages: 2 })
  await connected(2)
  const codes = publish('1', '2', '3')
  await Promise.all([pool.publish('t', 'a'), pool.publish('t', 'b')])
  assert.deepEqual(await codes, ['ok', 'ok', 'ERR_QUEUE_FULL'])
  assert.deepEqual(two.other.stored, ['a', 'b'])
})

void test('a key leaves an unreachable node in order, and returns without overtaking', async () => {
  await using two = await twoNodes()
  const { pool, publish, connected } = two.open()
  two.owner.holdsResponses = two.other.holdsResponses = true
  const first = publish('1', '2')
  await until('sent', () => two.owner.stored.length === 2)
  await two.owner.fake.close()
  const second = publish('3')
  await until('failed over', () => two.other.stored.length === 3)
  assert.deepEqual(two.other.stored, ['1', '2', '3'])

  two.owner.release()
  await two.owner.restart()
  await connected(2)
  const third = publish('4')
  // Another key of the same node shows that '4' would have arrived by now.
  const probe = keyOf(two.owner, [two.owner, two.other], two.key)
  await pool.publish('t', 'probe', { key: probe })
  assert.deepEqual(two.owner.stored, ['1', '2', 'probe'])
  two.other.release()
  assert.deepEqual((await Promise.all([first, second, third])).flat(), ['ok', 'ok', 'ok', 'ok'])
  assert.equal(two.owner.stored.at(-1), '4')
})

void test('a node that is back gets its keys again before the back-off ends', async (t) => {
  await using two = await twoNodes()
  await two.owner.fake.close()
  const { publish, connected } = two.open(SLOW)
  await publish('1')
  assert.deepEqual(two.other.stored, ['1'])
  await two.owner.restart()
  const now = performance.now.bind(performance)
  t.mock.method(performance, 'now', () => now() + 1_000)
  await publish('2')
  await connected(2)
  await publish('3')
  assert.equal(two.owner.stored.at(-1), '3')
})

void test('when nodes return together, the first to connect does not get the keys of the others', async (t) => {
  await using two = await twoNodes()
  await two.owner.fake.close()
  two.other.holdsHandshakes = true
  // No recheck becomes due and no grace ends, so only the other node's return prompts an attempt at the key's node.
  t.mock.method(performance, 'now', () => 0)
  t.mock.timers.enable({ apis: ['setInterval'] })
  const realTimeout = setTimeout
  const { pool, publish } = two.open(SLOW)
  await Promise.all([
    once(pool, 'error'),
    until('accepted', () => two.other.fake.sessions.length > 0),
  ])
  await two.owner.restart()
  // The back-off of the other node is the shorter one.
  t.mock.method(globalThis, 'setTimeout', (run: () => void) => realTimeout(run, 1))
  two.other.holdsHandshakes = false
  two.other.fake.last.destroy()
  await publish('1')
  assert.deepEqual([two.owner.stored, two.other.stored], [['1'], []])
})

void test('a node that does not complete the handshake is unreachable', async () => {
  await using two = await twoNodes()
  two.owner.holdsHandshakes = true
  const { publish } = two.open({ handshakeTimeoutMs: 100 })
  assert.deepEqual(await publish('1'), ['ok'])
  assert.deepEqual(two.other.stored, ['1'])
})

void test('a publish that may have been stored is never reported as unsent', async () => {
  await using node = await Node.start()
  node.holdsResponses = true
  const pool = new ProducerPool({ nsqd: node.address, closeTimeoutMs: 0, ...QUICK })
  const codes = codesOf([pool.on('error', () => {}).publish('t', 'x')])
  await until('sent', () => node.stored.length === 1)
  await node.fake.close()
  await until('lost', () => connectedCount(pool) === 0)
  await pool.close()
  assert.deepEqual(await codes, ['ERR_OUTCOME_UNKNOWN'])
})

void test('a key skips nodes that do not support headers', async () => {
  await using plain = await FakeNsqd.start()
  await using node = await Node.start()
  await using mixed = new ProducerPool({ nsqd: [plain.address, node.address] })
  const keys = Array.from({ length: 20 }, (_, i) => `k${i}`)
  await Promise.all(keys.map((key) => mixed.publish('t', key, { key })))
  assert.deepEqual(node.stored.toSorted(), keys.toSorted())
  await using none = new ProducerPool({ nsqd: plain.address })
  await assert.rejects(none.publish('t', 'x', { key: 'k' }), { code: 'ERR_NOT_SUPPORTED' })
})

void test('an empty or partial response of nsqlookupd removes only unreachable nodes', async () => {
  await using two = await twoNodes()
  await using lookupd = await FakeLookupd.start([two.owner.fake.port, two.other.fake.port])
  const polling = { nsqd: [], lookupd: lookupd.address, lookupdPollIntervalMs: 10 }
  const { pool, publish, connected } = two.open(polling)
  await connected(2)
  for (const ports of [[], [two.other.fake.port]]) {
    lookupd.ports = ports
    const polls = lookupd.requests.length
    await until('polled', () => lookupd.requests.length > polls + 3)
    await publish('x')
  }
  assert.deepEqual([two.owner.stored, two.owner.fake.sessions.length], [['x', 'x'], 1])
  await two.owner.fake.close()
  await until('removed', () => pool.nodes.length === 1)
})

void test('a node that discoveryFilter excludes is closed after its responses', async () => {
  await using two = await twoNodes()
  await using lookupd = await FakeLookupd.start([two.owner.fake.port, two.other.fake.port])
  let excluded = ''
  const { pool, publish } = two.open({
    nsqd: [],
    lookupd: lookupd.address,
    lookupdPollIntervalMs: 10,
    discoveryFilter: (addresses) => addresses.filter((address) => address !== excluded),
  })
  two.owner.holdsResponses = true
  const first = publish('1')
  await until('sent', () => two.owner.stored.length === 1)
  excluded = two.owner.address
  await until('removed', () => pool.nodes.length === 1)
  const second = publish('2')
  two.owner.release()
  assert.deepEqual([...(await first), ...(await second)], ['ok', 'ok'])
  assert.deepEqual([two.owner.stored, two.other.stored], [['1'], ['2']])
  await until('closed', () => two.owner.fake.last.isClosed)
})

void test('a pool without nodes asks nsqlookupd again while publishes wait', async () => {
  await using node = await Node.start()
  await using lookupd = await FakeLookupd.start()
  await using pool = new ProducerPool({ lookupd: lookupd.address })
  const publishing = pool.publish('t', 'x')
  await until('polled', () => lookupd.requests.length > 0)
  lookupd.ports = [node.fake.port]
  await publishing
  assert.deepEqual(node.stored, ['x'])
})
