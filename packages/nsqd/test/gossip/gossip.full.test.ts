import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import { suite, test, type TestContext } from 'node:test'

import type { GossipView } from '@tsq/gossip'
import { Client, findFreePort, gossipKeyFile, until } from '@tsq/testing'

import type { Nsqd, NsqdOptions } from '../../src/index.ts'
import { FakeAuthServer } from '../support/fake-auth-server.ts'
import { call, get, getJson, post } from '../support/http.ts'
import { runNsqd, temporaryFolder } from '../support/nsqd.ts'

/** Starts an nsqd that joins others, and waits until all know each other. */
async function join(
  t: TestContext,
  others: readonly Nsqd[] = [],
  options: Partial<NsqdOptions> = {},
): Promise<Nsqd> {
  const nsqd = await runNsqd(t, {
    gossipAddress: '127.0.0.1:0',
    gossipJoin: others.map(({ gossip }) => gossip!.address),
    ...options,
  })
  const all = [...others, nsqd]
  await until('all know each other', () =>
    all.every(({ gossip }) => {
      const nodes = gossip!.directory.listed()
      return nodes.length === all.length && nodes.every(({ version }) => version > 0)
    }),
  )
  return nsqd
}

/** Starts an nsqd that can't join another one at first. */
async function startAlone(t: TestContext, other: string): Promise<Nsqd> {
  let isAlone = false
  const nsqd = await runNsqd(t, { gossipAddress: '127.0.0.1:0', gossipJoin: [other] }, (line) => {
    isAlone ||= line.includes('failed to join any member')
  })
  await until('the first join has failed', () => isAlone)
  return nsqd
}

/** Whether a topic has the given number of channels, with a message in each. */
function hasMessageInChannels(nsqd: Nsqd, topic: string, count: number): boolean {
  const channels = [...(nsqd.broker.find(topic)?.channels.values() ?? [])]
  return channels.length === count && channels.every((channel) => channel.stats().depth === 1)
}

interface Lookup {
  readonly channels: string[]
  readonly producers: { readonly tcp_port: number }[]
}

async function lookUp(nsqd: Nsqd, topic: string): Promise<[string[], number[]]> {
  const { channels, producers } = (await getJson(nsqd, `/lookup?topic=${topic}`)) as Lookup
  return [channels, producers.map(({ tcp_port: port }) => port).toSorted((a, b) => a - b)]
}

function portsOf(...nodes: readonly Nsqd[]): number[] {
  return nodes.map(({ tcpPort }) => tcpPort).toSorted((a, b) => a - b)
}

void suite('an nsqd that gossips', () => {
  void test('serves the nsqlookupd API for all nodes', async (t) => {
    const a = await join(t)
    const b = await join(t, [a], { topologyZone: 'z1', topologyRegion: 'r1' })
    await post(b, '/topic/create?topic=orders')
    await post(b, '/channel/create?topic=orders&channel=billing')
    await until('a knows it', () => a.gossip!.directory.channels('orders').length === 1)
    const node = {
      remote_address: b.gossip!.address,
      hostname: os.hostname(),
      broadcast_address: '127.0.0.1',
      tcp_port: b.tcpPort,
      http_port: b.httpPort,
      version: '1.3.0',
      topology_zone: 'z1',
      topology_region: 'r1',
    }
    const lookup = await get(a, '/lookup?topic=orders')
    assert.equal(lookup, JSON.stringify({ channels: ['billing'], producers: [node] }))
    assert.equal(await get(a, '/topics'), '{"topics":["orders"]}')
    assert.equal(await get(a, '/channels?topic=orders'), '{"channels":["billing"]}')
    assert.equal(await get(a, '/channels?topic=other'), '{"channels":[]}')
    const { producers } = (await getJson(a, '/nodes')) as { readonly producers: unknown[] }
    assert.equal(producers.length, 2)
    assert.deepEqual(producers[1], { ...node, tombstones: [false], topics: ['orders'] })
    const { gossip_address: address } = (await getJson(a, '/info')) as { gossip_address: string }
    assert.equal(address, a.gossip!.address)
    assert.match(await get(a, '/metrics'), /^nsqd_gossip_members 2$/m)
    assert.match(await get(a, '/stats'), /^Gossip: 2 nodes$/m)
    const { gossip } = (await getJson(a, '/stats?format=json')) as { readonly gossip: GossipView }
    assert.deepEqual([gossip.member_count, gossip.absent], [2, []])
    const cases = [
      ['GET', '/lookup', 400, 'MISSING_ARG_TOPIC'],
      ['GET', '/lookup?topic=other', 404, 'TOPIC_NOT_FOUND'],
      ['GET', '/channels', 400, 'MISSING_ARG_TOPIC'],
      ['POST', '/topic/tombstone?topic=orders', 400, 'MISSING_ARG_NODE'],
    ] as const
    for (const [method, target, status, message] of cases) {
      const response = await call(a.httpAddress, method, target)
      assert.deepEqual([response.status, response.body], [status, `{"message":"${message}"}`])
    }
  })

  void test('gives a new topic the channels that it has elsewhere, from its first message on', async (t) => {
    const a = await join(t)
    const b = await join(t, [a])
    using consumer = await Client.open(a.tcpAddress)
    assert.equal(await consumer.request('SUB orders billing'), 'OK')
    // Immediately: the consumer may publish to another node as soon as it has its response.
    await post(b, '/pub?topic=orders', 'first')
    await until('the channel has it', () => {
      const channel = b.broker.find('orders')?.channels.get('billing' as never)
      return channel?.stats().depth === 1
    })
  })

  void test('gives a new topic the channels of departed nodes, and holds messages until the node has joined', async (t) => {
    const a = await join(t)
    const b = await join(t, [a])
    await post(b, '/topic/create?topic=orders')
    await post(b, '/channel/create?topic=orders&channel=archive')
    await until('a knows it', () => a.gossip!.directory.channels('orders').length === 1)
    await b.close()
    await until('b is gone', () => a.gossip!.directory.listed().length === 1)
    assert.deepEqual(await lookUp(a, 'orders'), [['archive'], []])
    const c = await runNsqd(t, { gossipAddress: '127.0.0.1:0', gossipJoin: [a.gossip!.address] })
    await post(c, '/pub?topic=orders', 'first')
    await until('the channel has it', () => {
      const channel = c.broker.find('orders')?.channels.get('archive' as never)
      return channel?.stats().depth === 1
    })
  })

  void test('gives a new topic its channels when all nodes start at the same moment', async (t) => {
    const address = `127.0.0.1:${await findFreePort()}`
    const dataPath = await temporaryFolder(t)
    const before = await runNsqd(t, { dataPath })
    await post(before, '/topic/create?topic=orders')
    for (const name of ['archive', 'billing']) {
      await post(before, `/channel/create?topic=orders&channel=${name}`)
    }
    await before.close()
    const early = await startAlone(t, address)
    await post(early, '/pub?topic=orders', 'first')
    await runNsqd(t, { gossipAddress: address, dataPath })
    await until('both channels have it', () => hasMessageInChannels(early, 'orders', 2))
  })

  void test('deletes a topic everywhere, the way nsqadmin does it', async (t) => {
    const a = await join(t)
    const b = await join(t, [a])
    await post(b, '/topic/create?topic=orders')
    await post(b, '/channel/create?topic=orders&channel=billing')
    await until('a knows it', async () => (await get(a, '/topics')) === '{"topics":["orders"]}')
    await post(a, '/topic/create?topic=orders')
    await until('both have it', () => a.broker.find('orders')?.channels.size === 1)
    assert.deepEqual((await lookUp(a, 'orders'))[1], portsOf(a, b))
    // Sends the deletion to node a as an nsqlookupd, then to each node.
    await post(a, '/channel/delete?topic=orders&channel=billing')
    for (const nsqd of [a, b]) await post(nsqd, '/channel/delete?topic=orders&channel=billing')
    await until('the channel is gone', async () => (await lookUp(a, 'orders'))[0].length === 0)
    await post(a, '/topic/tombstone?topic=orders&node=x:1')
    await post(a, '/topic/delete?topic=orders')
    for (const nsqd of [a, b]) await post(nsqd, '/topic/delete?topic=orders')
    for (const nsqd of [a, b]) {
      await until(
        'no node lists the topic',
        async () => (await get(nsqd, '/topics')) === '{"topics":[]}',
      )
    }
  })

  void test('fails a tombstone that it cannot relay', async (t) => {
    const a = await join(t)
    const broadcastHttpPort = await findFreePort()
    await join(t, [a], { broadcastHttpPort })
    await until('a knows it', async () =>
      (await get(a, '/nodes')).includes(`:${broadcastHttpPort},`),
    )
    const target = `/topic/tombstone?topic=orders&node=127.0.0.1:${broadcastHttpPort}`
    const { status, body } = await call(a.httpAddress, 'POST', target)
    assert.deepEqual([status, JSON.parse(body).message], [503, 'NOT_RELAYED'])
  })

  void test('refuses an invalid deletion of a name that it lacks', async (t) => {
    const a = await join(t, [])
    for (const route of ['/topic/delete?topic=x', '/channel/delete?topic=x&channel=c']) {
      const queries = ['&cluster=flase', '&dry_run=ture', '&request_id=a/b', '&cluster=true']
      const responses = queries.map((query) => call(a.httpAddress, 'POST', route + query))
      const statuses = (await Promise.all(responses)).map(({ status }) => status)
      assert.deepEqual(statuses, [400, 400, 200, 200], route)
    }
  })

  void test('with --http-auth-lookups=false, allows lookups without a secret, but not changes', async (t) => {
    await using auth = await FakeAuthServer.start()
    const a = await join(t, [], {
      httpAuth: true,
      httpAuthLookups: false,
      gossipKeyFile: gossipKeyFile(),
      authHttpAddresses: [auth.address],
    })
    for (const target of ['/topics', '/nodes', '/channels?topic=x']) {
      assert.equal((await call(a.httpAddress, 'GET', target)).status, 200)
    }
    assert.equal((await call(a.httpAddress, 'GET', '/stats')).status, 401)
    assert.equal((await call(a.httpAddress, 'POST', '/topic/delete?topic=x')).status, 401)
  })

  void test('finds a node that is started after it', async (t) => {
    const address = `127.0.0.1:${await findFreePort()}`
    const early = await startAlone(t, address)
    await runNsqd(t, { gossipAddress: address })
    await until('they know each other', () => early.gossip!.directory.listed().length === 2, {
      timeoutMs: 10_000,
    })
  })

  void test('with a key, accepts only nodes that have the same key', async (t) => {
    const file = path.join(await temporaryFolder(t), 'gossip.key')
    writeFileSync(file, Buffer.alloc(32, 1).toString('base64'))
    const a = await join(t, [], { gossipKeyFile: file })
    const stranger = await startAlone(t, a.gossip!.address)
    await join(t, [a], { gossipKeyFile: file })
    assert.equal(a.gossip!.directory.nodes.size, 2)
    assert.equal(stranger.gossip!.directory.nodes.size, 1)
  })

  void test('warns about a public address without a key', async (t) => {
    const lines: string[] = []
    const options = { gossipAddress: '0.0.0.0:0', broadcastAddress: '203.0.113.5' }
    await runNsqd(t, options, (line) => void lines.push(line))
    await until('the warning', () => lines.some((line) => line.includes('WARNING')))
    const [warning, ...others] = lines.filter((line) => line.includes('WARNING'))
    assert.deepEqual(others, [])
    assert.match(
      warning!,
      /GOSSIP: 203\.0\.113\.5 is public and no encryption keys are set.*--gossip-key-file/,
    )
  })

  void test('reports an invalid address or key', async (t) => {
    const a = await join(t)
    await assert.rejects(
      runNsqd(t, { gossipAddress: a.gossip!.address }),
      /cannot gossip on .*in use/,
    )
    await assert.rejects(
      runNsqd(t, { gossipAddress: '127.0.0.1:0', gossipKeyFile: '/nowhere' }),
      /--gossip-key-file: no such file/,
    )
  })
})

void test('an nsqd without gossip has no lookup routes', async (t) => {
  const nsqd = await runNsqd(t)
  assert.equal((await call(nsqd.httpAddress, 'GET', '/lookup?topic=x')).status, 404)
  assert.equal((await call(nsqd.httpAddress, 'POST', '/topic/delete?topic=x')).status, 404)
})
