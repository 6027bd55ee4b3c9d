// Nodes whose responses are slow, malformed, oversized or missing. The API names them and returns the data of the others.

import assert from 'node:assert/strict'
import { suite, test } from 'node:test'

import { until } from '@tsq/testing'

import { NOBODY, TestAdmin, startWithCluster } from './support/admin.ts'
import { FakeCluster, type NodeBehavior, topicName } from './support/fake-cluster.ts'

const TOPIC = encodeURIComponent(topicName(0))
const SHORT_TIMEOUT = { httpClientRequestTimeoutMs: 1_000 }
const FAULTS: readonly (readonly [NodeBehavior, RegExp])[] = [
  ['silent', /no answer within 1s/],
  ['refusing', /socket hang up|ECONNRESET|connection reset/],
  ['malformed', /topic_name is not (text|a name)/],
  ['huge', /no answer within 1s|response larger than/],
]

void suite('a cluster with failing servers', () => {
  for (const [behavior, expected] of FAULTS) {
    void test(`one node is ${behavior}: a warning names it, and the other nodes are shown`, async (t) => {
      const { cluster, admin } = await startWithCluster(t, SHORT_TIMEOUT)
      const [bad = ''] = cluster.nodeAddresses
      cluster.setBehavior(0, behavior)
      const { status, json } = await admin.request(`GET /api/topics/${TOPIC}`)
      assert.equal(status, 200)
      assert.match(String(json['message']), /^WARNING: Get "http:/)
      assert.match(String(json['message']), expected)
      assert.ok(String(json['message']).includes(bad))
      assert.equal((json['nodes'] as unknown[]).length, 1)
      const counter = await admin.request('GET /api/counter')
      assert.equal(counter.status, 200)
      assert.ok(String(counter.json['message']).includes(bad))
      assert.equal((await admin.request(`GET /api/nodes/${bad}`)).status, 502)
    })
  }

  void test('text from a fake node is never shown', async (t) => {
    const { cluster, admin } = await startWithCluster(t)
    cluster.setBehavior(0, 'phishing')
    await admin.request('POST /api/topics', { topic: 'x' })
    await until('a problem', () => admin.admin.sampler.problems.length > 0)
    const paths = [`topics/${TOPIC}`, `nodes/${cluster.nodeAddresses[0]}`, 'counter', 'overview']
    for (const path of paths) {
      const { text } = await admin.request(`GET /api/${path}`)
      assert.match(text, /got response 500 Internal Server Error from http/, path)
      assert.doesNotMatch(text, /evil/, path)
    }
  })

  void test('all nodes fail: 502 and all their names', async (t) => {
    const { cluster, admin } = await startWithCluster(t)
    for (const i of [0, 1, 2]) cluster.setBehavior(i, 'refusing')
    const [status, message] = await admin.outcome(`GET /api/topics/${TOPIC}`)
    assert.equal(status, 502)
    assert.match(String(message), /^UPSTREAM_ERROR: failed to query any nsqd: Get .*\nGet /)
  })

  void test('one nsqlookupd is down: a warning; all are down: 502', async (t) => {
    const cluster = await FakeCluster.start()
    t.after(() => cluster.close())
    const lookupdHttpAddresses = [NOBODY, cluster.lookupdAddress]
    const admin = await TestAdmin.start(t, { lookupdHttpAddresses })
    for (const path of ['topics', `topics/${TOPIC}`, 'nodes', 'counter']) {
      const [status, message] = await admin.outcome(`GET /api/${path}`)
      assert.equal(status, 200, path)
      assert.match(String(message), new RegExp(`^WARNING: Get "http://${NOBODY}/`), path)
    }
    const [status, message] = await admin.outcome('POST /api/topics', { topic: 'x' })
    assert.equal(status, 200)
    assert.match(String(message), new RegExp(`^WARNING: Post "http://${NOBODY}/topic/create`))
    const isolated = await TestAdmin.start(t, { lookupdHttpAddresses: [NOBODY] })
    const outcome = await isolated.outcome('GET /api/topics')
    assert.equal(outcome[0], 502)
    assert.match(String(outcome[1]), /^UPSTREAM_ERROR: failed to query any nsqlookupd: Get/)
    const overview = await isolated.request('GET /api/overview')
    assert.equal(overview.status, 200)
    assert.equal((overview.json['problems'] as unknown[]).length, 1)
  })

  void test('a frozen node costs one timeout, and is then skipped', async (t) => {
    const { cluster, admin } = await startWithCluster(t, SHORT_TIMEOUT)
    await admin.request('GET /api/overview')
    cluster.setBehavior(0, 'silent')
    await admin.request(`GET /api/topics/${TOPIC}`)
    const { json } = await admin.request(`GET /api/topics/${TOPIC}`)
    assert.match(String(json['message']), /no answer for \d+s$/)
    assert.equal((json['nodes'] as unknown[]).length, 1)
  })

  void test('every page counts a slow node, from the first request on', async (t) => {
    const { cluster, admin } = await startWithCluster(t)
    const get = async (path: string) => (await admin.request(`GET /api/${path}`)).json
    const paths = [`topics/${TOPIC}`, 'counter', `nodes/${cluster.nodeAddresses[0]}`]
    await get('overview')
    cluster.setBehavior(0, 'slow')
    const later = await TestAdmin.start(t, { nsqdHttpAddresses: cluster.nodeAddresses })
    const [summary, ...pages] = await Promise.all([
      later.request(`GET /api/summary/topics/${TOPIC}`),
      ...paths.map(get),
    ])
    assert.deepEqual(
      pages.map((page) => page['message']),
      ['', '', ''],
    )
    assert.equal((pages[0]!['nodes'] as unknown[]).length, 2)
    assert.equal(summary.status, 200)
    assert.deepEqual(later.admin.sampler.problems, [])
  })

  void test('the sampler reports a failing node, backs off and recovers', async (t) => {
    const { cluster, admin } = await startWithCluster(t, { sampleIntervalMs: 1_000 })
    const { sampler } = admin.admin
    cluster.setBehavior(1, 'refusing')
    await until('the problem', () => sampler.problems.length === 1)
    const [problem] = sampler.problems
    assert.equal(problem?.node, cluster.nodeAddresses[1])
    const { json } = await admin.request('GET /api/overview')
    const [first] = json['warnings'] as { text: string; level: string }[]
    assert.equal(first?.level, 'error')
    assert.ok(first.text.includes(cluster.nodeAddresses[1] ?? ''))
    const { nodes } = (await admin.request('GET /api/summary/nodes')).json as {
      nodes: { node: string; silent_since: number | null }[]
    }
    const silent = nodes.filter(({ silent_since: since }) => since !== null)
    assert.deepEqual(
      silent.map(({ node }) => node),
      [cluster.nodeAddresses[1]],
    )
    cluster.setBehavior(1, 'healthy')
    await until('the problem is resolved', () => sampler.problems.length === 0)
  })

  void test('a dead node is reported for a while after nsqlookupd drops it', async (t) => {
    const { cluster, admin } = await startWithCluster(t, { sampleIntervalMs: 1_000 })
    const { sampler } = admin.admin
    await sampler.first()
    cluster.setBehavior(1, 'dead')
    sampler.refreshSoon()
    await until('the problem', () => sampler.problems.length === 1)
    assert.equal(sampler.nodes.length, 3)
    const now = performance.now.bind(performance)
    t.mock.method(performance, 'now', () => now() + 60_000)
    sampler.refreshSoon()
    await until('the problem is resolved', () => sampler.problems.length === 0)
    assert.equal(sampler.nodes.length, 2)
  })
})

void suite('a missing resource', () => {
  void test('is 404, not a failure of the cluster', async (t) => {
    const { admin } = await startWithCluster(t)
    assert.deepEqual(await admin.outcome('GET /api/topics/nope'), [404, 'TOPIC_NOT_FOUND'])
    assert.deepEqual(await admin.outcome(`GET /api/topics/${TOPIC}/nope`), [
      404,
      'CHANNEL_NOT_FOUND',
    ])
    assert.deepEqual(await admin.outcome('GET /api/nodes/1.2.3.4:5'), [404, 'NODE_NOT_FOUND'])
    assert.deepEqual(await admin.outcome('DELETE /api/topics/nope'), [404, 'TOPIC_NOT_FOUND'])
    const tombstone = await admin.outcome('DELETE /api/nodes/evil.example:80', { topic: 't' })
    assert.deepEqual(tombstone, [404, 'NODE_NOT_FOUND'])
  })

  void test('invalid names are refused before any upstream request', async (t) => {
    const { cluster, admin } = await startWithCluster(t)
    for (const line of [
      'DELETE /api/topics/*',
      'DELETE /api/topics/%24',
      'GET /api/topics/%3Cb%3E',
    ]) {
      assert.deepEqual(await admin.outcome(line), [400, 'INVALID_TOPIC'], line)
    }
    assert.deepEqual(await admin.outcome(`DELETE /api/topics/${TOPIC}/*`), [400, 'INVALID_CHANNEL'])
    assert.equal(cluster.requestCounts.get('/topic/delete'), undefined)
    const cases: [string, unknown, number, string][] = [
      ['POST /api/topics', '', 400, 'EOF'],
      ['POST /api/topics', { topic: '$' }, 400, 'INVALID_TOPIC'],
      ['POST /api/topics', { topic: 't', channel: '$' }, 400, 'INVALID_CHANNEL'],
      [`POST /api/topics/${TOPIC}`, { action: 'explode' }, 400, 'INVALID_ACTION'],
      ['DELETE /api/nodes/x:1', '', 400, 'INVALID_BODY'],
      ['DELETE /api/nodes/x:1', {}, 400, 'INVALID_TOPIC'],
      ['POST /api/publish', { topic: 't' }, 400, 'INVALID_BODY'],
      ['POST /api/publish', { topic: 't', body: '' }, 400, 'MESSAGE_EMPTY'],
      ['POST /api/publish', { topic: 't', body: 'x', defer_ms: -1 }, 400, 'INVALID_DEFER_MS'],
      [
        'POST /api/publish',
        { topic: 't', body: 'x', node: 'evil.example:80' },
        404,
        'NODE_NOT_FOUND',
      ],
      ['POST /api/bulk', { action: 'pause', targets: [] }, 400, 'INVALID_TARGETS'],
      ['POST /api/bulk', { action: 'x', targets: [{ topic: 't' }] }, 400, 'INVALID_ACTION'],
    ]
    for (const [line, body, status, message] of cases) {
      assert.deepEqual(
        await admin.outcome(line, body),
        [status, message],
        `${line} ${JSON.stringify(body)}`,
      )
    }
    assert.equal((await admin.request('POST /api/topics', '{')).status, 400)
  })

  void test('without nsqlookupd, too', async (t) => {
    const cluster = await FakeCluster.start()
    t.after(() => cluster.close())
    const admin = await TestAdmin.start(t, { nsqdHttpAddresses: cluster.nodeAddresses })
    assert.equal(((await admin.request('GET /api/topics')).json['topics'] as unknown[]).length, 5)
    assert.equal(((await admin.request('GET /api/nodes')).json['nodes'] as unknown[]).length, 3)
    const topic = await admin.request(`GET /api/topics/${TOPIC}`)
    assert.equal((topic.json['nodes'] as unknown[]).length, 2)
    assert.deepEqual(await admin.outcome('GET /api/topics/nope'), [404, 'TOPIC_NOT_FOUND'])
    const pause = await admin.outcome('POST /api/topics/nope', { action: 'pause' })
    assert.deepEqual(pause, [404, 'TOPIC_NOT_FOUND'])
    assert.deepEqual((await admin.request('GET /api/topics?inactive=true')).json['topics'], {})
    assert.equal((await admin.request('POST /api/topics', { topic: 'new' })).status, 200)
    assert.equal(cluster.requestCounts.get('/topic/create'), 3)
  })
})
