import assert from 'node:assert/strict'
import { suite, test, type TestContext } from 'node:test'

import type { AuditEntry, DeadLetters, DeadResult } from '../../src/api.ts'
import { NOBODY, startWithCluster } from '../support/admin.ts'
import { topicName } from '../support/fake-cluster.ts'

const TARGET = { topic: topicName(0), channel: 'channel-0' }
const LIST = `/api/dead?${new URLSearchParams(TARGET).toString()}`
const ID = '0140010000000007'
const LETTER = {
  id: ID,
  timestamp_ns: '1767225600000000000',
  attempts: 0,
  headers: { '##dead_why': 'timed out' },
  body_base64: 'aGk=',
  body_bytes: 2,
}

/** Two nodes have the topic, with three dead letters each. */
async function withDeadLetters(t: TestContext) {
  const setup = await startWithCluster(t)
  const { responses } = setup.cluster
  responses.set('/info', { features: ['dead'] })
  responses.set('/dead/list', { messages: [LETTER], left: 2 })
  responses.set('/dead/return', { returned: 3, left: 0 })
  responses.set('/dead/drop', { dropped: 1, left: 0 })
  const queriesTo = (path: string): URLSearchParams[] =>
    setup.cluster.requests
      .filter((line) => line.includes(path))
      .map((line) => new URL(line.split(' ')[1]!, 'http://x').searchParams)
  return { ...setup, queriesTo }
}

void suite('dead letters', () => {
  void test('are shown with their headers, and counted on all nodes', async (t) => {
    const { admin, queriesTo } = await withDeadLetters(t)
    const line = `GET ${LIST}&why=timed%20out&where=json:/id=7`
    const { topic, count, messages } = (await admin.request(line)).json as unknown as DeadLetters
    assert.equal(topic, `${TARGET.topic}.${TARGET.channel}.dead`)
    assert.equal(count, 6)
    assert.deepEqual(
      messages.map(({ headers }) => headers),
      [LETTER.headers, LETTER.headers],
    )
    const [list] = queriesTo('/dead/list')
    assert.deepEqual([list?.get('why'), list?.get('where')], ['timed out', 'json:/id=7'])
    assert.deepEqual(await admin.outcome(`GET ${LIST}&why=bored`), [400, 'INVALID_ARG_WHY'])
    assert.deepEqual(await admin.outcome(`GET ${LIST}&where=id=7`), [400, 'INVALID_ARG_WHERE'])
  })

  void test('are all returned on every node', async (t) => {
    const { admin, queriesTo } = await withDeadLetters(t)
    const body = { ...TARGET, action: 'return' }
    const { results, left } = (await admin.request('POST /api/dead', body))
      .json as unknown as DeadResult
    assert.deepEqual([results.map(({ count }) => count), left], [[3, 3], 0])
    assert.equal(queriesTo('/dead/return').length, 2)
  })

  void test('are selected per node, and audited', async (t) => {
    const { admin, cluster, queriesTo } = await withDeadLetters(t)
    const { nodes } = (await admin.request(`GET /api/features?topic=${TARGET.topic}`)).json as {
      nodes: { node: string }[]
    }
    const letters = [{ node: nodes[0]!.node, id: ID }]
    const { json } = await admin.request('POST /api/dead', { ...TARGET, action: 'drop', letters })
    assert.deepEqual(json['results'], [{ node: nodes[0]!.node, ok: true, count: 1 }])
    assert.equal(queriesTo('/dead/drop')[0]?.get('id'), ID)
    const { entries } = (await admin.request('GET /api/audit')).json as { entries: AuditEntry[] }
    assert.deepEqual([entries[0]?.action, entries[0]?.message], ['drop_dead', ID])

    const before = cluster.requests.length
    const bad = [[], [{ node: nodes[0]!.node, id: '../x' }], [null], 'all']
    for (const wrong of bad) {
      const request = { ...TARGET, action: 'drop', letters: wrong }
      assert.deepEqual(await admin.outcome('POST /api/dead', request), [400, 'INVALID_LETTERS'])
    }
    assert.equal(cluster.requests.length, before)
  })

  void test('are never requested from an address that is not a node of the topic', async (t) => {
    const { admin, queriesTo } = await withDeadLetters(t)
    const letters = [{ node: NOBODY, id: ID }]
    const request = { ...TARGET, action: 'return', letters }
    assert.deepEqual(await admin.outcome('POST /api/dead', request), [404, 'NODE_NOT_FOUND'])
    assert.deepEqual(queriesTo('/dead/'), [])
  })
})
