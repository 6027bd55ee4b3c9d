import assert from 'node:assert/strict'
import type { ServerResponse } from 'node:http'
import { suite, test, type TestContext } from 'node:test'

import { until } from '@tsq/testing'

import { ClusterInfo, type ClusterInfoOptions, UpstreamError } from '../src/index.ts'
import { unusedAddress, producer, upstream } from './support/upstream.ts'

function clusterOf(t: TestContext, options: ClusterInfoOptions): ClusterInfo {
  const cluster = new ClusterInfo({ requestTimeoutMs: 20_000, ...options })
  t.after(() => cluster.close())
  return cluster
}

void suite('queries to several nsqlookupds', () => {
  void test('topics are the union of all responses, in byte order', async (t) => {
    const a = await upstream(t, { '/topics': { topics: ['b', 'a', 'Z'] } })
    const b = await upstream(t, { '/topics': { topics: ['c', 'a'] } })
    const cluster = clusterOf(t, { lookupds: [a.address, b.address] })
    assert.deepEqual(await cluster.topics(), {
      value: ['Z', 'a', 'b', 'c'],
      warnings: [],
      failed: [],
    })
  })

  void test('an empty or null list of topics is an empty list', async (t) => {
    const a = await upstream(t, { '/topics': { topics: null } })
    assert.deepEqual((await clusterOf(t, { lookupds: [a.address] }).topics()).value, [])
  })

  void test('one that is down is named in a warning; all that are down are an error', async (t) => {
    const up = await upstream(t, { '/topics': { topics: ['a'] } })
    const down = await unusedAddress()
    const { value, warnings } = await clusterOf(t, { lookupds: [down, up.address] }).topics()
    assert.deepEqual(value, ['a'])
    assert.match(warnings.join(), new RegExp(`^Get "http://${down}/topics": .*connection refused`))
    await assert.rejects(clusterOf(t, { lookupds: [down, down] }).topics(), (error) => {
      assert.ok(error instanceof UpstreamError)
      assert.match(error.message, /^failed to query any nsqlookupd: Get .*\nGet /)
      return !error.isNotFound
    })
  })

  void test('an invalid, slow or oversized response is named in a warning', async (t) => {
    const good = await upstream(t, { '/topics': { topics: ['a'] } })
    const bad: [server: ReturnType<typeof upstream>, expected: RegExp, timeoutMs?: number][] = [
      [
        upstream(t, { '/topics': (_, response) => void response.end('<html>') }),
        /invalid response/,
      ],
      [upstream(t, { '/topics': (_, response) => void response.end('[1]') }), /not an object/],
      [upstream(t, { '/topics': { topics: 'a' } }), /topics is not a list/],
      [upstream(t, { '/topics': { topics: {} } }), /topics is not a list/],
      [upstream(t, { '/topics': () => undefined }), /no answer within 500ms/, 500],
      [
        upstream(t, { '/topics': { topics: ['x'.repeat(5_000)] } }),
        /response larger than 4096 bytes/,
      ],
      [
        upstream(t, { '/topics': { status: 500, json: { message: 'INTERNAL_ERROR' } } }),
        /got response 500 Internal Server Error "\{\\"message\\":\\"INTERNAL_ERROR\\"\}" from http/,
      ],
    ]
    for (const [starting, expected, requestTimeoutMs = 20_000] of bad) {
      const { address } = await starting
      const lookupds = [address, good.address]
      const cluster = clusterOf(t, { lookupds, maxResponseBytes: 4_096, requestTimeoutMs })
      const { value, warnings } = await cluster.topics()
      assert.deepEqual(value, ['a'])
      assert.equal(warnings.length, 1)
      assert.match(warnings[0] ?? '', expected)
      assert.ok(warnings[0]?.includes(address))
    }
  })

  void test('each node is listed once, with all its connections', async (t) => {
    const a = await upstream(t, {
      '/nodes': oneNode('127.0.0.1:1', { topics: ['b', 'a'], tombstones: [true, false] }),
    })
    const b = await upstream(t, {
      '/nodes': oneNode('127.0.0.1:2', { topics: [], tombstones: [] }),
    })
    const cluster = clusterOf(t, { lookupds: [a.address, b.address] })
    assert.deepEqual((await cluster.nodes()).value, [
      {
        remote_addresses: [`${a.address}/127.0.0.1:1`, `${b.address}/127.0.0.1:2`],
        remote_address: '127.0.0.1:1',
        hostname: 'h1',
        broadcast_address: '127.0.0.1',
        tcp_port: 4150,
        http_port: 4151,
        version: '1.3.0',
        topics: [
          { topic: 'a', tombstoned: false },
          { topic: 'b', tombstoned: true },
        ],
        out_of_date: false,
      },
    ])
  })

  void test('nodes below the newest version are out of date', async (t) => {
    const versions = ['1.3.0', '1.10.0', 'nonsense', '1.10.0-beta', '1.10.0']
    const producers = versions.map((version, i) =>
      producer(`127.0.0.1:${4151 + 2 * i}`, { version, hostname: `h${i}` }),
    )
    const a = await upstream(t, { '/nodes': { producers } })
    const { value } = await clusterOf(t, { lookupds: [a.address] }).nodes()
    assert.deepEqual(
      value.map((node) => node.out_of_date),
      [true, false, true, true, false],
    )
  })

  void test('a node with an invalid address is omitted', async (t) => {
    for (const broadcast of ['a/b', 'x@y', '', 'a b', '<b>']) {
      const a = await upstream(t, {
        '/nodes': { producers: [producer('127.0.0.1:4151', { broadcast_address: broadcast })] },
      })
      const { value, warnings } = await clusterOf(t, { lookupds: [a.address] }).nodes()
      assert.deepEqual([value, warnings.length], [[], 1], broadcast)
    }
  })

  void test('a topic that only some know causes no warning; one that none knows is not found', async (t) => {
    const unknown = { status: 404, json: { message: 'TOPIC_NOT_FOUND' } }
    const a = await upstream(t, { '/lookup': unknown })
    const b = await upstream(t, { '/lookup': { channels: [], producers: [producer('x:4151')] } })
    const cluster = clusterOf(t, { lookupds: [a.address, b.address] })
    const { value, warnings } = await cluster.topicNodes('t')
    assert.deepEqual([value.length, warnings], [1, []])
    await assert.rejects(
      clusterOf(t, { lookupds: [a.address] }).topicNodes('a#ephemeral'),
      (error) => error instanceof UpstreamError && error.isNotFound,
    )
    assert.equal(a.requests.at(-1), 'GET /lookup?topic=a%23ephemeral')
  })

  void test('the addresses can be changed while it runs', async (t) => {
    const a = await upstream(t, { '/topics': { topics: ['a'] } })
    const b = await upstream(t, { '/topics': { topics: ['b'] } })
    const cluster = clusterOf(t, { lookupds: [a.address] })
    cluster.lookupds = [b.address]
    assert.deepEqual((await cluster.topics()).value, ['b'])
  })
})

void suite('queries to nsqd', () => {
  void test('without nsqlookupd, each node is queried for its topics and identity', async (t) => {
    const a = await upstream(t, { '/stats': statsOf('a'), '/info': infoOf(1_001) })
    const b = await upstream(t, { '/stats': statsOf('b'), '/info': infoOf(1_003) })
    const cluster = clusterOf(t, { lookupds: [], nsqds: [b.address, a.address] })
    assert.deepEqual((await cluster.topics()).value, ['a', 'b'])
    const nodes = (await cluster.nodes()).value
    assert.deepEqual(
      nodes.map(({ http_port: port, topics, remote_addresses: remotes }) => [
        port,
        topics,
        remotes,
      ]),
      [
        [1_001, [{ topic: 'a', tombstoned: false }], null],
        [1_003, [{ topic: 'b', tombstoned: false }], null],
      ],
    )
    const found = (await cluster.topicNodes('b')).value
    assert.deepEqual(
      found.map((node) => node.http_port),
      [1_003],
    )
  })

  void test('clients are requested only when needed', async (t) => {
    const nsqd = await upstream(t, { '/stats': { topics: [] } })
    const cluster = clusterOf(t, { lookupds: [], nsqds: [] })
    const node = { ...NODE, http_port: Number(nsqd.address.split(':')[1]) }
    await cluster.stats([node])
    await cluster.stats([node], { topic: 't', channel: 'c', clients: true })
    assert.deepEqual(nsqd.requests, [
      'GET /stats?format=json&include_clients=false',
      'GET /stats?format=json&topic=t&channel=c',
    ])
  })

  void test('an empty list of nodes is an error', async (t) => {
    await assert.rejects(
      clusterOf(t, { lookupds: [], nsqds: [] }).stats([]),
      /^UpstreamError: failed to query any nsqd: $/,
    )
  })

  void test('connections are reused', async (t) => {
    const ports = new Set<number | undefined>()
    const nsqd = await upstream(t, {
      '/topics': (request, response) => {
        ports.add(request.socket.remotePort)
        response.end('{"topics":[]}')
      },
    })
    const cluster = clusterOf(t, { lookupds: [nsqd.address] })
    for (let i = 0; i < 5; i++) await cluster.topics()
    assert.equal(ports.size, 1)
  })
})

const NODE = {
  remote_addresses: null,
  remote_address: '',
  hostname: 'h',
  broadcast_address: '127.0.0.1',
  tcp_port: 1,
  http_port: 2,
  version: '1.3.0',
  topics: null,
  out_of_date: false,
}

/** An answer of one node, seen under this address. */
function oneNode(remote: string, more: object = {}): object {
  return { producers: [producer('127.0.0.1:4151', { remote_address: remote, ...more })] }
}

function infoOf(port: number): object {
  return {
    version: '1.3.0',
    broadcast_address: '127.0.0.1',
    hostname: 'h',
    http_port: port,
    tcp_port: port - 1,
    start_time: 1,
  }
}

function statsOf(topic: string): object {
  return { topics: [{ topic_name: topic, channels: [] }] }
}

void suite('a server that accepts connections but does not respond', () => {
  void test('gets the next request if only one query was slow', async (t) => {
    let isSlow = true
    const slow = await upstream(t, {
      '/topics': (_, response) => void (isSlow || response.end('{"topics":["a"]}')),
      '/ping': {},
    })
    const cluster = clusterOf(t, {
      lookupds: [slow.address],
      skipsSilent: true,
      requestTimeoutMs: 500,
    })
    await assert.rejects(cluster.topics(), /no answer within 500ms/)
    await until('it is pinged', () => slow.requests.includes('GET /ping'))
    isSlow = false
    // The response to the ping comes first.
    await cluster.api.getText(slow.address, '/ping')
    assert.deepEqual((await cluster.topics()).value, ['a'])
  })

  void test('is skipped until it responds again', async (t) => {
    let isFrozen = true
    const thaw: (() => void)[] = []
    const reply = (_: unknown, response: ServerResponse): void => {
      if (isFrozen) thaw.push(() => response.end('OK'))
      else response.end('{"topics":["b"]}')
    }
    const frozen = await upstream(t, { '/topics': reply, '/ping': reply })
    const well = await upstream(t, { '/topics': { topics: ['a'] } })
    const lookupds = [frozen.address, well.address]
    const cluster = clusterOf(t, { lookupds, skipsSilent: true, requestTimeoutMs: 1_000 })
    assert.match((await cluster.topics()).warnings.join(), /no answer within 1s/)
    for (let i = 0; i < 3; i++) {
      const { value, warnings } = await cluster.topics()
      assert.deepEqual(value, ['a'])
      assert.match(warnings.join(), /no answer for [1-9]\d*s$/)
    }
    await until('it is asked', () => frozen.requests.length === 2)
    assert.deepEqual(
      frozen.requests,
      ['GET /topics', 'GET /ping'],
      'by one small question at a time',
    )
    isFrozen = false
    for (const go of thaw) go()
    await until('it counts again', async () => (await cluster.topics()).value.length === 2)
  })
})
