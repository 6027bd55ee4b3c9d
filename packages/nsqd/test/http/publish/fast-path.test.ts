import assert from 'node:assert/strict'
import { Agent, request } from 'node:http'
import { type TestContext, test } from 'node:test'

import { until } from '@tsq/testing'

import type { Nsqd } from '../../../src/index.ts'
import { FakeAuthServer } from '../../support/fake-auth-server.ts'
import { get } from '../../support/http.ts'
import { runNsqd } from '../../support/nsqd.ts'

/** Returns a function that sends requests on one connection, and resolves to their status and body. */
function connection(t: TestContext, nsqd: Nsqd) {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 })
  t.after(() => agent.destroy())
  return (target: string, headers = {}) =>
    new Promise<string>((resolve, reject) => {
      const options = { method: 'POST', agent, headers }
      request(`http://${nsqd.httpAddress}${target}`, options, (response) => {
        let text = `${response.statusCode} `
        response.on('data', (bytes) => (text += bytes)).on('end', () => resolve(text))
      })
        .on('error', reject)
        .end('hello')
    })
}

test('the metric counts publishes by parser, and only an uncommon request moves the connection', async (t) => {
  const nsqd = await runNsqd(t)
  const post = connection(t, nsqd)
  for (const path of ['/pub', '/mpub', '/topic/create', '/pub']) await post(`${path}?topic=t`)
  await post('/topic/create?topic=t', { cookie: 'a=b' })
  await post('/pub?topic=t')
  const metrics = await get(nsqd, '/metrics')
  assert.match(metrics, /^nsqd_http_publish_requests_total\{parser="fast"\} 3$/m)
  assert.match(metrics, /^nsqd_http_publish_requests_total\{parser="standard"\} 1$/m)
})

test('--http-fast-path=false leaves every request to the standard parser', async (t) => {
  const nsqd = await runNsqd(t, { httpFastPath: false })
  assert.equal(await connection(t, nsqd)('/pub?topic=t'), '200 OK')
  assert.deepEqual(nsqd.httpPublishes, { fast: 0, standard: 1 })
})

test('authorization and draining apply to each request of a fast connection', async (t) => {
  await using auth = await FakeAuthServer.start()
  const nsqd = await runNsqd(t, { httpAuth: true, authHttpAddresses: [auth.address] })
  const post = connection(t, nsqd)
  const secret = { authorization: 'Bearer secret' }
  assert.equal(await post('/pub?topic=t', secret), '200 OK')
  assert.equal(await post('/pub?topic=t'), '401 {"message":"AUTH_FIRST"}')
  nsqd.drain()
  assert.equal(await post('/pub?topic=t', secret), '503 {"message":"EXITING"}')
  assert.deepEqual(nsqd.httpPublishes, { fast: 3, standard: 0 })
})

test('a shutdown under load stores exactly the acknowledged publishes', async (t) => {
  const nsqd = await runNsqd(t)
  let acknowledged = 0
  const publishers = Array.from({ length: 8 }, async () => {
    const post = connection(t, nsqd)
    while ((await post('/pub?topic=t').catch(String)) === '200 OK') acknowledged += 1
  })
  await until('publishes are flowing', () => acknowledged > 40)
  const { intake } = nsqd.broker.find('t')!.own
  await Promise.all([nsqd.close(), ...publishers])
  assert.equal(intake.messageCount, acknowledged)
})
