import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { encodeReceipt, encodeResponse, homeOf, withPartitionTag } from '@tsq/protocol'
import type { Link } from '../../src/producer/link.ts'
import type { PoolNodes } from '../../src/producer/pool-nodes.ts'
import { resolvePoolOptions } from '../../src/producer/pool-options.ts'
import { PoolRouter } from '../../src/producer/pool-router.ts'
import { ProducerPool } from '../../src/producer/producer-pool.ts'
import { Producer } from '../../src/producer/producer.ts'
import { Publish } from '../../src/producer/publish.ts'
import { FakeNsqd } from '../support/fake-nsqd.ts'

const TAG = 7

function newPipeline() {
  return { messages: 0, bytes: 0, connection: { partitionTag: undefined as number | undefined } }
}

function newLink(address: string) {
  const pipeline = newPipeline() as ReturnType<typeof newPipeline> | undefined
  return { address, pipeline, state: 'connected', isDown: false, retryWithin() {}, recheck() {} }
}

type FakeLink = ReturnType<typeof newLink>

const real = (link: FakeLink): Link => link as unknown as Link
const newPublish = (key: string | undefined, topic = 't'): Publish =>
  Object.assign(new Publish(topic, Buffer.alloc(0), Buffer.alloc(1)), { key })
const reconnect = (link: FakeLink): void =>
  void Object.assign(link, { pipeline: newPipeline(), state: 'connected', isDown: false })

/** A router over two nodes that have both reported the topic `t` as partitioned. `key` belongs to `owner`. */
function setUp(t: TestContext, maxPendingMessages = 100) {
  const clock = { nowMs: 0 }
  t.mock.method(performance, 'now', () => clock.nowMs)
  const links = [newLink('a:1'), newLink('b:1')]
  const nodes = { links, isDiscovered: true, pollIfNoneIsUp() {} }
  const options = resolvePoolOptions({ maxPendingMessages })
  const router = new PoolRouter(options, nodes as unknown as PoolNodes, () => {})
  const keyOf = (link: FakeLink, prefix = 'k'): string => {
    for (let i = 0; ; i++) if (homeOf(`${prefix}${i}`, links) === link) return `${prefix}${i}`
  }
  const routeOf = (key: string | undefined, topic?: string): FakeLink | undefined =>
    router.route(newPublish(key, topic)) as unknown as FakeLink | undefined
  const send = (key: string) => {
    const publish = newPublish(key)
    const link = router.route(publish) as unknown as FakeLink
    router.onSend(publish, real(link))
    const acknowledge = (tag: number | undefined): void => {
      link.pipeline!.connection.partitionTag = tag
      router.onReturn(publish, real(link))
    }
    return { link, acknowledge, fail: () => router.onReturn(publish, undefined) }
  }
  const report = (link: FakeLink, tag: number | undefined): void => {
    link.pipeline!.connection.partitionTag = tag
    router.onReturn(newPublish(undefined), real(link))
  }
  const disconnect = (link: FakeLink): void => {
    Object.assign(link, { pipeline: undefined, state: 'waiting' })
    router.onChange(real(link), { kind: 'disconnected', error: undefined })
  }
  const reportAll = (): void => links.forEach((link) => report(link, TAG))
  reportAll()
  const gateway = routeOf('any')!
  const owner = links.find((link) => link !== gateway)!
  const key = keyOf(owner)
  const isRefused = (name: string): boolean =>
    router.refusalOf(newPublish(name), real(routeOf(name)!)) !== undefined
  const events = { send, report, reportAll, disconnect }
  return { clock, nodes, gateway, owner, key, keyOf, routeOf, isRefused, ...events }
}

void test('a partitioned topic goes through one node, and other topics do not', (t) => {
  const { gateway, owner, key, keyOf, routeOf } = setUp(t)
  for (const one of [key, keyOf(gateway), undefined, undefined]) assert.equal(routeOf(one), gateway)
  assert.equal(routeOf(key, 'other'), owner)
  assert.notEqual(routeOf(undefined, 'other'), routeOf(undefined, 'other'))
})

void test('different pools choose different gateways', (t) => {
  let calls = 0
  t.mock.method(Math, 'random', () => ++calls / 100)
  const chosen = new Set(Array.from({ length: 10 }, () => setUp(t).gateway.address))
  assert.equal(chosen.size, 2)
})

void test('a key stays on a node of another cluster, and on one that gives no tag', (t) => {
  const { owner, key, routeOf, report } = setUp(t)
  for (const tag of [TAG + 1, undefined]) {
    report(owner, tag)
    assert.equal(routeOf(key), owner)
  }
})

void test('a plain OK from the gateway ends its use', (t) => {
  const { owner, key, routeOf, send } = setUp(t)
  send(key).acknowledge(undefined)
  assert.equal(routeOf(key), owner)
})

void test('a gateway is used for a second after its last acknowledgement', (t) => {
  const { clock, gateway, owner, key, routeOf, report } = setUp(t)
  clock.nowMs += 1_001
  assert.equal(routeOf(key), owner)
  report(gateway, TAG)
  assert.equal(routeOf(key), gateway)
})

void test('a new connection has to report its own tag', (t) => {
  const { owner, key, routeOf, disconnect } = setUp(t)
  disconnect(owner)
  reconnect(owner)
  assert.equal(routeOf(key), owner)
})

void test('a node that has left the pool is no gateway', (t) => {
  const { nodes, owner, key, routeOf } = setUp(t)
  nodes.links = [owner]
  assert.equal(routeOf(key), owner)
})

void test('a busy gateway gets no more keys of others, and keeps room for its own', (t) => {
  const { gateway, owner, key, keyOf, routeOf, isRefused } = setUp(t, 10)
  gateway.pipeline!.messages = 10
  assert.equal(routeOf(key), owner)
  gateway.pipeline!.messages = 19
  assert.equal(isRefused(keyOf(gateway)), false)
  gateway.pipeline!.messages = 20
  assert.equal(isRefused(keyOf(gateway)), true)
  Object.assign(gateway.pipeline!, { messages: 0, bytes: 1024 * 1024 })
  assert.equal(routeOf(key), owner)
})

void test('a key waits to leave the gateway, but not to go there', (t) => {
  const { gateway, owner, key, routeOf, send } = setUp(t, 10)
  const first = send(key)
  gateway.pipeline!.messages = 10
  assert.equal(routeOf(key), undefined)
  gateway.pipeline!.messages = 0
  assert.equal(routeOf(key), undefined)
  gateway.pipeline!.messages = 10
  first.acknowledge(TAG)
  const second = send(key)
  gateway.pipeline!.messages = 0
  assert.deepEqual([second.link, routeOf(key)], [owner, owner])
})

void test('after a failure at its own node, a key stays there for a minute', (t) => {
  const { clock, gateway, owner, key, routeOf, send, reportAll } = setUp(t)
  clock.nowMs += 2_000
  send(key).fail()
  clock.nowMs += 59_000
  reportAll()
  assert.equal(routeOf(key), owner)
  clock.nowMs += 1_000
  assert.equal(routeOf(key), gateway)
})

void test('after a failure at the gateway, a key stays there until it is acknowledged', (t) => {
  const { gateway, owner, key, keyOf, routeOf, send, disconnect } = setUp(t)
  send(key).fail()
  disconnect(gateway)
  assert.equal(routeOf(key), undefined)
  assert.deepEqual([routeOf(key, 'other'), routeOf(keyOf(owner, 'new'))], [owner, owner])
  reconnect(gateway)
  const retry = send(key)
  assert.equal(retry.link, gateway)
  retry.acknowledge(TAG)
  assert.equal(routeOf(key), owner)
})

void test('such a key leaves a gateway that is down, and does not return', (t) => {
  const { gateway, owner, key, routeOf, send, disconnect } = setUp(t)
  send(key).fail()
  disconnect(gateway)
  gateway.isDown = true
  assert.equal(routeOf(key), owner)
  reconnect(gateway)
  assert.equal(routeOf(key), owner)
})

void test('such a key is released after a minute, but not while it waits for the gateway', (t) => {
  const { clock, gateway, owner, key, routeOf, send, disconnect } = setUp(t)
  send(key).fail()
  disconnect(gateway)
  clock.nowMs += 60_000
  assert.equal(routeOf(key), undefined)
  reconnect(gateway)
  assert.equal(routeOf(key), owner)
})

void test('only a pool asks for tags, and it reads an OK and a receipt that have one', async () => {
  const id = '0123456789abcdef'
  const receipt = encodeReceipt({ id, traceId: 1n, sequence: 1, frameBytes: 1 })
  await using fake = await FakeNsqd.start({
    identify: { extend_support: true, partition_tags: true },
    onCommand: ({ name }, session) => {
      if (!name.startsWith('PUB')) return false
      session.raw(withPartitionTag(name === 'PUB' ? encodeResponse('OK') : receipt, -5))
      return true
    },
  })
  await using pool = new ProducerPool({ nsqd: fake.address })
  await pool.publish('t', 'a')
  assert.equal(await pool.publishForId('t', 'b'), id)
  await using producer = new Producer({ nsqd: fake.address })
  await producer.connect()
  const asked = fake.sessions.map(({ identify }) => identify['partition_tags'])
  assert.deepEqual(asked, [true, undefined])
})
