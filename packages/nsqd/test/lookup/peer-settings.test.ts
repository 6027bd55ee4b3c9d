// What a new topic does with the responses of other nodes, and without them.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'

import type { HttpResponse } from '@tsq/daemon'
import type { TopicName } from '@tsq/protocol'
import { until } from '@tsq/testing'

import { PeerSettings } from '../../src/lookup/peer-settings.ts'
import { runNsqd } from '../support/nsqd.ts'

type Respond = (path: string) => HttpResponse | Promise<HttpResponse>

const json = (status: number, body: object): HttpResponse => ({
  status,
  text: JSON.stringify(body),
})
const copy = (revision: number, topic: object): HttpResponse =>
  json(200, { revision, topic, channels: {} })
const refuse = (): never => {
  throw Object.assign(new Error('refused'), { code: 'ECONNREFUSED' })
}

async function among(t: TestContext, nodes: Record<string, Respond>, listed = Object.keys(nodes)) {
  const log: string[] = []
  const { broker } = await runNsqd(t, {}, (line) => log.push(line))
  const closing = new AbortController()
  t.after(() => closing.abort())
  const peers = Object.keys(nodes).map((address) => ({
    address,
    isListed: listed.includes(address),
  }))
  const settings = new PeerSettings({
    clock: broker.clock,
    random: broker.random,
    signal: closing.signal,
    requestTimeoutMs: 5_000,
    client: { request: async ({ host, pathname }) => nodes[host]!(pathname) },
    peersOf: async () => ({ peers, isComplete: true }),
  })
  async function create(name = 't') {
    const topic = broker.topic(name as TopicName)
    await settings.follow(topic)
    return topic
  }
  return { create, log, settings }
}

void test('the settings with the most changes win as a whole, unless they are damaged', async (t) => {
  const { create } = await among(t, {
    a: () => copy(1, { ttl: '1h', rate: 1 }),
    b: () => copy(2, { rate: 2 }),
    c: () => json(200, { revision: 9, topic: {}, channels: {}, damaged: true }),
    d: () => ({ status: 200, text: 'nonsense' }),
    e: refuse,
  })
  assert.deepEqual((await create()).settings.copy(), {
    revision: 2,
    topic: { rate: 2 },
    channels: {},
  })
})

void test("settings without a revision count, and NSQ's nsqd has none", async (t) => {
  const unknown = json(404, { message: 'NOT_FOUND' })
  const { create } = await among(t, {
    nsq: () => unknown,
    tsq: () => json(200, { revision: 0, topic: { rate: 3 }, channels: { c: { rate: 4 } } }),
  })
  const { topic, channels } = (await create()).settings.copy()
  assert.deepEqual([topic, channels], [{ rate: 3 }, { c: { rate: 4 } }])
})

void test('a listed node that cannot be reached is reported and asked again', async (t) => {
  const nodes: Record<string, Respond> = { a: refuse }
  const { create, log } = await among(t, nodes)
  const [changed, waiting] = [await create('changed'), await create('waiting')]
  changed.changeSettings({ rate: 1 })
  nodes['a'] = () => copy(5, { rate: 5 })
  await until('the settings', () => waiting.settings.revision === 5)
  assert.match(log.join(), /could not fetch this topic's settings from a /)
  await until('the conflict', () =>
    log.join().includes('keeping the settings that were changed here'),
  )
  assert.deepEqual(changed.settings.copy().topic, { rate: 1 })
})

void test('only one topic waits for a silent node, whose late response still counts', async (t) => {
  const nodes: Record<string, Respond> = {
    a: () => Promise.reject(new DOMException('late', 'TimeoutError')),
  }
  const { create } = await among(t, nodes)
  await create('first')
  const { promise: late, resolve: respond } = Promise.withResolvers<HttpResponse>()
  nodes['a'] = () => late
  const { settings } = await create('second')
  assert.equal(settings.revision, 0)
  respond(copy(1, { rate: 1 }))
  await until('the settings', () => settings.revision === 1)
})

const lacksTopic = (): HttpResponse => json(404, { message: 'TOPIC_NOT_FOUND' })

function slowNode(): { respond: Respond; finish: (response: HttpResponse) => void } {
  const { promise: response, resolve: finish } = Promise.withResolvers<HttpResponse>()
  return { respond: () => response, finish }
}

void test('a topic without settings does not wait for one slow node that is not listed', async (t) => {
  const slow = slowNode()
  const nodes = { a: lacksTopic, b: () => copy(0, {}), slow: slow.respond }
  const { create, settings } = await among(t, nodes, ['b'])
  const topic = await create()
  const change = settings.pending(topic)
  assert.ok(change, 'a change still waits')
  slow.finish(copy(1, { rate: 1 }))
  await change
  assert.deepEqual(topic.settings.copy().topic, { rate: 1 })
})

const WAITING: Record<string, [others: Record<string, Respond>, listed: string[]]> = {
  'is listed': [{ a: lacksTopic }, ['slow']],
  'is the only other node': [{}, []],
  'may have newer settings than another': [{ a: () => copy(1, { rate: 1 }) }, []],
  'is not the only one without a response': [{ a: lacksTopic, b: refuse }, []],
}
for (const [name, [others, listed]] of Object.entries(WAITING)) {
  void test(`a topic waits for a slow node that ${name}`, async (t) => {
    const slow = slowNode()
    const { create } = await among(t, { ...others, slow: slow.respond }, listed)
    const revision = create().then(({ settings }) => settings.revision)
    await setImmediate()
    slow.finish(copy(2, { rate: 2 }))
    assert.equal(await revision, 2)
  })
}
