import assert from 'node:assert/strict'
import { suite, test } from 'node:test'

import { startWithCluster } from '../support/admin.ts'
import { topicName } from '../support/fake-cluster.ts'

const PEEK = `GET /api/peek?topic=${topicName(0)}&channel=channel-0`

void suite('read routes', () => {
  void test('a peek that reached its search limit gives a warning', async (t) => {
    const { cluster, admin } = await startWithCluster(t)
    assert.equal((await admin.request(PEEK)).json['message'], '')
    cluster.peekResponse = { messages: [], complete: false }
    const { message, messages } = (await admin.request(PEEK)).json
    assert.deepEqual(messages, [])
    assert.match(String(message), /^WARNING: the search on 127\.0\.0\.1:\d+ reached its limit/)
  })

  void test('a peek keeps the order of delivery of each node', async (t) => {
    const { cluster, admin } = await startWithCluster(t)
    const times = ['1', '5', '2', '6']
    const messages = times.map((time) => ({
      id: time.padStart(16, '0'),
      timestamp_ns: time,
      body_base64: '',
    }))
    cluster.peekResponse = { messages, complete: true }
    const { json } = await admin.request(`${PEEK}&limit=100`)
    const listed = json['messages'] as { node: string; timestamp_ns: string }[]
    const nodes = new Set(listed.map(({ node }) => node))
    assert.ok(nodes.size > 1)
    for (const node of nodes) {
      const own = listed.filter((one) => one.node === node).map((one) => one.timestamp_ns)
      assert.deepEqual(own, times)
    }
    assert.deepEqual([listed[0]!.timestamp_ns, listed[1]!.timestamp_ns], ['1', '1'])
  })

  void test('every inactive topic is listed, whatever its name', async (t) => {
    const { cluster, admin } = await startWithCluster(t)
    cluster.inactiveTopics = ['ghost', '__proto__']
    const { text } = await admin.request('GET /api/topics?inactive=true')
    assert.equal(text, '{"topics":{"__proto__":null,"ghost":null},"message":""}')
  })
})
