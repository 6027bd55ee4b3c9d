// Further limits of docs/reference/limits.md on sizes and counts, at the limit and beyond it.

import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { Client, sized, TempFolder } from '@tsq/testing'

import { Snapshot } from '../../src/offline/backup/snapshot.ts'
import { lendableToHttp, segmentLimit, shareDescriptors } from '../../src/system/descriptors.ts'
import { NodeFiles } from '../../src/system/node-files.ts'
import { FakeAuthServer } from '../support/fake-auth-server.ts'
import { call, post } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'

test('a channel lists its 10 largest keys, unless it is asked for more', async (t) => {
  const nsqd = await runNsqd(t)
  const where = 'topic=t&channel=c'
  await post(nsqd, '/topic/create?topic=t')
  await post(nsqd, `/channel/create?${where}`)
  await call(nsqd.httpAddress, 'PUT', `/topic/settings?${where}`, '{"fair_by":"json:/k"}')
  await post(nsqd, '/mpub?topic=t', Array.from({ length: 101 }, (_, k) => `{"k":${k}}`).join('\n'))
  const listed = async (query: string) =>
    JSON.parse((await call(nsqd.httpAddress, 'GET', `/channel/keys?${where}${query}`)).body).keys
      .length
  assert.deepEqual([await listed(''), await listed('&limit=100')], [10, 100])
})

test('a secret of up to 16 KiB is sent to the auth server', async (t) => {
  await using server = await FakeAuthServer.start()
  const nsqd = await runNsqd(t, {
    authHttpAddresses: [server.address],
    authHttpRequestMethod: 'post',
  })
  const authenticate = async (bytes: number) => {
    using client = await Client.open(nsqd.tcpAddress)
    client.send('AUTH\n', sized('s'.repeat(bytes)))
    return await client.response()
  }
  assert.match(await authenticate(16_384), /^\{"identity":"bob"/)
  assert.equal(await authenticate(16_385), 'E_AUTH_FAILED AUTH failed')
  assert.equal(server.queries.length, 1)
})

test('the body of AUTH has up to 64 KiB', async (t) => {
  await using server = await FakeAuthServer.start()
  const nsqd = await runNsqd(t, { authHttpAddresses: [server.address] })
  const authenticate = async (bytes: number) => {
    using client = await Client.open(nsqd.tcpAddress)
    return await client.request('AUTH', 's'.repeat(bytes)).catch(String)
  }
  assert.match(await authenticate(65_536), /E_AUTH_FAILED/)
  assert.match(await authenticate(65_537), /too big 65537 > 65536/)
})

const withUnused = (tcp: number) => ({ ...shareDescriptors(1_048_576, 0), tcp })

test('segments borrow descriptors up to 16,384 in all, and HTTP borrows up to 8,192', () => {
  const forSegments = [16_383, 16_384, 16_385].map((n) =>
    segmentLimit(withUnused(2 * (n - 512)), 0),
  )
  const forHttp = [8_191, 8_192, 8_193].map((n) => lendableToHttp(withUnused(2 * n), 0))
  assert.deepEqual(forSegments, [16_383, 16_384, 16_384])
  assert.deepEqual(forHttp, [8_191, 8_192, 8_192])
})

test('a backup holds one descriptor per segment, and fails without it', (t) => {
  using folder = new TempFolder('descriptors')
  mkdirSync(folder.at('topics/t'), { recursive: true })
  for (const first of '123') writeFileSync(folder.at(`topics/t/${first.padStart(16, '0')}.log`), '')
  const takeWith = (descriptors: number) => {
    const files = new NodeFiles()
    const open = files.open.bind(files)
    const opened: number[] = []
    t.mock.method(files, 'open', (...given: Parameters<typeof open>) => {
      if (opened.length === descriptors)
        throw Object.assign(new Error('too many open files'), { code: 'EMFILE' })
      opened.push(open(...given))
      return opened.at(-1)
    })
    return Snapshot.take(folder.path, files)
  }
  using snapshot = takeWith(3)
  assert.equal(snapshot.files.filter((file) => 'descriptor' in file).length, 3)
  assert.throws(() => takeWith(2), { code: 'EMFILE' })
})
