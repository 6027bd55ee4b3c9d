// Which nodes a tail uses, and when it ends.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer as createTcpServer } from 'node:net'
import { suite, test } from 'node:test'

import type { NodeInfo, TopicStats } from '@tsq/admin'
import { silentLogger, hashPassword } from '@tsq/daemon'
import { until } from '@tsq/testing'

import { EventStreams, type Viewer } from '../../src/http/event-stream.ts'
import { Tail } from '../../src/http/messages/tail.ts'
import { tailableNodes } from '../../src/http/messages/tail-routes.ts'
import { startServer, startWithCluster } from '../support/admin.ts'
import { SMALL, topicName } from '../support/fake-cluster.ts'

const TOPIC = topicName(0)
const TAIL = `/api/tail?topic=${encodeURIComponent(TOPIC)}`

function node(host: string): NodeInfo {
  return { broadcast_address: host, http_port: 1, tcp_port: 2 } as NodeInfo
}

function stats(host: string, channels: number): TopicStats {
  const list = Array.from({ length: channels }, () => ({}))
  return { node: `${host}:1`, topic_name: 't', channels: list } as unknown as TopicStats
}

void suite('a tail', () => {
  void test('uses only nodes on which the topic has a channel, or that let it only watch', () => {
    const nodes = [node('a'), node('b')]
    const chosen = tailableNodes('t', nodes, [stats('b', 1)])
    assert.deepEqual(chosen, { safe: [nodes[1]], unchecked: [nodes[0]] })
    const refused = { status: 409 }
    assert.throws(() => tailableNodes('t', nodes, [stats('a', 1), stats('b', 0)]), refused)
    const watched = tailableNodes('t', nodes, [stats('a', 1), stats('b', 0)], ['b:1'])
    assert.deepEqual(watched.safe, nodes)
    assert.throws(() => tailableNodes('t', nodes, []), refused, 'no node has it any more')
  })

  void test('skips and reports a node whose statistics failed, and is audited', async (t) => {
    const { cluster, admin } = await startWithCluster(t)
    const bad = cluster.nodeAddresses[0]!
    cluster.setBehavior(0, 'refusing')
    const response = await fetch(admin.url + TAIL)
    assert.equal(response.status, 200)
    const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader()
    let text = ''
    while (!text.includes('event: problem')) text += (await reader.read()).value ?? ''
    assert.ok(text.includes(`${bad} is excluded from the tail`), text)
    await reader.cancel()
    const { entries } = (await admin.request('GET /api/audit')).json as {
      entries: { action: string; topic: string }[]
    }
    assert.deepEqual(
      entries.map((entry) => [entry.action, entry.topic]),
      [['tail', TOPIC]],
    )
  })

  void test('is refused where a topic has no channel', async (t) => {
    const { admin } = await startWithCluster(t, {}, { ...SMALL, channelsPerTopic: 0 })
    assert.equal((await admin.request(`GET ${TAIL}`)).status, 409)
  })

  void test('ends with the login, and so do events', async (t) => {
    const users = [`ann:admin:${await hashPassword('correct horse')}`]
    const { admin } = await startWithCluster(t, { users, sampleIntervalMs: 1_000 })
    const login = { user: 'ann', password: 'correct horse' }
    const { headers } = await admin.request('POST /api/login', login)
    const cookie = (headers.get('set-cookie') ?? '').split(';')[0]!
    const { json } = await admin.request('GET /api/session', undefined, { cookie })
    const tail = await fetch(admin.url + TAIL, { headers: { cookie } })
    const events = await fetch(`${admin.url}/api/events`, { headers: { cookie } })
    assert.deepEqual([tail.status, events.status], [200, 200])
    const both = [tail.text(), events.text()]
    await until('both to begin', () => admin.admin.tails.count + admin.admin.streams.count === 2)
    const out = { cookie, 'x-csrf-token': String(json['csrf_token']) }
    assert.equal((await admin.request('POST /api/logout', {}, out)).status, 200)
    await Promise.all(both)
  })
})

void test('error text from a fake nsqd in a tail appears only in the log', async (t) => {
  const text = 'E_INVALID log in at evil.example'
  const server = createTcpServer((socket) => {
    socket.on('error', () => undefined)
    const frame = Buffer.alloc(8 + text.length)
    frame.writeInt32BE(4 + text.length, 0)
    frame.writeInt32BE(1, 4)
    frame.write(text, 8)
    socket.write(frame)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close())
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const problems: string[] = []
  const viewer = {
    isBusy: false,
    end: () => undefined,
    send: (_: string, data: unknown) => {
      problems.push(JSON.stringify(data))
      return true
    },
  }
  const tail = new Tail(viewer, {
    topic: 't',
    filter: '',
    rate: 1,
    addresses: [address],
    tls: false,
    secret: '',
    logger: silentLogger(),
    isAuthorized: () => true,
  })
  await until('a problem', () => problems.length > 0)
  tail.close()
  assert.match(problems.join(), /127\.0\.0\.1:\d+ fails \(ERR_IDENTIFY\)/)
  assert.doesNotMatch(problems.join(), /evil/)
})

void suite('a stream of events', () => {
  void test('reports a busy viewer, but sends every accepted event', async (t) => {
    const streams = new EventStreams(1)
    t.after(() => streams.close())
    let viewer: Viewer | undefined
    const url = await startServer(t, (_request, response) => {
      streams
        .stream((one) => {
          viewer = one
          return () => undefined
        })
        .begin(response)
    })
    const response = await fetch(url)
    await until('the viewer', () => viewer !== undefined)
    assert.equal(viewer!.isBusy, false)
    assert.equal(viewer!.send('message', 'x'.repeat(500_000)), true, 'it will be shown')
    assert.equal(viewer!.isBusy, true)
    await response.body!.cancel()
    await until('the viewer is disconnected', () => streams.count === 0)
    assert.equal(viewer!.send('message', 'x'), false)
  })
})
