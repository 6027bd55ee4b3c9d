// Anyone can register an arbitrary server as an nsqd.

import assert from 'node:assert/strict'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { suite, test, type TestContext } from 'node:test'

import { ClusterInfo } from '../src/index.ts'
import { producer, type Say, upstream } from './support/upstream.ts'

const LURE = 'log in at evil.example'

async function clusterWith(t: TestContext, says: Readonly<Record<string, Say>>, nsqdSecret = '') {
  const nsqd = await upstream(t, says)
  const lookupd = await upstream(t, {
    '/nodes': { producers: [producer(nsqd.address)] },
    '/topics': demanding('Basic realm="nsqd"').say,
  })
  const cluster = new ClusterInfo({ lookupds: [lookupd.address], nsqdSecret })
  t.after(() => cluster.close())
  return { cluster, nodes: (await cluster.nodes()).value }
}

/** A server that demands a secret and records what it receives. */
function demanding(challenge: string): { say: Say; told: (string | undefined)[] } {
  const told: (string | undefined)[] = []
  const say = ({ headers }: IncomingMessage, response: ServerResponse): void => {
    told.push(headers.authorization)
    if (headers.authorization !== undefined) response.end('{"topics":[]}')
    else response.writeHead(401, { 'WWW-Authenticate': challenge }).end()
  }
  return { say, told }
}

void suite('a fake node', () => {
  const answers: readonly (readonly [what: string, say: Say])[] = [
    ['an error', { status: 500, json: { message: LURE } }],
    ['a code that is none', { status: 404, json: { message: 'LOG_IN_AT_EVIL_EXAMPLE' } }],
    ['a text', (_, response) => void response.end(LURE)],
    ['a name', { topics: [{ topic_name: LURE }] }],
  ]
  for (const [what, say] of answers) {
    void test(`cannot make users see ${what} of its own`, async (t) => {
      const { cluster, nodes } = await clusterWith(t, { '/stats': say })
      await assert.rejects(cluster.stats(nodes), ({ message }: Error) => {
        assert.doesNotMatch(message, /log.in/i)
        return message.includes('http://127.0.0.1:')
      })
    })
  }

  void test('shows no more than names, numbers and versions', async (t) => {
    const odd = producer('127.0.0.1:4151', {
      hostname: LURE,
      version: LURE,
      topology_zone: LURE,
      remote_address: LURE,
      topics: [LURE, 'a'],
      tombstones: [false, true],
    })
    const lookupd = await upstream(t, { '/nodes': { producers: [odd] } })
    const cluster = new ClusterInfo({ lookupds: [lookupd.address] })
    t.after(() => cluster.close())
    const { value } = await cluster.nodes()
    assert.doesNotMatch(JSON.stringify(value), /evil/)
    assert.deepEqual(value[0]?.topics, [{ topic: 'a', tombstoned: true }])
  })

  void test('hides no other node', async (t) => {
    const bad = [{ broadcast_address: '<b>' }, { http_port: 'x' }].map((more) =>
      producer('127.0.0.1:1', more),
    )
    const lookupd = await upstream(t, {
      '/nodes': { producers: [...bad, producer('127.0.0.1:4151')] },
    })
    const cluster = new ClusterInfo({ lookupds: [lookupd.address] })
    t.after(() => cluster.close())
    const { value, warnings } = await cluster.nodes()
    assert.equal(value.length, 1)
    assert.match(warnings.join(), /\/nodes": 2 invalid nsqd registrations ignored$/)
  })
})

void suite('the secret for nsqds', () => {
  const shown = `Basic ${Buffer.from(':s3cret').toString('base64')}`

  void test('is sent after a challenge, and with every later request', async (t) => {
    const { say, told } = demanding('Basic realm="nsqd"')
    const { cluster, nodes } = await clusterWith(t, { '/stats': say }, 's3cret')
    await cluster.stats(nodes)
    await cluster.stats(nodes)
    assert.deepEqual(told, [undefined, shown, shown])
  })

  void test('is not sent to other servers or to nsqlookupd', async (t) => {
    const { say, told } = demanding('Basic realm="wiki"')
    const { cluster, nodes } = await clusterWith(t, { '/stats': say }, 's3cret')
    await assert.rejects(cluster.stats(nodes), /got response 401 Unauthorized from/)
    assert.deepEqual(told, [undefined])
    await assert.rejects(cluster.topics(), /got response 401/)
  })
})
