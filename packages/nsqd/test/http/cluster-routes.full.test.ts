// `cluster=true` on a node that is alone. jobs/any-node.full.test.ts tests a replicated cluster.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ENDPOINTS } from '../../src/http/spec/endpoints.ts'
import { takesCluster } from '../../src/http/spec/scopes.ts'
import type { Nsqd } from '../../src/index.ts'
import { allowAll, FakeAuthServer } from '../support/fake-auth-server.ts'
import { runNsqd } from '../support/nsqd.ts'

const topics = [{ match: '*', dedupe_by: 'id', track_ids: true }]
const VALUES: Record<string, string> = {
  topic: 't',
  channel: 'c',
  name: 's',
  to: 'end',
  publish_id: 'a',
  id: '0'.repeat(16),
  format: 'json',
}
const BODIES: Record<string, string> = {
  Replacement: '{"body":"x"}',
  ScheduleDefinition: '{"every":"1h","body":"x"}',
}
const ROUTES = [...ENDPOINTS.keys()].filter(takesCluster)

async function send(nsqd: Nsqd, line: string, body: string | null = null, secret = 'all') {
  const [method, url] = line.split(' ') as [string, string]
  const headers = { authorization: `Bearer ${secret}` }
  const response = await fetch(`http://${nsqd.httpAddress}${url}`, { method, body, headers })
  return { status: response.status, text: await response.text() }
}

function sendToCluster(nsqd: Nsqd, route: string, secret?: string) {
  const { required = {}, optional = {}, body } = ENDPOINTS.get(route)!
  const names = [
    ...Object.keys(required),
    ...['topic', 'channel', 'publish_id', 'format'].filter((one) => one in optional),
  ]
  const query = names.map((name) => `&${name}=${VALUES[name]}`).join('')
  return send(nsqd, `${route}?cluster=true${query}`, body && (BODIES[body] ?? '{}'), secret)
}

async function publish(nsqd: Nsqd): Promise<void> {
  await send(nsqd, 'PUT /channel/declare?topic=t&channel=c', '{}')
  await send(nsqd, 'POST /pub?topic=t&id=a', 'x')
}

test('a node that is alone honours the parameter on every route that takes it', async (t) => {
  const nsqd = await runNsqd(t, { topics })
  await sendToCluster(nsqd, 'PUT /schedule')
  for (const route of ROUTES) {
    await publish(nsqd)
    const { status, text } = await sendToCluster(nsqd, route)
    assert.equal(status, route === 'POST /message/rerun' ? 404 : 200, `${route}: ${text}`)
    if (status === 200 && text !== '') assert.match(text, /"scope":"cluster"/, route)
    assert.doesNotMatch(text, /"missing"/, route)
  }
})

test('a selector that would be lost on the way to the nodes is refused', async (t) => {
  const nsqd = await runNsqd(t, { topics })
  await publish(nsqd)
  const drop = 'POST /dead/drop?topic=t&channel=c&cluster='
  for (const rest of ['maybe', 'true&limt=1', 'true&limit=9&limit=1', `true&after=${VALUES['id']}`])
    assert.equal((await send(nsqd, drop + rest)).status, 400, rest)
  assert.equal((await send(nsqd, `${drop}true`, 'limit=1')).status, 400)
})

test("the caller's permissions apply", async (t) => {
  await using server = await FakeAuthServer.start()
  server.onQuery = (response, { url }) => {
    const topic = url.includes('secret=stranger') ? '^other$' : '^t$'
    const authorizations = [{ topic, channels: ['.*'], permissions: ['publish_only'] }]
    response.end(allowAll(url.includes('secret=all') ? {} : { authorizations }))
  }
  const nsqd = await runNsqd(t, { topics, authHttpAddresses: [server.address], httpAuth: true })
  await publish(nsqd)
  for (const route of ROUTES.filter((one) => ENDPOINTS.get(one)!.permission !== undefined))
    assert.equal((await sendToCluster(nsqd, route, 'stranger')).status, 403, route)
  const [, token] = /"token":"(.*?)"/.exec(
    (await send(nsqd, 'POST /receive?topic=t&channel=c')).text,
  )!
  await send(nsqd, 'POST /requeue?delay=1m&error=private', JSON.stringify({ token }))
  assert.match((await sendToCluster(nsqd, 'GET /message')).text, /private/)
  const { text } = await sendToCluster(nsqd, 'GET /message', 'publisher')
  assert.ok(text.includes('deferred') && !text.includes('private'), text)
})

test('the numbers in headers keep their digits', async (t) => {
  const nsqd = await runNsqd(t, { topics })
  await publish(nsqd)
  const numbers = '"n":12345678901234567890,"x":[0.12345678901234567890123,1e999]'
  const call = { op: 'replace', topic: 't', id: 'a', body: 'x', headers_json: `{${numbers}}` }
  await send(nsqd, 'POST /calls', JSON.stringify({ calls: [call] }))
  for (const path of ['/peek?', '/channel/messages?', '/message?publish_id=a&max_bytes=9&']) {
    const { text } = await send(nsqd, `GET ${path}topic=t&channel=c&cluster=true`)
    assert.ok(text.includes(numbers), text)
  }
})

test('a cancellation finds no message with an id of the wrong form', async (t) => {
  const nsqd = await runNsqd(t, { topics })
  await publish(nsqd)
  for (const query of ['id=7', 'id=7&cluster=true', `id=${'z'.repeat(16)}`])
    assert.equal((await send(nsqd, `POST /message/cancel?topic=t&${query}`)).status, 404, query)
})
