// Anyone can register an arbitrary server as an nsqd.

import assert from 'node:assert/strict'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { suite, test, type TestContext } from 'node:test'

import { Api } from '../src/http/api.ts'
import { ClusterInfo } from '../src/index.ts'
import { producer, type Stub, upstream } from './support/upstream.ts'

const PHISHING_TEXT = 'log in at evil.example'

async function clusterWith(t: TestContext, stubs: Readonly<Record<string, Stub>>, nsqdSecret = '') {
  const nsqd = await upstream(t, stubs)
  const lookupd = await upstream(t, {
    '/nodes': { producers: [producer(nsqd.address)] },
    '/topics': demanding('Basic realm="nsqd"').stub,
  })
  const cluster = new ClusterInfo({ lookupds: [lookupd.address], nsqdSecret })
  t.after(() => cluster.close())
  return { cluster, nodes: (await cluster.nodes()).value }
}

/** A server that demands a secret and records what it receives. */
function demanding(challenge: string): { stub: Stub; authorizations: (string | undefined)[] } {
  const authorizations: (string | undefined)[] = []
  const stub = ({ headers }: IncomingMessage, response: ServerResponse): void => {
    authorizations.push(headers.authorization)
    if (headers.authorization !== undefined) response.end('{"topics":[]}')
    else response.writeHead(401, { 'WWW-Authenticate': challenge }).end()
  }
  return { stub, authorizations }
}

void suite('a fake node', () => {
  const responses: readonly (readonly [what: string, stub: Stub])[] = [
    ['an error', { status: 500, json: { message: PHISHING_TEXT } }],
    ['a code that is none', { status: 404, json: { message: 'LOG_IN_AT_EVIL_EXAMPLE' } }],
    [
      'an explanation',
      { status: 409, json: { message: 'SCHEDULE_CONFLICT', detail: PHISHING_TEXT } },
    ],
    ['a text', (_, response) => void response.end(PHISHING_TEXT)],
    ['a name', { topics: [{ topic_name: PHISHING_TEXT }] }],
  ]
  for (const [what, stub] of responses) {
    void test(`cannot make users see ${what} of its own`, async (t) => {
      const { cluster, nodes } = await clusterWith(t, { '/stats': stub })
      await assert.rejects(cluster.stats(nodes), ({ message }: Error) => {
        assert.doesNotMatch(message, /log.in/i)
        return message.includes('http://127.0.0.1:')
      })
    })
  }

  void test('shows no more than names, numbers and versions', async (t) => {
    const odd = producer('127.0.0.1:4151', {
      hostname: PHISHING_TEXT,
      version: PHISHING_TEXT,
      topology_zone: PHISHING_TEXT,
      remote_address: PHISHING_TEXT,
      topics: [PHISHING_TEXT, 'a'],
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
    const { stub, authorizations } = demanding('Basic realm="nsqd"')
    const { cluster, nodes } = await clusterWith(t, { '/stats': stub }, 's3cret')
    await cluster.stats(nodes)
    await cluster.stats(nodes)
    assert.deepEqual(authorizations, [undefined, shown, shown])
  })

  void test('is not sent to other servers', async (t) => {
    const { stub, authorizations } = demanding('Basic realm="wiki"')
    const { cluster, nodes } = await clusterWith(t, { '/stats': stub }, 's3cret')
    await assert.rejects(cluster.stats(nodes), /got response 401 Unauthorized from/)
    assert.deepEqual(authorizations, [undefined])
  })

  void test('is sent to an nsqd that answers lookups', async (t) => {
    const { cluster } = await clusterWith(t, {}, 's3cret')
    assert.deepEqual((await cluster.topics()).value, [])
  })
})

const refusal = (message: string): Stub => ({ status: 400, json: { message, detail: 'why' } })

void test('only the refusals of a schedule are quoted', async (t) => {
  const { address } = await upstream(t, {
    '/schedule': refusal('INVALID_SCHEDULE'),
    '/schedule/run': refusal('INVALID_TOPIC'),
  })
  const api = new Api()
  t.after(() => api.close())
  await assert.rejects(api.post(address, '/schedule', {}), { message: 'INVALID_SCHEDULE: why' })
  await assert.rejects(
    api.post(address, '/schedule/run', {}),
    ({ message }) => !/why/.test(message),
  )
})

void test("a response has a code only if it is one of a node's", async (t) => {
  const codes = {
    INVALID_ARG_MAX_PAUSE: true,
    TOPIC_FULL: true,
    UNREACHABLE: false,
    OTHER_TEXT: false,
    [`INVALID_ARG_${'X'.repeat(33)}`]: false,
  }
  const stubs = Object.keys(codes).map((code) => [`/${code}`, refusal(code)] as const)
  const { address } = await upstream(t, Object.fromEntries(stubs))
  const api = new Api()
  t.after(() => api.close())
  for (const [code, isKnown] of Object.entries(codes)) {
    const serverCode = isKnown ? code : undefined
    await assert.rejects(api.post(address, `/${code}`, {}), { serverCode })
  }
})
