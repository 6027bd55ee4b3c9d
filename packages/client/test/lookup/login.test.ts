// A client that was given TLS sends its secret to no address without TLS.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type RequestListener, type Server } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { test, type TestContext } from 'node:test'

import { TEST_CERT, TEST_KEY } from '@tsq/testing'

import { lookUpNodes } from '../../src/lookup/lookup.ts'

const LOGIN = { timeoutMs: 5_000, authSecret: 'sesame' }

/** An nsqd that wants a secret for its lookup routes. `seen` has each request's protocol and secret. */
async function guardedNsqd(t: TestContext, hasTls: boolean) {
  const seen: string[] = []
  let challenge = 'Basic realm="nsqd"'
  const routes =
    (protocol: string): RequestListener =>
    ({ headers: { authorization } }, response) => {
      seen.push(`${protocol} ${authorization ?? 'none'}`)
      if (authorization !== undefined) response.end('{"producers":[]}')
      else response.writeHead(401, { 'WWW-Authenticate': challenge }).end()
    }
  const listen = async (server: Server): Promise<number> => {
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.after(() => server.close())
    return (server.address() as AddressInfo).port
  }
  if (hasTls) {
    const secure = createSecureServer({ cert: TEST_CERT, key: TEST_KEY }, routes('https'))
    challenge += `, https_port=${await listen(secure)}`
  }
  return { url: new URL(`http://127.0.0.1:${await listen(createServer(routes('http')))}`), seen }
}

void test('with TLS, a lookup logs in at the HTTPS port that nsqd names', async (t) => {
  const { url, seen } = await guardedNsqd(t, true)
  assert.deepEqual(await lookUpNodes({ url }, { ...LOGIN, nsqdTls: { ca: TEST_CERT } }), [])
  assert.deepEqual(seen, ['http none', 'https Bearer sesame'])
})

void test('with TLS and no HTTPS port, a lookup fails and says why', async (t) => {
  const { url, seen } = await guardedNsqd(t, false)
  for (const tls of [{ nsqdTls: {} }, { tls: {} }])
    await assert.rejects(
      lookUpNodes({ url }, { ...LOGIN, ...tls }),
      /give it an https:\/\/ address/,
    )
  assert.deepEqual(seen, ['http none', 'http none'])
})

void test('a secret that is for nsqd only is sent once an nsqd asks for it', async (t) => {
  const { url, seen } = await guardedNsqd(t, false)
  assert.deepEqual(await lookUpNodes({ url }, { ...LOGIN, isForNsqdOnly: true }), [])
  assert.deepEqual(seen, ['http none', 'http Bearer sesame'])
})
