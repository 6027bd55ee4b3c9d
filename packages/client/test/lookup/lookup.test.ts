import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'

import { lookUpTopic, parseLookupdAddress } from '../../src/lookup/lookup.ts'

void test('a lookup error does not reveal the credentials in the URL', async () => {
  const url = parseLookupdAddress('http://user:hunter2@127.0.0.1:1?token=hunter3')
  const asking = lookUpTopic({ url }, 't', { timeoutMs: 20_000, authSecret: '' })
  await assert.rejects(
    asking,
    /^LookupError: request to http:\/\/127\.0\.0\.1:1\/lookup\?topic=t failed/,
  )
})

void test('the topic is sent to every route but /nodes', async (t) => {
  const targets: unknown[] = []
  const server = createServer(({ url }, response) => {
    targets.push(url)
    response.end('{"producers":[]}')
  }).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  for (const path of ['', '/nodes', '/proxy']) {
    const url = parseLookupdAddress(`http://127.0.0.1:${port}${path}`)
    await lookUpTopic({ url }, 't', { timeoutMs: 20_000, authSecret: '' })
  }
  assert.deepEqual(targets, ['/lookup?topic=t', '/nodes', '/proxy?topic=t'])
})
