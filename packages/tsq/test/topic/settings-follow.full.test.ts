// Without replication, settings reach the nodes that get a topic later.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { suite, test, type TestContext } from 'node:test'

import { Admin } from '@tsq/admin/api'
import { Consumer } from '@tsq/client'
import { Nsqadmin } from '@tsq/nsqadmin'
import type { Nsqd, NsqdOptions } from '@tsq/nsqd'
import { Nsqlookupd } from '@tsq/nsqlookupd'
import type { ChannelName } from '@tsq/protocol'
import { TempFolder, until } from '@tsq/testing'

import { spawnTsq, startNsqd, tsq } from '../support/tsq.ts'

const BILLING = 'billing' as ChannelName
const LOCAL = '127.0.0.1:0'

interface Found {
  readonly producers?: readonly { readonly http_port: number }[]
  readonly channels?: readonly string[]
}

async function startCluster(t: TestContext, discovery: string, count: number) {
  const nodes: Nsqd[] = []
  const lookupd = await Nsqlookupd.start({
    tcpAddress: LOCAL,
    httpAddress: LOCAL,
    broadcastAddress: '127.0.0.1',
    ...(discovery === 'gossip' && { gossipAddress: LOCAL }),
  })
  t.after(() => lookupd.close())
  const get = async (path: string) =>
    (await (await fetch(`http://${lookupd.httpAddress}${path}`)).json()) as Found
  const ports = async (path: string) =>
    ((await get(path)).producers ?? []).map(({ http_port: port }) => port)

  async function add(options: Partial<NsqdOptions> = {}): Promise<Nsqd> {
    const node = await startNsqd(t, undefined, {
      ...(discovery === 'gossip'
        ? { gossipAddress: LOCAL, gossipJoin: [lookupd.gossip!.address] }
        : { nsqlookupdTcpAddresses: [lookupd.tcpAddress] }),
      ...options,
    })
    nodes.push(node)
    await until('it is found', async () => (await ports('/nodes')).includes(node.httpPort))
    return node
  }

  async function stop(node: Nsqd): Promise<void> {
    const { httpPort } = node
    await node.close()
    await until('it is gone', async () => !(await ports('/nodes')).includes(httpPort))
  }

  async function run(line: string) {
    const outcome = await tsq(...line.split(' '), `--lookupd-http-address=${lookupd.httpAddress}`)
    assert.equal(outcome.code, 0, outcome.err)
    return outcome
  }

  for (let i = 0; i < count; i++) await add()
  return { nodes, lookupd, add, stop, run, get, listed: () => ports('/lookup?topic=orders') }
}

/** Returns the topic's overrides at the moment at which it stops holding the message back. */
async function publish({ httpAddress, broker }: Nsqd) {
  const topic = broker.topic('orders' as never)
  const release = topic.resumeFanout.bind(topic)
  const atRelease = new Promise<ReturnType<typeof topic.settings.copy>>((resolve) => {
    topic.resumeFanout = () => {
      resolve(topic.settings.copy())
      release()
    }
  })
  await fetch(`http://${httpAddress}/pub?topic=orders`, { method: 'POST', body: 'x' })
  const { topic: own, channels } = await atRelease
  return { own, channels }
}

const channelsOn = ({ broker }: Nsqd): string[] => [
  ...(broker.find('orders')?.channels.keys() ?? []),
]
const unlistedOn = (nodes: readonly Nsqd[]): boolean[] =>
  nodes.map(({ broker }) => broker.find('orders')!.isUnlisted)

for (const discovery of ['nsqlookupd', 'gossip']) {
  void suite(`with ${discovery}`, () => {
    for (const lines of [
      ['topic set orders max_attempts=5', 'channel create orders billing'],
      ['channel create orders billing', 'topic set orders max_attempts=5'],
    ]) {
      void test(`a new topic is listed on all nodes after ${lines[0]}`, async (t) => {
        const { nodes, run, listed } = await startCluster(t, discovery, 2)
        for (const line of lines) {
          const { out, err } = await run(line)
          assert.doesNotMatch(out + err, /unlisted|warning/)
          if (line.startsWith('topic set'))
            assert.equal(err.includes('max_in_flight of at least 2'), line === lines[0], err)
          await until('all are listed', async () => (await listed()).length === 2)
        }
        for (const node of nodes) {
          assert.deepEqual(node.broker.find('orders')!.settings.copy().topic, { max_attempts: 5 })
          assert.deepEqual(channelsOn(node), ['billing'])
        }
      })
    }

    void test('an existing topic is listed only where it has had a message', async (t) => {
      const { nodes, run, listed } = await startCluster(t, discovery, 3)
      await publish(nodes[0]!)
      const { out, err } = await run('topic set orders max_attempts=5')
      assert.equal(out.match(/: OK, unlisted until its first message\n/g)?.length, 2)
      assert.match(out, /\nnot covered: any node that has the topic and is down now\n$/)
      assert.equal(err, '')
      await run('channel create orders billing')
      assert.deepEqual(unlistedOn(nodes), [false, true, true])
      assert.deepEqual((await publish(nodes[1]!)).own, { max_attempts: 5 })
      await until('it is listed', async () => (await listed()).includes(nodes[1]!.httpPort))
      await until('the third is not', async () => (await listed()).length === 2)
      assert.equal(nodes[1]!.broker.find('orders')!.channel(BILLING).stats().depth, 1)
      await run('topic create orders')
      await until('all are listed', async () => (await listed()).length === 3)
    })

    void test('they outlive the only node that had the topic, and reach one that joins', async (t) => {
      const { nodes, run, add, stop, listed } = await startCluster(t, discovery, 2)
      await publish(nodes[0]!)
      await run('channel create orders billing')
      await run('topic set orders max_attempts=5 ttl=1h')
      await run('channel set orders billing rate=7')
      await run('topic unset orders ttl')
      await stop(nodes[0]!)
      assert.deepEqual(await listed(), [])
      const expected = { own: { max_attempts: 5 }, channels: { billing: { rate: 7 } } }
      assert.deepEqual(await publish(await add()), expected)
      assert.deepEqual(await publish(nodes[1]!), expected)
      assert.ok(nodes[1]!.broker.find('orders')!.channels.has(BILLING))
    })

    void test('an unlisted node that missed a change stays unlisted, and catches up', async (t) => {
      const folder = new TempFolder('tsq')
      const { nodes, run, add, stop, listed } = await startCluster(t, discovery, 1)
      await publish(nodes[0]!)
      const down = await add({ dataPath: folder.path })
      await run('topic set orders max_attempts=5 ttl=1h')
      await stop(down)
      await run('topic unset orders ttl')
      const back = await add({ dataPath: folder.path })
      t.after(() => folder[Symbol.dispose]())
      assert.equal(back.broker.find('orders')!.isUnlisted, true)
      await until('one node is listed', async () => (await listed()).length === 1)
      assert.deepEqual((await publish(back)).own, { max_attempts: 5 })
    })
  })
}

void test('a topic that is unlisted everywhere is listed by whatever prepares it', async (t) => {
  const { nodes, run } = await startCluster(t, 'nsqlookupd', 2)
  const hide = async (): Promise<void> => {
    for (const { broker } of nodes) broker.delete('orders')
    for (const { httpAddress } of nodes) {
      const url = `http://${httpAddress}/topic/settings?topic=orders&unlisted=true`
      await fetch(url, { method: 'PUT', body: '{"max_attempts":3}' })
    }
    assert.deepEqual(unlistedOn(nodes), [true, true])
  }
  for (const line of [
    'topic set orders rate=5',
    'channel create orders billing',
    'channel create orders audit 1h',
  ]) {
    await hide()
    assert.doesNotMatch((await run(line)).out, /unlisted/)
    assert.deepEqual(unlistedOn(nodes), [false, false], line)
  }

  await hide()
  const url = `http://${nodes[1]!.httpAddress}/topic/settings?topic=orders`
  await fetch(url, { method: 'PUT', body: '{"rate":5}' })
  assert.deepEqual(unlistedOn(nodes), [true, false])

  await hide()
  const consumer = new Consumer({ topic: 'orders', channel: 'sms', nsqd: nodes[0]!.tcpAddress })
  consumer.run(() => {})
  await until('it has subscribed', () => channelsOn(nodes[0]!).includes('sms'))
  await consumer.close()
  assert.deepEqual(unlistedOn(nodes), [false, true])
})

void test('two services that wait for a new topic both get its first messages', async (t) => {
  const { nodes, lookupd, run } = await startCluster(t, 'nsqlookupd', 2)
  await run('topic set orders max_attempts=5')
  const received: string[] = []
  const consumers = ['billing', 'sms'].map((channel) => {
    const consumer = new Consumer({
      topic: 'orders',
      channel,
      lookupd: lookupd.httpAddress,
      maxInFlight: 2,
    })
    consumer.run(() => void received.push(channel))
    return consumer
  })
  await until('both have subscribed', () => nodes.every((node) => channelsOn(node).length === 2))
  for (const { httpAddress } of nodes)
    await fetch(`http://${httpAddress}/pub?topic=orders`, { method: 'POST', body: 'x' })
  await until('all have arrived', () => received.length === 4)
  await Promise.all(consumers.map((consumer) => consumer.close()))
  assert.deepEqual(received.toSorted(), ['billing', 'billing', 'sms', 'sms'])
})

void test('tsq tail lists a topic only where it has had a message', async (t) => {
  const folder = new TempFolder('tsq')
  const { nodes, lookupd, run, add, stop, listed } = await startCluster(t, 'nsqlookupd', 2)
  const idle = await add({ dataPath: folder.path })
  nodes[0]!.broker.topic('orders' as never)
  await until('it is listed', async () => (await listed()).length === 1)
  await run('channel create orders billing')
  const tail = spawnTsq('tail', '-n=1', `--lookupd-http-address=${lookupd.httpAddress}`, 'orders')
  await until('it has subscribed', () =>
    nodes.every((node) => channelsOn(node).some((name) => name.startsWith('tail'))),
  )
  await publish(nodes[1]!)
  assert.equal((await tail).out, 'x\n')
  assert.equal(nodes[1]!.broker.find('orders')!.channels.get(BILLING)!.stats().depth, 1)
  assert.deepEqual(new Set(await listed()), new Set([nodes[0]!.httpPort, nodes[1]!.httpPort]))
  await stop(idle)
  const back = await add({ dataPath: folder.path })
  t.after(() => folder[Symbol.dispose]())
  assert.equal(back.broker.find('orders')!.isUnlisted, true)
})

void test('a single node is listed at once', async (t) => {
  const { nodes, run, listed } = await startCluster(t, 'nsqlookupd', 1)
  assert.equal((await run('topic set orders rate=5')).out, `${nodes[0]!.httpAddress}: OK\n`)
  await until('it is listed', async () => (await listed()).length === 1)
})

void test('a deleted channel or topic starts without settings', async (t) => {
  const { nodes, run } = await startCluster(t, 'nsqlookupd', 2)
  await publish(nodes[0]!)
  await run('channel create orders billing')
  await run('channel set orders billing rate=7')
  const channels = () => nodes[1]!.broker.find('orders')!.settings.copy().channels
  assert.deepEqual(channels(), { billing: { rate: 7 } })
  assert.equal((await run('channel pause orders billing')).out, `${nodes[0]!.httpAddress}: OK\n`)
  await run('channel delete orders billing')
  assert.deepEqual(channels(), {})
  await run('topic set orders max_attempts=5')
  await run('topic delete orders')
  assert.deepEqual(await publish(nodes[1]!), { own: {}, channels: {} })
})

void test('nsqadmin deletes a topic on its unlisted nodes too', async (t) => {
  const { nodes, run, lookupd } = await startCluster(t, 'nsqlookupd', 2)
  await publish(nodes[0]!)
  await run('topic set orders max_attempts=5')
  const ui = await Nsqadmin.start({
    httpAddress: LOCAL,
    lookupdHttpAddresses: [lookupd.httpAddress],
  })
  t.after(() => ui.close())
  await ui.sampler.first()
  const response = await fetch(`http://${ui.httpAddress}/api/topics/orders`, { method: 'DELETE' })
  assert.equal(response.status, 200)
  assert.deepEqual(
    nodes.map(({ broker }) => broker.size),
    [0, 0],
  )
})

void test("on a node that joins, a declaration yields to the operator's earlier value", async (t) => {
  const { run, add, lookupd, listed } = await startCluster(t, 'nsqlookupd', 2)
  const admin = new Admin({ lookupd: lookupd.httpAddress })
  t.after(() => admin.close())
  await run('topic set orders retain_for=1h')
  await admin.declare('orders', 'billing', { settings: { max_attempts: 3, rate: 5 } })
  await until('both are listed', async () => (await listed()).length === 2)
  await run('channel set orders billing max_attempts=4')
  const { broker } = await add()
  await admin.declare('orders', 'billing', { settings: { max_attempts: 3, rate: 6 } })
  const { settings } = broker.find('orders')!.settings.view(BILLING)
  assert.deepEqual([settings['max_attempts'], settings['rate']], [4, 6])
})

void test('with --http-auth the command covers the running nodes, and warns of later ones', async (t) => {
  const { add, lookupd } = await startCluster(t, 'nsqlookupd', 0)
  const authServer = createServer((_, response) => {
    const authorizations = [
      { topic: '.*', channels: ['.*'], permissions: ['publish', 'subscribe'] },
    ]
    response.end(JSON.stringify({ ttl: 3_600, authorizations }))
  })
  await once(authServer.listen(0, '127.0.0.1'), 'listening')
  t.after(() => authServer.close())
  const { port } = authServer.address() as AddressInfo
  const guarded = { httpAuth: true, authHttpAddresses: [`127.0.0.1:${port}`] }
  const [first, second] = [await add(guarded), await add(guarded)]
  first.broker.topic('orders' as never)
  const admin = new Admin({ lookupd: lookupd.httpAddress, authSecret: 'secret' })
  t.after(() => admin.close())
  const { unlisted, warnings } = await admin.setTopicSettings('orders', { max_attempts: 5 })
  assert.deepEqual(unlisted, [second.httpAddress])
  assert.match(warnings.join(), /^a node that joins later will not get these settings/)
  assert.deepEqual(second.broker.find('orders')!.settings.copy().topic, { max_attempts: 5 })
})

void test('a copy replaces neither newer settings nor those of a listed topic', async (t) => {
  const { httpAddress, broker } = await startNsqd(t)
  const put = async (copy: object): Promise<number> => {
    const url = `http://${httpAddress}/topic/settings/copy?topic=orders`
    return (await fetch(url, { method: 'PUT', body: JSON.stringify(copy) })).status
  }
  assert.equal(await put({ revision: -1, topic: {}, channels: {} }), 400)
  assert.equal(await put({ revision: 1, topic: {}, channels: { 'no name': {} } }), 400)
  assert.equal(broker.size, 0)
  assert.equal(await put({ revision: 2, topic: { rate: 2, partitions: 4 }, channels: {} }), 200)
  assert.equal(await put({ revision: 1, topic: { rate: 1 }, channels: {} }), 409)
  broker.find('orders')!.list()
  assert.equal(await put({ revision: 3, topic: { rate: 3 }, channels: {} }), 409)
  assert.deepEqual(broker.find('orders')!.settings.copy().topic, { rate: 2 })
})
