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

void test('a secret from a file reaches nsqlookupd, or the error says why not', async () => {
  const headers: unknown[] = []
  await using server = createServer((request, response) => {
    headers.push(request.headers.authorization)
    response.end('{"producers":[]}')
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = parseLookupdAddress(`127.0.0.1:${(server.address() as AddressInfo).port}`)
  const ask = (authSecret: string) => lookUpTopic({ url }, 't', { timeoutMs: 20_000, authSecret })
  for (const secret of ['key\n', 'key\r\n', '\ufeffkey\n\n']) await ask(secret)
  assert.deepEqual(headers, ['Bearer key', 'Bearer key', 'Bearer key'])
  await assert.rejects(ask('key\nnote'), /the secret contains a newline/)
})
