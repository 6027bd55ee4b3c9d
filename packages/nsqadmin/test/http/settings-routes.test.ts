import assert from 'node:assert/strict'
import { suite, test, type TestContext } from 'node:test'

import type { AuditEntry, Features, Settings, Start } from '../../src/api.ts'
import { startWithCluster } from '../support/admin.ts'
import { topicName } from '../support/fake-cluster.ts'

const TOPIC = topicName(0)
const NAME = encodeURIComponent(TOPIC)
const SETTINGS = `/api/settings?topic=${NAME}`

/** A cluster of tsq nodes that give these responses. */
async function startTsqCluster(t: TestContext, responses: Readonly<Record<string, object>> = {}) {
  const setup = await startWithCluster(t)
  setup.cluster.responses.set('/info', { features: ['settings', 'replay', 'juggling'] })
  for (const [path, response] of Object.entries(responses))
    setup.cluster.responses.set(path, response)
  const audit = async (): Promise<AuditEntry> => {
    const { entries } = (await setup.admin.request('GET /api/audit')).json as {
      entries: AuditEntry[]
    }
    return entries[0]!
  }
  /** The requests that the nodes received, except for `/info`. */
  const writes = (): string[] => setup.cluster.requests.filter((line) => !line.includes('/info'))
  return { ...setup, audit, writes }
}

void suite('settings', () => {
  void test('are shown per node, with their allowed values', async (t) => {
    const { admin } = await startTsqCluster(t, {
      '/topic/settings': {
        settings: { max_attempts: 5, ttl: null },
        own: { max_attempts: 5 },
        from: {},
        channels: { mail: { rate: 50 } },
      },
    })
    const { rows, nodes, message } = (await admin.request(`GET ${SETTINGS}`))
      .json as unknown as Settings
    assert.equal(message, '')
    assert.equal(nodes.length, 2)
    assert.deepEqual(nodes[0]?.settings, { max_attempts: '5', ttl: '' })
    assert.deepEqual(nodes[0].channels, { mail: { rate: '50' } })
    const full = rows.find(({ name }) => name === 'when_full')
    assert.deepEqual(
      [full?.choices, full?.of_channels],
      [['refuse', 'drop_oldest', 'drop_largest'], true],
    )
    const ofChannel = (await admin.request(`GET ${SETTINGS}&channel=channel-0`))
      .json as unknown as Settings
    assert.ok(ofChannel.rows.length < rows.length)
    assert.ok(ofChannel.rows.every((row) => row.of_channels))
  })

  void test('are validated as by nsqd, before any node is contacted', async (t) => {
    const { admin, writes } = await startTsqCluster(t)
    const wrong: [object, RegExp][] = [
      [
        { rate: 'fast', when_full: 'panic' },
        /rate="fast": must be a number from 0\.1 to .*when_full="panic": must/,
      ],
      [{ retain: '7d' }, /retain: unknown/],
      [{}, /nothing is set/],
    ]
    for (const [change, problem] of wrong) {
      const [status, message] = await admin.outcome(`PUT ${SETTINGS}`, change)
      assert.equal(status, 400)
      assert.match(String(message), /^INVALID_SETTING /)
      assert.match(String(message), problem)
    }
    const ofTopic = await admin.outcome(`PUT ${SETTINGS}&channel=channel-0`, { retain_for: '7d' })
    assert.deepEqual(ofTopic, [
      400,
      'INVALID_SETTING retain_for: can only be set on a topic, not on a channel',
    ])
    assert.deepEqual(writes(), [])
  })

  void test('are set on every node, and the audit log says which', async (t) => {
    const { admin, writes, audit } = await startTsqCluster(t)
    const { json } = await admin.request(`PUT ${SETTINGS}`, { max_attempts: '5', ttl: null })
    assert.deepEqual([json['message'], (json['results'] as unknown[]).length], ['', 2])
    const [first, ...others] = writes().filter((line) => !/^GET|dry_run=true$/.test(line))
    assert.ok(first!.startsWith(`PUT /topic/settings?topic=${TOPIC}&cluster=true&request_id=`))
    assert.deepEqual(others, [first])
    const { action, topic, ok, message } = await audit()
    assert.deepEqual(
      [action, topic, ok, message],
      ['set_topic', TOPIC, true, 'max_attempts=5 ttl='],
    )
  })

  void test("are unavailable if all nodes run NSQ's nsqd", async (t) => {
    const { admin, cluster } = await startWithCluster(t)
    const { nodes } = (await admin.request(`GET /api/features?topic=${NAME}`))
      .json as unknown as Features
    assert.deepEqual(
      nodes.map(({ features }) => features),
      [[], []],
    )
    const missing = [404, 'NOT_SUPPORTED']
    assert.deepEqual(await admin.outcome(`GET ${SETTINGS}`), missing)
    assert.deepEqual(await admin.outcome(`PUT ${SETTINGS}`, { rate: 5 }), missing)
    const seek = { topic: TOPIC, channel: 'channel-0', to: '2h' }
    assert.deepEqual(await admin.outcome('POST /api/seek', seek), missing)
    assert.ok(cluster.requests.every((line) => line.startsWith('GET /info')))
  })
})

void suite('replay', () => {
  const position = { from: '0140010000000007', time: '2026-01-31T07:00:00.000Z', messages: 12 }

  void test('is previewed without a change', async (t) => {
    const { admin, writes } = await startTsqCluster(t, {
      '/channel/create': position,
      '/channel/seek': position,
    })
    const { json } = await admin.request(`GET /api/start?topic=${NAME}&at=beginning`)
    const { at, nodes } = json as unknown as Start
    assert.deepEqual([at, nodes.map(({ messages }) => messages)], [null, [12, 12]])
    assert.ok(writes().every((line) => line.endsWith('from=beginning&dry_run=true')))
    const [status, message] = await admin.outcome(`GET /api/start?topic=${NAME}&at=soon`)
    assert.deepEqual([status, message], [400, 'INVALID_PLACE'])
    await admin.request(`GET /api/start?topic=${NAME}&channel=channel-0&at=end`)
    const ofChannel = `POST /channel/seek?topic=${TOPIC}&channel=channel-0&keep_unread=false&to=end&dry_run=true`
    assert.deepEqual(writes().slice(2), [ofChannel, ofChannel])
  })

  void test('seeks to the same time on every node, and is audited', async (t) => {
    const { admin, writes, audit } = await startTsqCluster(t, { '/channel/seek': position })
    const to = '2026-01-31T08:00+01:00'
    const { json } = await admin.request('POST /api/seek', {
      topic: TOPIC,
      channel: 'channel-0',
      to,
    })
    const results = json['results'] as { ok: boolean; count: number }[]
    assert.deepEqual(
      results.map(({ ok, count }) => [ok, count]),
      [
        [true, 12],
        [true, 12],
      ],
    )
    const time = encodeURIComponent('2026-01-31T07:00:00.000Z')
    const seek = `POST /channel/seek?topic=${TOPIC}&channel=channel-0&keep_unread=true&to=${time}`
    assert.deepEqual(writes(), [`${seek}&dry_run=true`, `${seek}&dry_run=true`, seek, seek])
    const { action, channel, message } = await audit()
    assert.deepEqual(
      [action, channel, message],
      ['seek_channel', 'channel-0', 'to 2026-01-31T07:00:00.000Z'],
    )
  })

  void test('creates a new channel, but does not move an existing one', async (t) => {
    const { admin, writes } = await startTsqCluster(t, { '/channel/create': position })
    const body = { topic: TOPIC, channel: 'reports', from: 'beginning' }
    const made = (await admin.request('POST /api/topics', body)).json as {
      results: { count: number }[]
    }
    assert.deepEqual(
      made.results.map(({ count }) => count),
      [12, 12],
    )
    const before = writes().length
    const again = { ...body, channel: 'channel-0' }
    const { results } = (await admin.request('POST /api/topics', again)).json as {
      results: { ok: boolean; error: string }[]
    }
    assert.ok(results.every(({ ok, error }) => !ok && error.includes('already')))
    assert.equal(writes().length, before)
  })
})
