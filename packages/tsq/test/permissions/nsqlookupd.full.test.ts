// nsqlookupd has no users. Its only access control is the client certificate.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'

import { HttpClient } from '@tsq/daemon'
import { Nsqlookupd } from '@tsq/nsqlookupd'
import { makeCertificates } from '@tsq/testing'

import { recordRoutes } from './stage.ts'

const TOPIC = 'topic=hidden'
const CHANNEL = `${TOPIC}&channel=c`

/** The query for each route, in an order in which all succeed. Every route needs an entry. */
const ROWS: Readonly<Record<string, string>> = {
  'POST /topic/create': TOPIC,
  'POST /channel/create': CHANNEL,
  'GET /ping': '',
  'GET /ready': '',
  'GET /live': '',
  'GET /info': '',
  'GET /metrics': '',
  'GET /lookup': TOPIC,
  'GET /topics': '',
  'GET /channels': TOPIC,
  'GET /departed': '',
  'GET /warnings': '',
  'GET /nodes': '',
  'GET /debug': '',
  'POST /topic/tombstone': `${TOPIC}&node=n:1`,
  'POST /departed/forget': 'node=n:1',
  'POST /channel/delete': CHANNEL,
  'POST /topic/delete': TOPIC,
}

/** Health checks come without a certificate. */
const PROBES = new Set(['GET /ready', 'GET /live'])

test('with require-verify, every route of nsqlookupd but the probes needs a trusted certificate', async (t) => {
  const served = recordRoutes(t)
  const files = makeCertificates()
  await using lookupd = await Nsqlookupd.start({
    tcpAddress: '127.0.0.1:0',
    httpAddress: '127.0.0.1:0',
    httpsAddress: '127.0.0.1:0',
    tlsCert: files.cert,
    tlsKey: files.key,
    tlsRootCaFile: files.ca,
    tlsClientAuthPolicy: 'require-verify',
  })
  assert.deepEqual(served(), Object.keys(ROWS).toSorted(), 'each route needs a row')
  const clientWith = (cert?: string, key = ''): HttpClient => {
    const own = cert !== undefined && { cert: readFileSync(cert), key: readFileSync(key) }
    const tls = { ca: readFileSync(files.ca), ...own }
    const timeouts = { connectTimeoutMs: 20_000, requestTimeoutMs: 20_000, keepAliveMs: 20_000 }
    const client = new HttpClient({ ...timeouts, tls })
    t.after(() => client.close())
    return client
  }
  const refused = [clientWith(), clientWith(files.strangerCert, files.strangerKey)]
  const trusted = clientWith(files.clientCert, files.clientKey)
  for (const [route, query] of Object.entries(ROWS)) {
    const [method, path] = route.split(' ') as ['GET' | 'POST', string]
    const plain = new URL(`http://${lookupd.httpAddress}${path}?${query}`)
    const secure = new URL(`https://${lookupd.httpsAddress}${path}?${query}`)
    const response = await fetch(plain, { method })
    if (PROBES.has(route)) {
      assert.equal(await response.text(), 'OK')
      continue
    }
    assert.match(`${response.status} ${await response.text()}`, /^403 .*TLS_REQUIRED/, route)
    for (const client of refused) {
      const { status, text } = await client.request(secure, { method })
      assert.deepEqual([status, text.includes('hidden')], [403, false], route)
    }
    assert.equal((await trusted.request(secure, { method })).status, 200, route)
  }
})
