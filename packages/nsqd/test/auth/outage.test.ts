import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock } from '@tsq/broker'
import { type HttpClient, silentLogger } from '@tsq/daemon'

import { AuthServers } from '../../src/auth/auth-servers.ts'

test('auth servers count as unavailable while none can decide, but not for denying a client', async () => {
  const clock = new ManualClock()
  const statuses: number[] = []
  const text = '{"ttl":60,"authorizations":[]}'
  const request = () => {
    const status = statuses.shift()
    return status === undefined
      ? Promise.reject(new Error('ECONNREFUSED'))
      : Promise.resolve({ status, text })
  }
  const client = { request } as unknown as HttpClient
  const servers = new AuthServers({
    addresses: ['a:1', 'b:1'],
    method: 'GET',
    client,
    clock,
    logger: silentLogger(),
  })
  const isUnavailableAfter = async (...responses: number[]) => {
    statuses.push(...responses)
    const peer = { remoteIp: '127.0.0.1', isTls: false, commonName: '' }
    await servers.authenticate(Buffer.from('secret'), peer, new AbortController().signal)
    return servers.isUnavailable
  }
  assert.equal(await isUnavailableAfter(), true)
  assert.equal(await isUnavailableAfter(403), false)
  assert.equal(await isUnavailableAfter(502, 502), true)
  assert.equal(await isUnavailableAfter(502, 200), false)
  assert.equal(await isUnavailableAfter(), true)
  clock.advance(60_000)
  assert.equal(servers.isUnavailable, false)
})
