import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Client } from '@tsq/testing'

import type { Nsqd } from '../../src/index.ts'
import { NodeFiles } from '../../src/system/node-files.ts'
import { call, post } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'

async function probes(nsqd: Nsqd): Promise<string[]> {
  const responses = await Promise.all(
    ['/ready', '/live', '/delivering'].map((path) => call(nsqd.httpAddress, 'GET', path)),
  )
  return responses.map(({ status, body }) => `${status} ${body}`)
}

void test('a node with a disk error or in a drain is live and delivering, but not ready', async (t) => {
  const nsqd = await runNsqd(t)
  await post(nsqd, '/pub?topic=orders', 'keeps the drain going')
  assert.deepEqual(await probes(nsqd), ['200 OK', '200 OK', '200 OK'])
  const failure = t.mock.method(nsqd.broker, 'failure', () => new Error('ENOSPC'))
  assert.deepEqual(await probes(nsqd), ['503 NOK - disk not writable', '200 OK', '200 OK'])
  failure.mock.restore()
  nsqd.drain()
  assert.deepEqual(await probes(nsqd), ['503 NOK - draining', '200 OK', '200 OK'])
})

void test('probes need no secret under --http-auth', async (t) => {
  const nsqd = await runNsqd(t, { httpAuth: true, authHttpAddresses: ['127.0.0.1:1'] })
  assert.deepEqual(await probes(nsqd), ['200 OK', '200 OK', '200 OK'])
})

void test('a node that is down to its disk reserve says so, stays live and delivers', async (t) => {
  const space = { freeBytes: 8_500, totalBytes: 1_000_000 }
  t.mock.method(NodeFiles.prototype, 'space', () => space)
  const nsqd = await runNsqd(t, { diskReserve: 8_000 })
  const get = async (path: string): Promise<string> =>
    (await call(nsqd.httpAddress, 'GET', path)).body
  await post(nsqd, '/pub?topic=orders', 'fits')
  const refused = await call(nsqd.httpAddress, 'POST', '/pub?topic=orders', 'x'.repeat(600))
  assert.equal(refused.status, 503)
  assert.deepEqual(await probes(nsqd), ['503 NOK - disk not writable', '200 OK', '200 OK'])
  assert.match(
    await get('/stats?format=json'),
    /NOK - ENOSPC.*"disk_reserve_bytes":8000,"disk_full":true/,
  )
  assert.match(await get('/metrics'), /^nsqd_disk_full 1$/m)
  using client = await Client.open(nsqd.tcpAddress)
  await client.subscribe('orders', 'billing', 1)
  assert.equal((await client.next()).text, 'fits')
})
