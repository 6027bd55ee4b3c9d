import assert from 'node:assert/strict'
import { test } from 'node:test'

import { startWithCluster } from '../support/admin.ts'
import { topicName } from '../support/fake-cluster.ts'

const MESSAGE = { topic: topicName(0), body: 'x' }
const CANCEL = { topic: topicName(0), id: '0140010000000007' }

test('a message with a key or headers is not published without them', async (t) => {
  const { admin, cluster } = await startWithCluster(t)
  assert.deepEqual(await admin.outcome('POST /api/publish', { ...MESSAGE, key: 'k' }), [
    404,
    'NOT_SUPPORTED',
  ])
  cluster.responses.set('/info', { features: ['headers'] })
  for (const fields of [
    { key: 7 },
    { key: 'k', headers: { '##key': 'other' } },
    { headers: ['a'] },
    { headers: { a: 1 } },
    { headers: { a: 'two\r\nlines' } },
    { headers: { 'a b': 'c' } },
    { headers: { a: '1', A: '2' } },
    { headers: { a: 'x'.repeat(8 * 1024) } },
  ]) {
    const outcome = await admin.outcome('POST /api/publish', { ...MESSAGE, ...fields })
    assert.deepEqual(outcome, [400, 'INVALID_HEADER'], JSON.stringify(fields).slice(0, 80))
  }
  assert.deepEqual(
    cluster.requests.filter((line) => line.includes('/pub')),
    [],
  )
})

test('ignored fields are reported', async (t) => {
  const { admin } = await startWithCluster(t)
  const published = await admin.request('POST /api/publish', { ...MESSAGE, defer: 5 })
  assert.deepEqual(published.json['warnings'], ['field "defer" is ignored'])
  const created = await admin.request('POST /api/topics', { topic: 'new', from: '2h', chanel: 'c' })
  assert.deepEqual(created.json['warnings'], ['from is ignored without a channel'])
  assert.match(admin.lines.join(), /field "chanel" is ignored; did you mean channel\?/)
  await admin.request('GET /api/messages?topic=orders&channel=c&name=welcome')
  assert.doesNotMatch(admin.lines.join(), /"name" is ignored/)
})

test('a body that is not JSON is not quoted', async (t) => {
  const { admin } = await startWithCluster(t)
  const [, message] = await admin.outcome('POST /api/login', '{"password":canary}')
  assert.doesNotMatch(String(message), /canary/)
  const [, curly] = await admin.outcome('POST /api/topics', '{“topic”: “t”}')
  assert.match(String(curly), /curly quotes/)
})

test('cancelling warns of channels that have delivered the message', async (t) => {
  const { admin, cluster } = await startWithCluster(t)
  // The stubs share their responses, and a message is on only one node.
  let asked = 0
  cluster.responses.set('/info', {
    get features() {
      return asked++ === 0 ? ['calls'] : []
    },
  })
  const done = { outcome: 'done', scope: 'node', result: 'cancelled', channels: ['a'], late: ['b'] }
  cluster.responses.set('/calls', { replies: [done] })
  assert.deepEqual(await admin.outcome('POST /api/cancel', { ...CANCEL, channel: 'a' }), [
    400,
    'UNSUPPORTED_ARG',
  ])
  assert.deepEqual(await admin.outcome('POST /api/cancel', { ...CANCEL, id: '7' }), [
    400,
    'INVALID_ARG_ID',
  ])
  const { json } = await admin.request('POST /api/cancel', CANCEL)
  assert.match(String(json['message']), /too late for channel b/)
})

test('finding a message names the nodes that cannot be searched', async (t) => {
  const { admin, cluster } = await startWithCluster(t)
  let asked = 0
  cluster.responses.set('/info', {
    get features() {
      return asked++ === 0 ? ['calls'] : []
    },
  })
  cluster.responses.set('/calls', { replies: [{ outcome: 'absent', scope: 'node' }] })
  const { json } = await admin.request(`GET /api/message?topic=${CANCEL.topic}&id=${CANCEL.id}`)
  assert.match(String(json['message']), /does not answer calls about single messages/)
  assert.equal(json['complete'], false)
})
